"""Publishes prices, of which the last one counts, and prints each one that Kafka has acknowledged.

Mistake: retries without idempotence, which is the default. A batch that is refused is overtaken by
the next one, so an old price comes last.
Repair: an idempotent producer.
"""

import itertools
import os
import sys
import time

from confluent_kafka import KafkaException, Producer

producer = Producer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "enable.idempotence": "--repaired" in sys.argv,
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
