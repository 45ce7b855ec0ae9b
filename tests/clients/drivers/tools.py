"""Kafka's own command line tools."""

import subprocess
import tempfile
from subprocess import PIPE

from drivers.programs import java

# Main classes, keyed by script name without the `kafka-` prefix.
CLASSES = {
    "acls": "AclCommand",
    "cluster": "ClusterTool",
    "configs": "ConfigCommand",
    "console-consumer": "consumer.ConsoleConsumer",
    "consumer-groups": "consumer.group.ConsumerGroupCommand",
    "delete-records": "DeleteRecordsCommand",
    "features": "FeatureCommand",
    "get-offsets": "GetOffsetShell",
    "groups": "GroupsCommand",
    "leader-election": "LeaderElectionCommand",
    "log-dirs": "LogDirsCommand",
    "metadata-quorum": "MetadataQuorumCommand",
    "reassign-partitions": "reassign.ReassignPartitionsCommand",
    "topics": "TopicCommand",
    "transactions": "TransactionsCommand",
}


class Tools:
    """Runs the tools in a single JVM, using the apache crate's `Tools.java`."""

    def __init__(self, bootstrap, java_options=()):
        self.bootstrap = bootstrap
        command = [*java(), *java_options, "Tools"]
        self.process = subprocess.Popen(command, stdin=PIPE, stdout=PIPE, text=True)

    def run(self, line):
        """Returns the exit code and output. An argument `@TEXT` stands for a file containing
        TEXT."""
        tool, *words = line.split()
        if "--bootstrap-controller" not in words:
            # Only `kafka-cluster` expects the bootstrap option after the subcommand.
            place = len(words) if tool == "cluster" else 0
            words[place:place] = ["--bootstrap-server", self.bootstrap]
        with tempfile.NamedTemporaryFile("w") as file:
            file.write("".join(word[1:] for word in words if word.startswith("@")))
            file.flush()
            words = [file.name if word.startswith("@") else word for word in words]
            main_class = f"org.apache.kafka.tools.{CLASSES[tool]}"
            print(tool, main_class, *words, sep="\t", file=self.process.stdin, flush=True)
            _, code, output = self.process.stdout.readline().split("\t", 2)
        return int(code), output.replace("\0", "\n")

    def output(self, line):
        code, output = self.run(line)
        assert code == 0, f"{line}: {output}"
        return output

    def console_producer(self, topic, values):
        """Runs the console producer in a separate process, because it reads from stdin."""
        command = [*java(), "org.apache.kafka.tools.ConsoleProducer", "--topic", topic]
        command += ["--bootstrap-server", self.bootstrap]
        subprocess.run(command, input="\n".join(values), text=True, check=True)
        return values
