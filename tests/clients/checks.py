"""Tests of `rehearsal up` itself. Each test's docstring is its row in the results table."""

import difflib
import json
import re
import signal
import socket
import struct
import subprocess
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import confluent_kafka as confluent
from kazoo.client import KazooClient

from cluster import Cluster, Violation, wait_for
from drivers import Member
from drivers.libraries import ConfluentKafka
from drivers.programs import java
from drivers.tools import Tools
from flows import new_values, read_back, retrying

SMALLEST = ("--zookeepers", "1", "--brokers", "1")


def restart_rounds(binary, how):
    acknowledged = []

    def delivered(error, message):
        if not error:
            acknowledged.append(message.value().decode())

    with Cluster(binary, "--topic", "orders:3") as cluster:
        for _ in range(10):
            producer = confluent.Producer({"bootstrap.servers": cluster.bootstrap})
            enough = len(acknowledged) + 200
            # Some records are still in flight when the loop ends.
            while len(acknowledged) < enough:
                for value in new_values():
                    producer.produce("orders", value, value, on_delivery=delivered)
                producer.poll(0.005)
            assert cluster.stop(how) == (0 if how == signal.SIGINT else -how)
            # Collect the last acknowledgements. The remaining records would take five minutes to
            # time out.
            producer.flush(0.1)
            del producer
            began = time.monotonic()
            cluster.start()
            seconds = time.monotonic() - began
            print(f"ready after {seconds:.1f} s")
            read_back(cluster, "orders", acknowledged)
            assert seconds < 10, f"the partitions had leaders after {seconds:.0f} s"


def kill_rounds(binary):
    """ten rounds of `kill -9` under load: leaders elected within 10 s, no acknowledged data lost"""
    restart_rounds(binary, signal.SIGKILL)


def ctrl_c_rounds(binary):
    """the same ten rounds with Ctrl-C instead of `kill -9`"""
    restart_rounds(binary, signal.SIGINT)


def closed_laptop(binary):
    """the cluster recovers after a 25 s process suspension that exceeds all session timeouts"""
    with Cluster(binary, "--topic", "orders:3") as cluster:
        driver = ConfluentKafka(cluster.bootstrap)
        acknowledged = driver.produce("orders", "default", new_values())
        cluster.process.send_signal(signal.SIGSTOP)
        time.sleep(25)
        cluster.process.send_signal(signal.SIGCONT)
        for _ in range(2):
            cluster.ctl("wait")
            acknowledged += driver.produce("orders", "default", new_values())
        assert len(acknowledged) == 60
        read_back(cluster, "orders", acknowledged)


def faults(binary):
    """`pause`, `isolate` and `slow-disk` block a producer until they end; no data is lost"""
    with Cluster(binary, "--topic", "orders:3") as cluster:
        driver, pool = ConfluentKafka(cluster.bootstrap), ThreadPoolExecutor()
        produce = lambda: driver.produce("orders", "default", new_values(50))
        acknowledged = produce()
        ends = {"pause/%s": "resume", "isolate/%s": "heal", "slow-disk/%s/1m": "heal"}
        for fault, end in ends.items():
            (node,) = cluster.ctl(fault % "leader(orders-0)")
            sending = pool.submit(produce)
            assert wait([sending], timeout=1).not_done, f"{fault % node} has no effect"
            cluster.ctl(f"{end}/{node}")
            acknowledged += sending.result()
        leader, broker = ("controller", "kafka-2") if cluster.kraft else ("zk.leader", "controller")
        slow = ["slow-disk/kafka-1/20ms", f"slow-disk/{leader}/20ms"]
        for fault in [*slow, "restart/kafka-1", f"expire-session/{broker}", f"restart/{leader}"]:
            retrying(lambda: cluster.ctl(fault))
            acknowledged += produce()
            cluster.ctl("wait")
        assert len(acknowledged) == 450
        read_back(cluster, "orders", acknowledged)


def smallest_cluster(binary):
    """one quorum node and one broker: topic auto-creation, a consumer group, a transaction"""
    with Cluster(binary, *SMALLEST) as cluster:
        driver, values = ConfluentKafka(cluster.bootstrap), new_values()
        driver.transact("orders", "commit", values)
        with Member(driver, "orders", "billing") as member:
            wait_for("the records", lambda: member.values == values)


def create_with_zookeeper(zk):
    # With `--zookeeper`, the tool writes and reads znodes itself (AdminZkClient).
    zk.start()
    brokers = [int(name) for name in zk.get_children("/brokers/ids")]
    replicas = {number: brokers[number:] + brokers[:number] for number in range(3)}
    zk.create("/config/topics/old", b'{"version":1,"config":{}}')
    assignment = json.dumps({"version": 1, "partitions": replicas})
    zk.create("/brokers/topics/old", assignment.encode())
    state, _ = retrying(lambda: zk.get("/brokers/topics/old/partitions/2/state"))
    assert json.loads(state)["leader"] == brokers[2]
    zk.stop()


def command_line_tools(binary):
    """Kafka's tools: topics, console clients, groups, a reassignment, while nodes are killed"""
    with Cluster(binary) as cluster:
        tools = Tools(cluster.bootstrap)
        describe = lambda options: tools.output(f"topics --describe {options}")
        if not cluster.kraft:
            create_with_zookeeper(KazooClient(cluster.connect))
            assert "PartitionCount: 3" in retrying(lambda: describe("--topic old"))
        tools.output("topics --create --topic orders --replica-assignment 1:2")
        values = tools.console_producer("orders", new_values())
        cluster.ctl("kill/kafka-1")
        cluster.ctl("expire-session/kafka-1")
        wait_for("the new leader", lambda: "Leader: 2" in describe("--under-replicated-partitions"))
        values += tools.console_producer("orders", new_values())
        cluster.ctl("restart/kafka-1")
        cluster.ctl("wait")
        tools.output("leader-election --election-type preferred --topic orders --partition 0")
        wait_for("the preferred leader", lambda: "Leader: 1" in describe("--topic orders"))

        plan = '@{"partitions":[{"topic":"orders","partition":0,"replicas":[3,2]}]}'
        reassign = f"reassign-partitions --reassignment-json-file {plan}"
        tools.output(f"{reassign} --execute")
        cluster.ctl("restart/controller")
        wait_for("the reassignment", lambda: "is completed" in tools.run(f"{reassign} --verify")[1])
        cluster.ctl("wait")
        for group in ["classic", "consumer"] if cluster.kraft else ["classic"]:
            options = f"--group {group} --command-property group.protocol={group}"
            options += " --max-messages 40 --timeout-ms 60000"
            read = tools.output(f"console-consumer --topic orders --from-beginning {options}")
            assert re.findall(r"\d{60}", read) == values, read
            offsets = tools.output(f"consumer-groups --describe --group {group}")
            assert re.search(r"orders +0 +40 +40 +0 ", offsets), offsets
        if cluster.kraft:
            quorum = f"metadata-quorum --bootstrap-controller {cluster.controllers}"
            assert "Leader" in tools.output(f"{quorum} describe --replication")


def kafka_streams(binary):
    """Kafka Streams counts exactly once while brokers, a controller and the app are killed"""
    with Cluster(binary, "--topic=numbers:3", "--topic=counts:3") as cluster:
        command = [*java(), "StreamsCount", cluster.bootstrap, tempfile.mkdtemp()]
        streams, driver = subprocess.Popen(command), ConfluentKafka(cluster.bootstrap)
        digits = Counter()

        def produce():
            values = driver.produce("numbers", "idempotent", new_values(100))
            digits.update(value[-1] for value in values)

        with Member(driver, "counts", "reader", "read_committed") as reader:
            for victim in ("kafka-1", "streams", "kafka-2", "controller", "kafka-3"):
                produce()
                # Do not wait for all counts, so that the kill interrupts a transaction.
                wait_for("counts", lambda: len(reader.values) > digits.total() - 100)
                produce()
                if victim == "streams":
                    streams.kill()
                    streams.wait()
                    streams = subprocess.Popen(command)
                else:
                    cluster.ctl(f"restart/{victim}")
                    cluster.ctl("wait")
            produce()
            expected = {f"{digit}:{n + 1}" for digit, count in digits.items() for n in range(count)}
            wait_for("all counts", lambda: len(reader.values) >= len(expected))
        streams.kill()
        if Counter(reader.values) != Counter(expected):
            raise Violation("counts are repeated or skipped")


def zookeeper_transcript(binary):
    """responses to the ZooKeeper Java client match 3.8.0: watches, containers, TTL, ACLs"""
    with Cluster(binary, "--brokers", "0") as cluster:
        command = [*java("zookeeper"), "ZooKeeperTranscript", cluster.connect]
        found = subprocess.check_output(command, text=True)
    real = (Path(__file__).parent / "drivers/zookeeper-3.8.0.txt").read_text()
    assert found == real, "\n".join(difflib.unified_diff(real.split("\n"), found.split("\n")))


def connect(address):
    return socket.create_connection(tuple(address.split(":")), timeout=60)


def slow_readers(binary):
    """ten ZooKeeper clients each request 200 MB without reading it: memory stays below 200 MB"""
    frame = lambda body: struct.pack(">i", len(body)) + body
    handshake = frame(struct.pack(">iqiq", 0, 0, 40_000, 0) + frame(bytes(16)))
    get_data = frame(struct.pack(">ii", 1, 4) + frame(b"/large") + b"\0")
    with Cluster(binary, "--zookeepers", "1", "--brokers", "0") as cluster:
        zk = KazooClient(cluster.connect)
        zk.start()
        zk.create("/large", bytes(1_000_000))
        zk.stop()
        readers = [connect(cluster.connect).makefile("rwb") for _ in range(10)]
        next_frame = lambda reader: reader.read(*struct.unpack(">i", reader.read(4)))
        for reader in readers:
            reader.write(handshake + get_data * 200)
            reader.flush()
            assert next_frame(reader) and next_frame(reader)
        kilobytes = int(subprocess.check_output(["ps", "-orss=", f"-p{cluster.process.pid}"]))
        print(f"resident: {kilobytes} kB")
        assert kilobytes < 200_000, f"it holds {kilobytes} kB"
        assert all(len(next_frame(readers[0])) > 1_000_000 for _ in range(199))


def few_file_handles(binary):
    """with `ulimit -n 128`, 200 idle connections do not cause a disk failure"""
    limited = ["sh", "-c", 'ulimit -n 128 && exec "$@"', "sh"]
    with Cluster(binary, *SMALLEST, "--topic", "orders:3", prefix=limited) as cluster:
        driver = ConfluentKafka(cluster.bootstrap)
        acknowledged = driver.produce("orders", "default", new_values())
        idle = [connect(cluster.bootstrap) for _ in range(200)]
        assert idle[-1].recv(1) == b"", "connections beyond the budget are closed"
        acknowledged += driver.produce("orders", "default", new_values())
        assert len(acknowledged) == 40
        idle.clear()
        read_back(cluster, "orders", acknowledged)


def send_all(producer, topic, records):
    """Sends `records`, each given as arguments to `produce`. Returns their errors and messages."""
    results = []
    for record in records:
        producer.produce(topic, **record, on_delivery=lambda *result: results.append(result))
    assert producer.flush(60) == 0, f"only {len(results)} records were answered"
    return results


def fast_producer(binary):
    """a burst of 3,000 records of 100 kB each is written to the log exactly once"""
    with Cluster(binary, "--topic", "orders") as cluster:
        producer = confluent.Producer({"bootstrap.servers": cluster.bootstrap})
        results = send_all(producer, "orders", [{"value": bytes(100_000)}] * 3000)
        assert [message.offset() for _, message in results] == list(range(3000))


def java_round_trip(cluster, properties):
    """Appends `java` to `orders-0` with the Java client, and returns the values read back."""
    file = Path(cluster.folder.name, "round-trip.properties")
    file.write_text(properties)
    command = [*java(), "RoundTrip", cluster.bootstrap, "orders", file]
    return subprocess.check_output(command, text=True).split()


def rewritten_batches(binary):
    """Java and kcat read batches with `LogAppendTime`, for each broker `compression.type`"""
    for codec in ["gzip", "snappy", "lz4", "zstd", "uncompressed"]:
        options = [f"--set=compression.type={codec}"]
        options.append("--set=log.message.timestamp.type=LogAppendTime")
        with Cluster(binary, *SMALLEST, "--topic", "orders", *options) as cluster:
            settings = {"bootstrap.servers": cluster.bootstrap, "compression.type": "lz4"}
            values = new_values(3000)
            records = [{"value": value, "timestamp": 1000} for value in values]
            send_all(confluent.Producer(settings), "orders", records)
            assert java_round_trip(cluster, "") == [*values, "java"]
            kcat = ["kcat", "-Ceq", "-b", cluster.bootstrap, "-t", "orders", "-f", "%T\n"]
            times = subprocess.check_output(kcat).split()
            assert len(times) == 3001 and b"1000" not in times


def logins(binary):
    """`--tls --user`: Java and librdkafka with PLAIN and SCRAM, kcat with the generated config"""
    with Cluster(binary, "--topic", "orders", "--tls", "--user", "ann:secret") as cluster:
        folder = Path(cluster.folder.name)
        java, librdkafka = folder / "java.properties", folder / "librdkafka.properties"
        kcat = ["kcat", "-P", "-F", librdkafka, "-b", cluster.bootstrap, "-t", "orders"]
        subprocess.run(kcat, input=b"kcat\n", check=True)
        expected = ["kcat"]
        for mechanism in ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]:
            settings = dict(line.split("=") for line in librdkafka.read_text().split())
            settings |= {"bootstrap.servers": cluster.bootstrap, "sasl.mechanism": mechanism}
            long = mechanism * 50_000
            send_all(confluent.Producer(settings), "orders", [{"value": long}])
            properties = java.read_text().replace("=PLAIN", f"={mechanism}")
            if mechanism != "PLAIN":
                properties = properties.replace("plain.Plain", "scram.Scram")
            expected += [long, "java"]
            assert java_round_trip(cluster, properties) == expected


# The tests within a job run sequentially.
JOBS = {
    "restarts": [kill_rounds, ctrl_c_rounds, closed_laptop],
    "cluster": [faults, smallest_cluster, few_file_handles],
    "tools": [command_line_tools],
    "streams": [kafka_streams],
    "settings": [fast_producer, rewritten_batches, logins],
    "zookeeper": [zookeeper_transcript, slow_readers],
}
