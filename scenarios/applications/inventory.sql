create table reservations (order_id bigint primary key, quantity integer);
