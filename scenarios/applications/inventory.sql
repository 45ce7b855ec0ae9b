\set ON_ERROR_STOP on
set client_min_messages = warning;

drop table if exists reservations;
create table reservations (order_id bigint primary key, quantity integer);
