"""A `rehearsal up` process and its control interface."""

import json
import signal
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path

DEFAULT_BINARY = Path(__file__).resolve().parents[2] / "target/release/rehearsal"


class Violation(Exception):
    """Records were lost, duplicated or incorrectly visible. Timing can never justify this."""


def wait_for(what, condition, seconds=75):
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {seconds} s for {what}")
        time.sleep(0.05)


def control(url, command):
    """Sends a command such as `kill/controller`, and returns the affected nodes."""
    request = urllib.request.Request(url + command, method="POST")
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        return json.load(without_proxy.open(request))["nodes"]
    except urllib.error.HTTPError as error:
        raise RuntimeError(f"{command}: {json.load(error)['error']}") from None


class Cluster:
    kraft = False

    def __init__(self, binary, *options, prefix=()):
        self.binary, self.folder = binary, tempfile.TemporaryDirectory()
        if self.kraft:
            options = [one.replace("zookeepers", "controllers") for one in options]
        elif "--zookeepers" not in options:
            options = ["--zookeepers", "3", *options]
        self.command = [*prefix, binary, "up", "--data", self.folder.name, *options]
        self.start()

    def start(self):
        self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, text=True)
        printed = {}
        for line in self.process.stdout:
            if line == "ready\n":
                self.url, self.connect = printed.get("control"), printed.get("connect")
                self.bootstrap = printed.get("bootstrap")
                self.controllers = printed.get("controllers")
                return
            name, value, *_ = line.split()
            printed[name] = value
        raise RuntimeError("rehearsal up has ended")

    def stop(self, how=signal.SIGKILL):
        self.process.send_signal(how)
        return self.process.wait()

    def ctl(self, command):
        return control(self.url, command)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()
        self.folder.cleanup()
