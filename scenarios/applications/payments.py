"""Charges each Avro-encoded order through an HTTP payment service, with an idempotency key.

Bug: every deserializer exception is treated as a malformed record. While Schema Registry is
unavailable, valid orders are skipped.
Fix: skip a record only on a SerializationError. Any other exception terminates the program, and
the order is redelivered after the restart.
"""

import os
import sys

import requests
from confluent_kafka import Consumer, KafkaException
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext, SerializationError

skippable = SerializationError if "--fixed" in sys.argv else Exception
deserialize = AvroDeserializer(SchemaRegistryClient({"url": os.environ["SCHEMA_REGISTRY_URL"]}))
consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "payments",
    "auto.offset.reset": "earliest",
    "enable.auto.offset.store": False,
})


def charge(order):
    headers = {"Idempotency-Key": str(order["id"])}
    response = requests.post("http://payments:8080/charges", json=order, headers=headers, timeout=5)
    response.raise_for_status()


consumer.subscribe(["orders"])
while True:
    record = consumer.poll(1)
    if record is None:
        continue
    if record.error():
        raise KafkaException(record.error())
    try:
        order = deserialize(record.value(), SerializationContext("orders", MessageField.VALUE))
    except skippable as error:
        print(f"Skipping a malformed record: {error}", file=sys.stderr)
    else:
        charge(order)
    consumer.store_offsets(record)
