"""Sends an email for each order. This side effect is outside Kafka, so it prints each order's key.

Bug: processing exceeds max.poll.interval.ms. With a backlog, batches are full and take 12 s each.
The consumer leaves its group, fails to commit, and receives the same orders again.
Fix: use smaller batches.
"""

import os
import sys
import time

from confluent_kafka import Consumer, KafkaException

batch_size = 50 if "--fixed" in sys.argv else 300
consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "mailer",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
    "session.timeout.ms": 10_000,
    "max.poll.interval.ms": 10_000,
})


def send_mail(order):
    time.sleep(0.04)
    print("rehearsal: done", order.key().decode(), flush=True)


consumer.subscribe(["orders"])
while True:
    orders = consumer.consume(batch_size, timeout=0.5)
    if not orders:
        continue
    for order in orders:
        if order.error():
            raise KafkaException(order.error())
        send_mail(order)
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as error:
        print(error, file=sys.stderr)
