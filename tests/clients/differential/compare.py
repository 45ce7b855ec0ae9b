"""Sends the same calls to real Kafka and to `rehearsal up`, and compares the results field by
field. Every difference must be listed in DIFFERENCES.md, and every entry there must still occur."""

import argparse
import hashlib
import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path
from subprocess import PIPE

from cluster import DEFAULT_BINARY, Cluster
from drivers.programs import INSTALLED, java
from drivers.tools import Tools

HERE = Path(__file__).resolve().parent
ANSWERS = INSTALLED / "answers"
# The settings that `up` uses for two brokers.
SETTINGS = """{ "default.replication.factor" = 2, "offsets.topic.replication.factor" = 2, \
"transaction.state.log.replication.factor" = 2, "transaction.state.log.min.isr" = 1, \
"group.initial.rebalance.delay.ms" = 0, "controlled.shutdown.enable" = false }"""

# These fields vary between runs. Only the value -1, which means "none", is compared.
VOLATILE_NUMBERS = {
    *("port", "producerId", "coordinatorId", "controllerId", "totalBytes", "usableBytes"),
    *("finalizedFeaturesEpoch", "highWatermark", "logEndOffset"),
}
VOLATILE_TEXTS = {
    r"(node-\d+|zk-1|127\.0\.0\.1)([: ]\d+)?": "HOST",
    r"(/[\w.-]+)+/data\b|(?<!/)/kafka\b": "DIR",
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}": "ID",
    r"(?<![\w-])(?=[\w-]*[A-Z].*)[\w-]{21}[AQgw](?![\w-])": "ID",
    r"(?<=producerId=)\d+|(?<=producer )\d+|(?<=Epoch: )\d+|(?<=^pay )\d \d+": "NUMBER",
    r"(?<=sent to broker )\d": "NUMBER",
    r"\b1\d{12}\b|-9\d{18}": "TIME",
}
DAY_MS = 86_400_000


def normalised(value, field=""):
    if isinstance(value, dict):
        if field == "coordinator":
            return "a broker"
        return {normalised(key): normalised(entry, key) for key, entry in value.items()}
    if isinstance(value, list):
        return [normalised(entry) for entry in value]
    if isinstance(value, str):
        for pattern, replacement in VOLATILE_TEXTS.items():
            value = re.sub(pattern, replacement, value)
    elif isinstance(value, int) and field in VOLATILE_NUMBERS and value >= 0:
        return "NUMBER"
    elif isinstance(value, int) and 10**12 < value < 10**13:
        # The calls set record timestamps within the first second of a day.
        return f"MIDNIGHT+{value % DAY_MS}" if value % DAY_MS < 1000 else "TIME"
    return value


def differences(path, real, ours):
    if isinstance(real, list) and isinstance(ours, list) and len(real) == len(ours):
        real, ours = dict(enumerate(real)), dict(enumerate(ours))
    if isinstance(real, dict) and isinstance(ours, dict) and ("error" in real) == ("error" in ours):
        for key in {**real, **ours}:
            yield from differences(f"{path}/{key}", real.get(key, ...), ours.get(key, ...))
    elif real != ours:
        shown = ["absent" if side is ... else json.dumps(side) for side in (real, ours)]
        yield f"{path}: {shown[0]} -> {shown[1]}"


def ask(bootstrap, controller, java_options, kill):
    """Returns the output lines of `Calls`, plus one line per tool invocation."""
    brokers = bootstrap.split(",")

    def calls(phase):
        command = [*java(), *java_options, "Calls", phase, *brokers, controller]
        return subprocess.run(command, stdout=PIPE, text=True, check=True, timeout=300).stdout

    answers = calls("healthy")
    tools = Tools(brokers[0], java_options)
    for line in (HERE / "tools.txt").read_text().splitlines():
        if line and not line.startswith("#") and (controller or "CONTROLLER" not in line):
            code, output = tools.run(line.replace("CONTROLLER", controller))
            # Ignore stack traces, column widths and line order.
            lines = [" ".join(one.split()) for one in output.splitlines() if "\tat " not in one]
            printed = {one: "printed" for one in lines if one}
            answers += f"tools: {line}\t{json.dumps({'exit code': code, **printed})}\n"
    kill("kafka-2")
    return answers + calls("degraded")


def ask_real_kafka(binary, platform):
    quorum = "controllers" if platform.endswith("kraft") else "zookeeper"
    section = f'run-on = "{platform}"\n{quorum} = 1\nbrokers = 2\nkafka-config = {SETTINGS}'
    # `cargo xtask clients` sets XTASK.
    xtask = os.environ.get("XTASK", binary.with_name("xtask"))
    command = [xtask, "real-kafka", f"[cluster]\n{section}"]
    with subprocess.Popen(command, stdin=PIPE, stdout=PIPE, text=True) as kafka:
        ready = json.loads(kafka.stdout.readline())
        options = [f"-Djdk.net.hosts.file={ready['hosts']}"]
        kill = lambda node: print(node, file=kafka.stdin, flush=True)
        return ask(ready["bootstrap"], ready["controllers"], options, kill)


def ask_up(binary, platform):
    Cluster.kraft = platform.endswith("kraft")
    with Cluster(binary, "--kafka-version", platform, "--zookeepers", "1", "--brokers", "2") as cluster:
        if not Cluster.kraft:
            # Make the first broker the controller.
            cluster.ctl("restart/kafka-2")
            cluster.ctl("wait")

        def kill(node):
            cluster.ctl(f"kill/{node}")
            cluster.ctl(f"expire-session/{node}")

        return ask(cluster.bootstrap, cluster.controllers or "", [], kill)


def parse(answers):
    lines = (line.split("\t") for line in answers.splitlines())
    return {name: normalised(json.loads(answer)) for name, answer in lines}


def listed_patterns(platform):
    """Parses DIFFERENCES.md. Each row has patterns, the affected Kafka versions and a reason."""
    for row in (HERE.parent / "DIFFERENCES.md").read_text().splitlines():
        if row.startswith("| `"):
            patterns, platforms, _ = row[2:].split(" | ")
            if platforms == "all" or any(part in platform for part in platforms.split(", ")):
                yield from re.findall(r"`(.+?)`", patterns)


def matches(pattern, difference):
    expression = ".*".join(map(re.escape, pattern.split("*")))
    return re.match(expression, difference) is not None


def main():
    parser = argparse.ArgumentParser(prog="tests/clients/run differential", description=__doc__)
    parser.add_argument("binary", nargs="?", type=Path, default=DEFAULT_BINARY)
    parser.add_argument("--kafka-version", default="4.4-kraft", help="default: %(default)s")
    parser.add_argument("--again", action="store_true", help="do not reuse real Kafka's answers")
    args = parser.parse_args()
    # A client may retry a call forever. The interrupt also shuts down the clusters.
    signal.signal(signal.SIGALRM, signal.default_int_handler)
    signal.alarm(600)
    ANSWERS.mkdir(exist_ok=True)
    sources = sorted([*HERE.glob("*.java"), HERE / "tools.txt"])
    calls = b"".join(file.read_bytes() for file in sources)
    real_file = ANSWERS / f"{args.kafka_version}-real-{hashlib.sha256(calls).hexdigest()[:8]}.txt"
    if args.again or not real_file.exists():
        real_file.write_text(ask_real_kafka(args.binary, args.kafka_version))
    our_file = ANSWERS / f"{args.kafka_version}-up.txt"
    our_file.write_text(ask_up(args.binary, args.kafka_version))

    real, ours = parse(real_file.read_text()), parse(our_file.read_text())
    found = [one for name in real for one in differences(name, real[name], ours[name])]
    (ANSWERS / f"{args.kafka_version}-differences.txt").write_text("\n".join(found) + "\n")
    patterns = list(listed_patterns(args.kafka_version))
    unlisted = [one for one in found if not any(matches(pattern, one) for pattern in patterns)]
    gone = [pattern for pattern in patterns if not any(matches(pattern, one) for one in found)]
    for difference in unlisted:
        print(f"not listed (Kafka -> up)  {difference[:400]}")
    for pattern in gone:
        print(f"listed, but gone  {pattern}")
    equal = sum(real[name] == ours[name] for name in real)
    print(f"{equal} of {len(real)} calls have equal answers; all are in {ANSWERS}")
    return not unlisted and not gone


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
