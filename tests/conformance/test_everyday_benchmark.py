"""The comparison of everyday requests runs from end to end with Apache Kafka, in short turns. Nothing is timed here."""

from __future__ import annotations

import sys

import pytest

from benchmarks.everyday.clients import CLIENTS
from benchmarks.everyday.turns import compared
from benchmarks.scenarios.plan import Plan
from tests.support.apache_kafka import MISSING

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif(bool(MISSING), reason=MISSING or ""),
    pytest.mark.skipif(sys.platform != "linux", reason="needs Linux"),
    pytest.mark.timeout(600),
]


@pytest.mark.parametrize("client", CLIENTS)
def test_each_kind_of_workload_has_its_rows(client, tmp_path):
    plan = Plan(runs=1, scale=1, directory=tmp_path, seconds=1, warm_up_s=0, shapes=("99-partitions", "commits"))
    figures = list(compared(plan, client, nodes=1))
    names = [each.name for each in figures]
    assert names == ["99-partitions p50", "99-partitions p99", "commits rate", "commits processor time"]
    assert [each.lower_is_better for each in figures] == [True, True, False, True]
    assert all(each.median > 0 for each in figures)
