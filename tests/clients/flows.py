"""The flows that every Kafka client runs: on a healthy cluster, and while a broker is killed."""

import itertools
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

import confluent_kafka as confluent

from cluster import Violation, wait_for
from drivers import Member

PARTITIONS = {0, 1, 2}
numbers = itertools.count()


def new_values(count=20):
    """Returns unique, compressible values. Clients skip compression if it saves no space."""
    return [f"{next(numbers):060}" for _ in range(count)]


def new_consumer(cluster, group):
    settings = {"group.id": group, "enable.partition.eof": True, "enable.auto.commit": False}
    settings |= {"bootstrap.servers": cluster.bootstrap, "fetch.wait.max.ms": 20}
    return confluent.Consumer(settings)


def read_back(cluster, topic, acknowledged):
    """Returns the values in each partition, which must include all acknowledged values."""
    consumer, logs = new_consumer(cluster, "reader"), {number: [] for number in PARTITIONS}
    consumer.assign([confluent.TopicPartition(topic, number, 0) for number in PARTITIONS])
    missing, unfinished = set(acknowledged), set(PARTITIONS)
    # The high watermark of a new leader may still be behind.
    while (missing or unfinished) and (message := consumer.poll(45)) is not None:
        if not message.error():
            logs[message.partition()].append(message.value().decode())
            missing.discard(message.value().decode())
        elif message.error().code() == confluent.KafkaError._PARTITION_EOF:
            unfinished.discard(message.partition())
    consumer.close()
    assert not unfinished, f"cannot read the partitions {unfinished}"
    if missing:
        raise Violation(f"{len(missing)} of {len(acknowledged)} acknowledged records are lost")
    return logs.values()


def retrying(attempt):
    """Retries `attempt`, as an application would after its client gives up."""
    for _ in range(30):
        try:
            return attempt()
        except Exception:
            traceback.print_exc()
            time.sleep(0.5)
    return attempt()


def coordinator(internal_topic, name):
    """`Utils.abs(name.hashCode) % 50`"""
    code = sum(byte * 31**place for place, byte in enumerate(reversed(name.encode()))) % 2**32
    return f"leader({internal_topic}-{min(code, 2**32 - code) % 50})"


class Flows:
    TITLES = {
        "codecs": "produce and consume, with every codec",
        "acks_all": "no data loss with acks=all",
        "idempotence": "idempotent: in order, no duplicates",
        "group": "subscribe, rebalance, commit",
        "transactions": "transactions",
        "admin": "admin",
    }

    def __init__(self, cluster, driver, topic, kills):
        self.cluster, self.driver, self.topic, self.kills = cluster, driver, topic, kills
        self.leader = f"leader({topic}-0)"

    def repeat(self, step, victim, expires=True):
        """Calls `step` once. With `kills`, also kills the victim, calls `step` repeatedly until it
        succeeds without that broker, and calls it once more after the broker restarts."""
        step()
        if not self.kills:
            return
        is_down = threading.Event()

        def kill():
            try:
                time.sleep(0.3)
                (node,) = self.cluster.ctl(f"kill/{victim}")
                time.sleep(0.5)
                if expires and node.startswith("kafka-"):
                    # Avoid waiting for the session timeout (18 s, or 9 s in KRaft mode).
                    self.cluster.ctl(f"expire-session/{node}")
                return node
            finally:
                is_down.set()

        with ThreadPoolExecutor() as pool:
            killed = pool.submit(kill)
            while not is_down.is_set():
                retrying(step)
        retrying(step)
        self.cluster.ctl(f"restart/{killed.result()}")
        retrying(step)
        self.cluster.ctl("wait")

    def produce(self, mode, acknowledged):
        values = new_values()
        delivered = self.driver.produce(self.topic, mode, values)
        acknowledged += delivered
        assert len(delivered) == len(values), f"{len(delivered)} records were acknowledged"

    def codecs(self):
        last_round = []

        def step():
            # With aiokafka's acks=1, records from earlier rounds may be lost with the leader.
            last_round.clear()
            for mode in ("default", *self.driver.codecs):
                self.produce(mode, last_round)

        with Member(self.driver, self.topic, self.topic) as member:
            wait_for("an assignment", lambda: member.partitions)
            self.repeat(step, self.leader)
            wait_for("the records", lambda: set(last_round) <= set(member.values))

    def acks_all(self):
        acknowledged = []
        self.repeat(lambda: self.produce("acks-all", acknowledged), self.leader, expires=False)
        read_back(self.cluster, self.topic, acknowledged)

    def idempotence(self):
        acknowledged = []
        self.repeat(lambda: self.produce("idempotent", acknowledged), self.leader)
        for log in read_back(self.cluster, self.topic, acknowledged):
            if log != sorted(set(log)):
                raise Violation("records are duplicated or out of order")

    def group(self):
        before, after = [], []
        join = lambda: Member(self.driver, self.topic, self.topic)
        with join() as first:
            wait_for("all partitions", lambda: first.partitions == PARTITIONS)
            with join() as second:
                shares = lambda: first.partitions ^ second.partitions == PARTITIONS
                wait_for("a rebalance", lambda: first.partitions and second.partitions and shares())
                victim = coordinator("__consumer_offsets", self.topic)
                self.repeat(lambda: self.produce("acks-all", before), victim)
                wait_for("the records", lambda: set(before) <= {*first.values, *second.values})
                total = sum(map(len, read_back(self.cluster, self.topic, before)))
                wait_for("the commits", lambda: sum(self.committed()) == total)
            wait_for("the other's partitions", lambda: first.partitions == PARTITIONS)
        self.produce("acks-all", after)
        with join() as third:
            wait_for("the new records", lambda: set(after) <= set(third.values))
        assert set(third.values) == set(after), "the group did not continue at its commits"

    def committed(self):
        consumer = new_consumer(self.cluster, self.topic)
        partitions = [confluent.TopicPartition(self.topic, number) for number in sorted(PARTITIONS)]
        offsets = [max(one.offset, 0) for one in consumer.committed(partitions)]
        consumer.close()
        time.sleep(0.3)
        return offsets

    def transactions(self):
        committed, aborted = set(), set()

        def step():
            kept, dropped = new_values(20), new_values(19)
            self.driver.transact(self.topic, "commit", kept)
            committed.update(kept)
            aborted.update(dropped)
            self.driver.transact(self.topic, "abort", dropped)

        self.repeat(step, coordinator("__transaction_state", self.topic))
        retrying(step)
        read_back(self.cluster, self.topic, committed)
        with Member(self.driver, self.topic, f"{self.topic}-reader", "read_committed") as member:
            wait_for("the committed records", lambda: committed <= set(member.values))
        if aborted & set(member.values):
            raise Violation("aborted records were read")
        if "transactions" not in self.driver.lacks:
            wait_for("the offset of the transaction", lambda: self.committed()[0] == 20)

    def admin(self):
        # Even on a healthy cluster, a broker may not yet have a change that the controller
        # confirmed.
        attempt = lambda: self.driver.admin(f"scratch-{next(numbers)}", self.topic)
        with Member(self.driver, self.topic, self.topic) as member:
            wait_for("an assignment", lambda: member.partitions)
            self.repeat(lambda: retrying(attempt), "controller")
