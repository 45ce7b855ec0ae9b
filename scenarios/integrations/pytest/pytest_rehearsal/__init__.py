"""The pytest fixture `rehearsal`: a thin wrapper around `rehearsal test`, `up` and `ctl`."""

import json
import os
import subprocess
from contextlib import ExitStack
from importlib import metadata

import pytest

# Runs a cluster until stdin is closed, which also happens if pytest is killed.
_SUPERVISOR = """
trap '' HUP INT TERM
data=$(mktemp -d) || exit
"$@" --data "$data" &
exec > /dev/null
read -r _
kill -9 $! 2> /dev/null
wait
rm -rf "$data"
"""


def _binary():
    if "REHEARSAL" in os.environ:
        return os.environ["REHEARSAL"]
    # The wheel's binary is not on the PATH unless its virtual environment is activated.
    files = metadata.files("kafka-rehearsal")
    return next(file.locate() for file in files if file.name == "rehearsal")


def _run(*arguments):
    command = [_binary(), *map(str, arguments)]
    process = subprocess.run(command, capture_output=True, encoding="utf-8")
    if process.returncode != 0:
        pytest.fail(process.stdout + process.stderr, pytrace=False)
    return process.stdout.strip()


class Cluster:
    """A running cluster. `bootstrap` is the value for `bootstrap.servers`."""

    def __init__(self, bootstrap, control):
        self.bootstrap = bootstrap
        self.control = control

    def ctl(self, *arguments):
        """Runs `rehearsal ctl` and returns its output (for a fault, the node name)."""
        return _run("ctl", "--url", self.control, *arguments)


class Rehearsal:
    """The methods take the same arguments as the corresponding `rehearsal` commands."""

    def __init__(self, cleanup):
        self._cleanup = cleanup

    def test(self, *arguments):
        """Returns the report if the application passes. Otherwise fails the test with it."""
        return _run("test", *arguments)

    def up(self, *arguments):
        """Starts a cluster and waits until it is ready. The cluster is removed after the test."""
        command = ["sh", "-c", _SUPERVISOR, "sh", _binary(), "up", "--json", *map(str, arguments)]
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._cleanup.enter_context(process)
        addresses = json.loads(process.stdout.readline() or "{}")
        if addresses.get("type") != "local-cluster":
            pytest.fail("`rehearsal up` failed; see stderr for details", pytrace=False)
        return Cluster(addresses["bootstrap"], addresses["control"])


@pytest.fixture
def rehearsal():
    """Tests an application under Kafka faults (`test`), or starts a local cluster (`up`)."""
    with ExitStack() as cleanup:
        yield Rehearsal(cleanup)
