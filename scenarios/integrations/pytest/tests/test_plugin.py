"""Tests the installed plugin. Run by `.ci/package`."""

import sys
from contextlib import ExitStack
from pathlib import Path

import pytest
from confluent_kafka import Producer
from pytest_rehearsal import Rehearsal

SHOP = Path(__file__).parents[3] / "applications/shop.py"
SCENARIO = Path(__file__).with_name("lost-response.toml")
OPTIONS = [SCENARIO, "--input", "orders", "--output", "invoices"]


def test_a_correct_program_passes(rehearsal):
    assert "PASS" in rehearsal.test(*OPTIONS, "--", sys.executable, SHOP, "--fixed")


def test_a_failure_includes_the_command_output(rehearsal):
    with pytest.raises(pytest.fail.Exception, match="out of paper"):
        rehearsal.test(*OPTIONS, "--", sys.executable, "-c", "exit('out of ' + 'paper')")


def test_a_client_survives_a_leader_failure(rehearsal):
    cluster = rehearsal.up("--controllers", 1, "--topic", "orders:1:3")
    leader = cluster.ctl("kill", "leader(orders-0)")
    cluster.ctl("expire-session", leader)
    errors = []
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    producer.produce("orders", "1", on_delivery=lambda error, _: errors.append(error))
    producer.flush(30)
    assert errors == [None]


def test_a_cluster_that_cannot_start_fails_the_test(rehearsal):
    with pytest.raises(pytest.fail.Exception, match="`rehearsal up` failed"):
        rehearsal.up("--brokers", "many")


def test_nothing_is_left_behind(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with ExitStack() as cleanup:
        cluster = Rehearsal(cleanup).up("--controllers", 1, "--brokers", 1)
    assert not any(tmp_path.iterdir())
    with pytest.raises(pytest.fail.Exception, match="cannot reach a cluster"):
        cluster.ctl("status")
