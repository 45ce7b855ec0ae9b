"""Writes exactly one booking for each order, in transactions.

Bug: offsets are committed outside the transaction. After a crash between the two commits, the
orders are processed again.
Fix: send the offsets to the transaction.
"""

import os
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

fixed = "--fixed" in sys.argv
servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
consumer = Consumer({
    "bootstrap.servers": servers,
    "group.id": "ledger",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
})
producer = Producer({
    "bootstrap.servers": servers,
    "transactional.id": "ledger-" + os.environ["REHEARSAL_INSTANCE"],
    "connections.max.idle.ms": 10_000,  # Works around librdkafka #5511.
})

# An exception terminates the program. On restart, this call aborts the open transaction.
producer.init_transactions()
consumer.subscribe(["orders"])
while True:
    orders = consumer.consume(100, timeout=0.5)
    if not orders:
        continue
    producer.begin_transaction()
    for order in orders:
        if order.error():
            raise KafkaException(order.error())
        producer.produce("bookings", order.value(), order.key())
    positions = {order.partition(): order.offset() + 1 for order in orders}
    offsets = [TopicPartition("orders", *position) for position in positions.items()]
    if fixed:
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        producer.commit_transaction()
    else:
        producer.commit_transaction()
        consumer.commit(offsets=offsets, asynchronous=False)
