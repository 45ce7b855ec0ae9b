"""Publishes price updates (the latest wins), and prints each one that Kafka has acknowledged.

Bug: the producer retries without idempotence (the default). The next batch overtakes a rejected
batch, so a stale price is written last.
Fix: use an idempotent producer.
"""

import itertools
import os
import sys
import time

from confluent_kafka import KafkaException, Producer

producer = Producer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "enable.idempotence": "--fixed" in sys.argv,
})


def check_delivery(error, price):
    if error:
        raise KafkaException(error)
    print("rehearsal: sent", price.value().decode(), flush=True)


for number in itertools.count(1):
    price = f"{os.environ['REHEARSAL_PROCESS']}.{number}"
    producer.produce("prices", price, "coffee", on_delivery=check_delivery)
    producer.poll(0)
    time.sleep(0.1)
