"""Writes exactly one payment for each order, in transactions.

Bug: a zombie is not fenced after a rebalance. The group metadata is read only once, before the
consumer joins, so it has no generation. An instance that resumes after a long pause can commit
orders that another instance has taken over.
Fix: read the group metadata for each batch (KIP-447).
"""

import os
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

fixed = "--fixed" in sys.argv
servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "cashier",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
producer = Producer({
    "bootstrap.servers": servers,
    "transactional.id": "cashier-" + os.environ["REHEARSAL_INSTANCE"],
    "connections.max.idle.ms": 10_000,  # Works around librdkafka #5511.
})

# An exception terminates the program. On restart, this call aborts the open transaction.
producer.init_transactions()
group = consumer.consumer_group_metadata()
consumer.subscribe(["orders"])
while True:
    orders = consumer.consume(100, timeout=0.1)
    if not orders:
        continue
    if fixed:
        group = consumer.consumer_group_metadata()
    time.sleep(0.5)  # Stands in for a price lookup.
    producer.begin_transaction()
    for order in orders:
        if order.error():
            raise KafkaException(order.error())
        producer.produce("payments", order.value(), order.key())
    positions = {order.partition(): order.offset() + 1 for order in orders}
    offsets = [TopicPartition("orders", *position) for position in positions.items()]
    producer.send_offsets_to_transaction(offsets, group)
    producer.commit_transaction()
