"""Drivers for the clients that run as separate processes."""

import json
import queue
import re
import subprocess
import threading
from pathlib import Path
from subprocess import PIPE

from drivers import Driver, producer_settings

INSTALLED = Path(__file__).resolve().parents[3] / "target/clients"


def java(libraries="kafka-4"):
    """The `java` command for a class compiled by `run`, with the jars in the `libraries`
    directory."""
    classpath = f"{INSTALLED}/classes:{INSTALLED}/{libraries}/*"
    options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
    return ["java", *options, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", classpath]


def for_each_line(stream, handle):
    def read():
        for line in stream:
            handle(line.rstrip("\n"))

    threading.Thread(target=read, daemon=True).start()


class LineDriver(Driver):
    """Sends one command per line to a program, which responds with `ok WORDS` or `error WORDS`. The
    program may also print `value MEMBER VALUE` and `partitions MEMBER NUMBERS` at any time."""

    def __init__(self, bootstrap):
        command = [*self.command, bootstrap]
        self.process = subprocess.Popen(command, stdin=PIPE, stdout=PIPE, text=True)
        self.members, self.answers, self.lock = {}, queue.Queue(), threading.Lock()
        for_each_line(self.process.stdout, self.received)

    def received(self, line):
        match line.split():
            case ["value", member, value]:
                self.members[member].values.append(value)
            case ["partitions", member, *numbers]:
                self.members[member].partitions = set(map(int, numbers))
            case ["ok" | "error", *_] as answer:
                self.answers.put(answer)
            case _:
                print(line)

    def call(self, *words):
        with self.lock:
            print(*words, file=self.process.stdin, flush=True)
            status, *answer = self.answers.get()
        if status != "ok":
            raise RuntimeError(" ".join(answer))
        return answer

    def produce(self, topic, mode, values):
        return self.call("produce", topic, mode, *values)

    def transact(self, topic, end, values):
        self.call("transact", topic, end, *values)

    def consume(self, member):
        name = str(id(member))
        self.members[name] = member
        self.call("subscribe", member.topic, name, member.group, member.isolation)
        member.stop.wait()
        self.call("close", member.topic, name)

    def admin(self, topic, group):
        self.call("admin", topic, group)


class Java(LineDriver):
    command = [*java("kafka-3"), "KafkaDriver"]


class Java4(LineDriver):
    command = [*java(), "KafkaDriver"]


class Java4ConsumerProtocol(LineDriver):
    command = [*java(), "-Dgroup.protocol=consumer", "KafkaDriver"]


class FranzGo(LineDriver):
    command = [INSTALLED / "go-drivers", "franz-go"]
    lacks = {"transactions": "without offsets"}


class FranzGoConsumerProtocol(FranzGo):
    command = [INSTALLED / "go-drivers", "franz-go-consumer-protocol"]


class Sarama(LineDriver):
    command = [INSTALLED / "go-drivers", "sarama"]


class Kafkajs(LineDriver):
    command = ["node", Path(__file__).with_name("kafkajs.js")]
    codecs = ("gzip",)
    lacks = {"codecs": "gzip only"}


class Kcat(Driver):
    lacks = {"transactions": "can only commit", "admin": "can only list"}

    def command(self, settings, *words):
        options = [f"-X{key}={value}" for key, value in settings.items()]
        return ["kcat", "-b", self.bootstrap, *options, *words]

    def send(self, settings, topic, values):
        lines = "".join(f"{value}:{value}\n" for value in values)
        command = self.command(settings, "-P", "-K:", "-t", topic)
        subprocess.run(command, input=lines, text=True, check=True)
        return values

    def produce(self, topic, mode, values):
        return self.send(producer_settings(mode, "."), topic, values)

    def transact(self, topic, end, values):
        if end == "commit":
            self.send({"transactional.id": topic}, topic, values)

    def consume(self, member):
        def logged(line):
            print(line)
            if "rebalanced" in line:
                assigned = line.partition("assigned:")[2]
                member.partitions = set(map(int, re.findall(r"\[(\d+)\]", assigned)))

        # Without -E, kcat exits when it loses a connection.
        command = self.command(member.settings("."), "-uE", "-G", member.group, member.topic)
        process = subprocess.Popen(command, stdout=PIPE, stderr=PIPE, text=True)
        for_each_line(process.stdout, member.values.append)
        for_each_line(process.stderr, logged)
        member.stop.wait()
        process.terminate()
        process.wait()

    def admin(self, topic, group):
        metadata = json.loads(subprocess.check_output(self.command({}, "-LJ")))
        assert "__consumer_offsets" in [one["topic"] for one in metadata["topics"]]
