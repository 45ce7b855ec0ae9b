"""Writes exactly one payment for each order, in transactions.

Mistake: a zombie is not fenced after a rebalance. The group metadata is read once, before the
consumer has joined, so it has no generation. A copy that wakes up from a long pause can commit
orders that another copy has taken over.
Repair: read the group metadata for each batch (KIP-447).
"""

import os
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

repaired = "--repaired" in sys.argv
servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "cashier",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
producer = Producer({
    "bootstrap.servers": servers,
    "transactional.id": "cashier-" + os.environ["REHEARSAL_COPY"],
    "connections.max.idle.ms": 10_000,  # Works around librdkafka #5511.
})

# An exception ends the program. This call then aborts its transaction at the next start.
producer.init_transactions()
group = consumer.consumer_group_metadata()
consumer.subscribe(["orders"])
while True:
    orders = consumer.consume(100, timeout=0.1)
    if not orders:
        continue
    if repaired:
        group = consumer.consumer_group_metadata()
    time.sleep(0.5)  # Looks up the prices.
    producer.begin_transaction()
    for order in orders:
        if order.error():
            raise KafkaException(order.error())
        producer.produce("payments", order.value(), order.key())
    positions = {order.partition(): order.offset() + 1 for order in orders}
    offsets = [TopicPartition("orders", *position) for position in positions.items()]
    producer.send_offsets_to_transaction(offsets, group)
    producer.commit_transaction()
