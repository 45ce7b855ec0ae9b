"""Publishes each customer's running total exactly once, in transactions.

Bug: the state is only in memory. After a restart or a rebalance, the consumer resumes from the
committed offsets, but the totals start from zero.
Fix: keep the state in a database that all instances share.
"""

import json
import os
import sqlite3
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

fixed = "--fixed" in sys.argv
database = sqlite3.connect(os.environ["REHEARSAL_STATE"] + "/totals.db" if fixed else ":memory:")
database.execute(
    "create table if not exists orders (customer, offset, amount, primary key (customer, offset))")
servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "totals",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
producer = Producer({
    "bootstrap.servers": servers,
    "transactional.id": "totals-" + os.environ["REHEARSAL_INSTANCE"],
    "connections.max.idle.ms": 10_000,  # Works around librdkafka #5511.
})


def add(order):
    """Returns the total up to this order. Idempotent, so redeliveries and zombies are harmless."""
    key = (order.key(), order.offset())
    amount = json.loads(order.value())["amount"]
    database.execute("insert or ignore into orders values (?, ?, ?)", (*key, amount))
    query = "select sum(amount) from orders where customer = ? and offset <= ?"
    return database.execute(query, key).fetchone()[0]


# An exception terminates the program. On restart, this call aborts the open transaction.
producer.init_transactions()
consumer.subscribe(["orders"])
while True:
    orders = consumer.consume(100, timeout=0.5)
    if not orders:
        continue
    group = consumer.consumer_group_metadata()
    producer.begin_transaction()
    with database:
        for order in orders:
            if order.error():
                raise KafkaException(order.error())
            producer.produce("totals", json.dumps({"total": add(order)}), order.key())
    positions = {order.partition(): order.offset() + 1 for order in orders}
    offsets = [TopicPartition("orders", *position) for position in positions.items()]
    producer.send_offsets_to_transaction(offsets, group)
    producer.commit_transaction()
