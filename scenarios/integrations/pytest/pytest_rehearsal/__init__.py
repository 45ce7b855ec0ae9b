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
    # The wheel's command is not on the path unless its environment is activated.
    files = metadata.files("kafka-rehearsal")
    return next(file.locate() for file in files if file.name == "rehearsal")


def _run(*arguments):
    command = [_binary(), *map(str, arguments)]
    process = subprocess.run(command, capture_output=True, encoding="utf-8")
    if process.returncode != 0:
        pytest.fail(process.stdout + process.stderr, pytrace=False)
    return process.stdout.strip()


class Cluster:
    """A cluster on free ports. `bootstrap` is the value for `bootstrap.servers`."""

    def __init__(self, bootstrap, control):
        self.bootstrap = bootstrap
        self.control = control

    def ctl(self, *arguments):
        """Runs `rehearsal ctl`, and returns its output: for a fault, the name of the node."""
        return _run("ctl", "--url", self.control, *arguments)


class Rehearsal:
    """The methods take the arguments of the commands with the same names."""

    def __init__(self, cleanup):
        self._cleanup = cleanup

    def test(self, *arguments):
        """Returns the report if the program passes, and otherwise fails the test with it."""
        return _run("test", *arguments)

    def up(self, *arguments):
        """Returns a cluster that is ready. It is removed when the test ends."""
        command = ["sh", "-c", _SUPERVISOR, "sh", _binary(), "up", "--json", *map(str, arguments)]
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._cleanup.enter_context(process)
        line = process.stdout.readline()
        if not line:
            pytest.fail("`rehearsal up` has failed: see its message on stderr", pytrace=False)
        addresses = json.loads(line)
        return Cluster(addresses["bootstrap"], addresses["control"])


@pytest.fixture
def rehearsal():
    """Tests a program against Kafka's faults (`test`), or starts a cluster (`up`)."""
    with ExitStack() as cleanup:
        yield Rehearsal(cleanup)
