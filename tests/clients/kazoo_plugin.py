"""A pytest plugin that runs kazoo's unmodified tests against a `rehearsal up` ensemble. Tests stop
and start servers through its control interface."""

import json
import os

import kazoo.testing.harness
import pytest

from cluster import control

# The tests to skip, keyed by a substring of the test name.
NOT_RUN = {
    "SSLClient": "TLS is not implemented",
    "test_sasl": "SASL is not implemented",
    "TestReconfig": "`reconfig` is not implemented",
}


class Server:
    running = True

    def __init__(self, number, address):
        self.name, self.address = f"zk-{number}", address
        self.client_port = int(address.split(":")[1])

    def stop(self):
        control(os.environ["CONTROL"], f"kill/{self.name}")
        self.running = False

    def run(self):
        if not self.running:
            control(os.environ["CONTROL"], f"restart/{self.name}")
            self.running = True
            if all(server.running for server in ENSEMBLE):
                control(os.environ["CONTROL"], "wait")


class Ensemble(list):
    def start(self):
        for server in self:
            server.run()

    def terminate(self):
        """Does nothing, because all tests share the ensemble."""

    def get_logs(self):
        return []


ENSEMBLE = Ensemble(Server(*one) for one in enumerate(os.environ["CONNECT"].split(","), 1))
kazoo.testing.harness.get_global_cluster = lambda: ENSEMBLE


def pytest_runtest_setup(item):
    for part, reason in NOT_RUN.items():
        if part in item.nodeid:
            pytest.skip(reason)


def pytest_runtest_logreport(report):
    if report.when == "call" or not report.passed:
        outcome = report.longrepr[2].removeprefix("Skipped: ") if report.skipped else report.outcome
        with open(os.environ["OUTCOMES"], "a") as file:
            print(json.dumps([report.nodeid, outcome]), file=file)
