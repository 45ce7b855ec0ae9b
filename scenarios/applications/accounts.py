"""Books each order exactly once in PostgreSQL, and skips the orders that it has already seen.

Bug: an order is marked as seen and booked in two transactions. After a crash between the two, the
redelivered order is skipped, so it is never booked.
Fix: use one transaction.
"""

import json
import os
import sys

import psycopg
from confluent_kafka import Consumer, KafkaException

fixed = "--fixed" in sys.argv
database = psycopg.connect(connect_timeout=10)
consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "accounts",
    "auto.offset.reset": "earliest",
    "enable.auto.offset.store": False,
})


def book(order):
    marked = database.execute("insert into seen values (%(id)s) on conflict do nothing", order)
    if not fixed:
        database.commit()
    if marked.rowcount:
        database.execute("insert into ledger values (%(id)s, %(customer)s, %(amount)s)", order)
    database.commit()


consumer.subscribe(["orders"])
while True:
    record = consumer.poll(1)
    if record is None:
        continue
    if record.error():
        raise KafkaException(record.error())
    book(json.loads(record.value()))
    consumer.store_offsets(record)
