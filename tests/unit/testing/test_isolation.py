"""The mocks of a test do not reach the nodes, and its faults do not reach the next test."""

import re
from unittest.mock import patch

import pytest

from tests.support.paths import ROOT


def test_frozen_time_does_not_reach_the_nodes(broker, produce):
    with patch("time.time_ns", return_value=0), patch("time.time", return_value=0):
        produce("t", b"a")
    assert "writes to t" in broker.story()


@pytest.mark.long
def test_a_mocked_sleep_does_not_reach_the_nodes(rk_cluster):
    with patch("asyncio.sleep", side_effect=AssertionError) as sleep:
        assert rk_cluster(nodes=3, topics="orders").records("orders") == []
    sleep.assert_not_called()


def test_no_module_of_a_node_uses_the_name_that_tests_mock():
    """Users patch `asyncio.sleep` to test retries. Code that runs in their process imports it from `asyncio.tasks`."""
    own_processes = (
        "cli",
        "console",
        "operations/kafka_scripts",
        "operations/container",
        "operations/pod",
        "operations/terminal/session.py",
    )
    modules = [
        each
        for each in ROOT.glob("raftkafka/**/*.py")
        if not any(each.is_relative_to(ROOT / "raftkafka" / path) for path in own_processes)
    ]
    assert [each for each in modules if re.search(r"asyncio\.sleep\(", each.read_text(encoding="utf-8"))] == []


def test_recovery_turns_the_clock_back(broker, produce):
    broker.advance(8 * 86400)
    broker._recover()
    produce("t", b"a")
    broker.advance(1)
    assert len(broker.records("t")) == 1


@pytest.mark.release
def test_nodes_restart_one_by_one_after_all_were_killed(rk_cluster):
    cluster = rk_cluster(nodes=3, topics=["t"])
    for step in (cluster.kill, cluster.restart):
        for node_id in cluster.node_ids:
            step(node_id)
    assert cluster.leader("t") in cluster.node_ids
