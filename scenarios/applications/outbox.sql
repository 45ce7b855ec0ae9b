\set ON_ERROR_STOP on
set client_min_messages = warning;

drop table if exists orders, outbox;
create table orders (id bigint primary key, amount bigint);
create table outbox (order_id bigint primary key, payload text);
