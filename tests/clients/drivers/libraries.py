"""Drivers for the Python client libraries."""

import asyncio
import functools
import threading
from concurrent.futures import ThreadPoolExecutor

import aiokafka
import aiokafka.admin
import aiokafka.admin.config_resource as aiokafka_config
import confluent_kafka as confluent
import confluent_kafka.admin
import kafka
import kafka.admin

from cluster import wait_for
from drivers import Driver, producer_settings


class ConfluentKafka(Driver):
    group_protocol = "classic"

    def make(self, kind, settings):
        return kind({"bootstrap.servers": self.bootstrap, **settings})

    @functools.cache
    def producer(self, mode):
        return self.make(confluent.Producer, producer_settings(mode, "."))

    def send(self, producer, topic, values):
        acknowledged = []

        def delivered(error, message):
            if not error:
                acknowledged.append(message.value().decode())

        for value in values:
            producer.produce(topic, value, value, on_delivery=delivered)
        producer.flush()
        return acknowledged

    def produce(self, topic, mode, values):
        return self.send(self.producer(mode), topic, values)

    def transact(self, topic, end, values):
        producer = self.make(confluent.Producer, {"transactional.id": topic})
        group = self.make(confluent.Consumer, {"group.id": topic}).consumer_group_metadata()
        producer.init_transactions()
        producer.begin_transaction()
        self.send(producer, topic, values)
        offsets = [confluent.TopicPartition(topic, 0, len(values))]
        producer.send_offsets_to_transaction(offsets, group)
        getattr(producer, f"{end}_transaction")()

    def consume(self, member):
        settings = member.settings(".") | {"group.protocol": self.group_protocol}
        consumer = self.make(confluent.Consumer, settings)
        consumer.subscribe([member.topic])
        while not member.stop.is_set():
            messages = consumer.consume(500, 0.1)
            member.values += [one.value().decode() for one in messages if not one.error()]
            member.partitions = {one.partition for one in consumer.assignment()}
        consumer.close()

    def admin(self, topic, group):
        api = confluent.admin
        admin = self.make(api.AdminClient, {})
        # By default, the admin client waits a minute for a controller that has just died.
        admin.create_topics([api.NewTopic(topic, 1, 2)])[topic].result(5)
        admin.create_partitions([api.NewPartitions(topic, 2)])[topic].result(5)
        entry = api.ConfigEntry("retention.ms", "12345678")
        entry.incremental_operation = api.AlterConfigOpType.SET
        resource = api.ConfigResource("topic", topic, incremental_configs=[entry])
        admin.incremental_alter_configs([resource])[resource].result(5)
        configs = lambda: admin.describe_configs([resource])[resource].result(5)
        wait_for("the setting", lambda: configs()["retention.ms"].value == "12345678")
        wait_for("the partition", lambda: len(admin.list_topics().topics[topic].partitions) == 2)
        assert admin.describe_consumer_groups([group])[group].result(5).members
        assert group in [one.group_id for one in admin.list_consumer_groups().result(5).valid]
        admin.delete_topics([topic])[topic].result(5)


class ConfluentKafkaConsumerProtocol(ConfluentKafka):
    group_protocol = "consumer"


class KafkaPython(Driver):
    @functools.cache
    def producer(self, mode):
        return self.make(kafka.KafkaProducer, **producer_settings(mode, "_"))

    def make(self, kind, *topics, **settings):
        return kind(*topics, bootstrap_servers=self.bootstrap.split(","), **settings)

    def send(self, producer, topic, values):
        futures = [producer.send(topic, value.encode(), value.encode()) for value in values]
        producer.flush()
        return [value for value, future in zip(values, futures) if future.succeeded()]

    def produce(self, topic, mode, values):
        return self.send(self.producer(mode), topic, values)

    def transact(self, topic, end, values):
        # If the coordinator refuses a connection, kafka-python drops the request and waits forever
        # for the response (Sender._maybe_send_pending_request). The next producer fences this one.
        ThreadPoolExecutor().submit(self.run_transaction, topic, end, values).result(15)

    def run_transaction(self, topic, end, values):
        producer = self.make(kafka.KafkaProducer, transactional_id=topic)
        producer.init_transactions()
        producer.begin_transaction()
        self.send(producer, topic, values)
        offsets = {kafka.TopicPartition(topic, 0): kafka.OffsetAndMetadata(len(values), "", -1)}
        producer.send_offsets_to_transaction(offsets, topic)
        getattr(producer, f"{end}_transaction")()
        producer.close()

    def consume(self, member):
        consumer = self.make(kafka.KafkaConsumer, member.topic, **member.settings("_"))
        while not member.stop.is_set():
            for records in consumer.poll(500).values():
                member.values += [record.value.decode() for record in records]
            member.partitions = {one.partition for one in consumer.assignment()}
        consumer.close()

    def admin(self, topic, group):
        admin = self.make(kafka.KafkaAdminClient)
        admin.create_topics({topic: {"num_partitions": 1, "replication_factor": 2}})
        admin.create_partitions({topic: 2})
        resource = kafka.admin.ConfigResource("topic", topic, {"retention.ms": "12345678"})
        admin.alter_configs([resource])
        wait_for("the setting", lambda: "12345678" in str(admin.describe_configs([resource])))
        wait_for("the partition", lambda: len(admin.describe_topics([topic])[0]["partitions"]) == 2)
        assert admin.describe_cluster()["brokers"]
        assert "Stable" in str(admin.describe_groups([group]))
        assert group in str(admin.list_groups())
        admin.delete_topics([topic])
        admin.close()


def on_event_loop(method):
    def blocking(self, *args):
        return asyncio.run_coroutine_threadsafe(method(self, *args), self.loop).result()

    return blocking


class Aiokafka(KafkaPython):
    def __init__(self, bootstrap):
        super().__init__(bootstrap)
        self.loop, self.producers = asyncio.new_event_loop(), {}
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    async def send(self, producer, topic, values):
        futures = [await producer.send(topic, value.encode(), value.encode()) for value in values]
        results = await asyncio.gather(*futures, return_exceptions=True)
        return [value for value, one in zip(values, results) if not isinstance(one, Exception)]

    @on_event_loop
    async def produce(self, topic, mode, values):
        if mode not in self.producers:
            producer = self.make(aiokafka.AIOKafkaProducer, **producer_settings(mode, "_"))
            await producer.start()
            self.producers[mode] = producer
        return await self.send(self.producers[mode], topic, values)

    @on_event_loop
    async def transact(self, topic, end, values):
        async with self.make(aiokafka.AIOKafkaProducer, transactional_id=topic) as producer:
            await producer.begin_transaction()
            await self.send(producer, topic, values)
            offsets = {aiokafka.TopicPartition(topic, 0): len(values)}
            await producer.send_offsets_to_transaction(offsets, topic)
            await getattr(producer, f"{end}_transaction")()

    @on_event_loop
    async def consume(self, member):
        settings = member.settings("_")
        async with self.make(aiokafka.AIOKafkaConsumer, member.topic, **settings) as consumer:
            while not member.stop.is_set():
                for records in (await consumer.getmany(timeout_ms=100)).values():
                    member.values += [record.value.decode() for record in records]
                member.partitions = {one.partition for one in consumer.assignment()}
            # `stop` retries its last commit forever if the coordinator has moved, because a closing
            # consumer does not rediscover it (`ensure_coordinator_known`). An explicit commit does.
            await consumer.commit()

    @on_event_loop
    async def admin(self, topic, group):
        admin = self.make(aiokafka.admin.AIOKafkaAdminClient)
        await admin.start()
        await admin.create_topics([aiokafka.admin.NewTopic(topic, 1, 2)])
        await admin.create_partitions({topic: aiokafka.admin.NewPartitions(2)})
        resource = aiokafka_config.ConfigResource("topic", topic, {"retention.ms": "12345678"})
        await admin.alter_configs([resource])
        assert len((await admin.describe_topics([topic]))[0]["partitions"]) == 2
        assert "Stable" in str(await admin.describe_consumer_groups([group]))
        assert group in str(await admin.list_consumer_groups())
        assert "12345678" in str(await admin.describe_configs([resource]))
        assert (await admin.delete_topics([topic])).topic_error_codes == [(topic, 0)]
        await admin.close()
