create table seen (order_id bigint primary key);
create table ledger (order_id bigint, customer bigint, amount bigint);
