"""Writes an invoice for each order: the textbook loop, with librdkafka's defaults.

Bug: offsets are committed before the output is written. The consumer auto-commits whatever poll()
has returned, even while the invoice is still in the producer's queue.
Fix: store an offset only after its invoice is acknowledged.
"""

import os
import signal
import sys
import threading

from confluent_kafka import Consumer, KafkaException, Producer

fixed = "--fixed" in sys.argv
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
config = {"bootstrap.servers": servers, "group.id": "shop", "auto.offset.reset": "earliest"}
if fixed:
    config["enable.auto.offset.store"] = False
consumer = Consumer(config)
producer = Producer({"bootstrap.servers": servers})


def check_delivery(error, _invoice):
    if error:
        raise KafkaException(error)


consumer.subscribe(["orders"])
while not stopping.is_set():
    producer.poll(0)
    order = consumer.poll(1)
    if order is None:
        continue
    if order.error():
        raise KafkaException(order.error())
    producer.produce("invoices", order.value(), order.key(), on_delivery=check_delivery)
    if fixed:
        producer.flush()
        consumer.store_offsets(order)
producer.flush()
consumer.close()
