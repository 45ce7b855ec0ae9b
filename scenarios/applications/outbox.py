"""Stores each order and its confirmation in one PostgreSQL transaction (a transactional outbox).

A relay publishes the confirmations from the outbox table to a topic.

Bug: the relay deletes an outbox row before Kafka acknowledges the record. A crash or a delivery
error then loses the confirmation.
Fix: wait for the acknowledgements before deleting the rows.
"""

import json
import os
import sys

import psycopg
from confluent_kafka import Consumer, KafkaException, Producer

fixed = "--fixed" in sys.argv
database = psycopg.connect(autocommit=True, connect_timeout=10)
servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "outbox",
    "auto.offset.reset": "earliest",
    "enable.auto.offset.store": False,
})
producer = Producer({"bootstrap.servers": servers})


def store(order):
    with database.transaction():
        inserted = database.execute(
            "insert into orders values (%(id)s, %(amount)s) on conflict do nothing", order)
        if inserted.rowcount:
            database.execute("insert into outbox values (%s, %s)", [order["id"], json.dumps(order)])


def check_delivery(error, _confirmation):
    if error:
        raise KafkaException(error)


def relay():
    pending = dict(database.execute("select order_id, payload from outbox order by order_id"))
    for order_id, payload in pending.items():
        producer.produce("confirmations", payload, str(order_id), on_delivery=check_delivery)
    producer.poll(0)
    if fixed:
        producer.flush()
    if pending:
        database.execute("delete from outbox where order_id = any(%s)", [list(pending)])


consumer.subscribe(["orders"])
while True:
    for record in consumer.consume(100, timeout=1):
        if record.error():
            raise KafkaException(record.error())
        store(json.loads(record.value()))
        consumer.store_offsets(record)
    relay()
