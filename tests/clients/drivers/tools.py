"""Kafka's own command line tools."""

import subprocess
import tempfile
from subprocess import PIPE

from drivers.programs import java

# By the name of the script, without `kafka-`.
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
    """Runs them in one JVM, with the launcher's `Tools.java`."""

    def __init__(self, bootstrap, java_options=()):
        self.bootstrap = bootstrap
        command = [*java(), *java_options, "Tools"]
        self.process = subprocess.Popen(command, stdin=PIPE, stdout=PIPE, text=True)

    def run(self, line):
        """Returns the exit code and the output. A word `@TEXT` stands for a file with that text."""
        tool, *words = line.split()
        if "--bootstrap-controller" not in words:
            # Only this tool wants it after the subcommand.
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
        """In a process of its own, because it reads its input."""
        command = [*java(), "org.apache.kafka.tools.ConsoleProducer", "--topic", topic]
        command += ["--bootstrap-server", self.bootstrap]
        subprocess.run(command, input="\n".join(values), text=True, check=True)
        return values
