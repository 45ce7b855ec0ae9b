\set ON_ERROR_STOP on
set client_min_messages = warning;

drop table if exists seen, ledger;
create table seen (order_id bigint primary key);
create table ledger (order_id bigint, customer bigint, amount bigint);
