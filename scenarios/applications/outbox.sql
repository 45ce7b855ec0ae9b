create table orders (id bigint primary key, amount bigint);
create table outbox (order_id bigint primary key, payload text);
