"""The scenario `link` accepts only complete copies. The source is a node here, and rates are not judged."""

from __future__ import annotations

import shutil
import sys
from contextlib import ExitStack

import pytest

from benchmarks.link.copies import PARTITIONS, Backlog, IncompleteError, Link, Logs, Workload
from benchmarks.load.brokers import raftkafka
from benchmarks.load.control import Control
from benchmarks.load.workloads import Variant

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="needs Linux and a C compiler"),
]

WORKLOAD = Workload(records=3, record_bytes=100, codec="none", batches=100)


@pytest.fixture
def sides(tmp_path):
    """The source and the target, each with its control."""
    with ExitStack() as stack:
        nodes = [stack.enter_context(raftkafka(Variant(), tmp_path, {})) for _ in range(2)]
        yield [(each, stack.enter_context(Control(each.ports, None))) for each in nodes]


def test_a_backlog_waits_until_the_link_resumes_and_is_then_complete(sides):
    source, target = sides
    backlog, copied = Backlog(*source, "t", WORKLOAD), Logs(*target, "t")
    link = Link(target[0], source[0].ports[0])
    backlog.fill(1)
    backlog.copy(link, copied)
    assert min(copied.ends().values()) > 0
    backlog.fill(WORKLOAD.batches)
    with pytest.raises(IncompleteError, match="ends at"):
        copied.wait_for(backlog.logs.ends(), timeout_s=0.2)
    backlog.copy(link, copied)
    backlog.check_batches(copied)


def test_other_batches_and_more_records_are_no_copy(sides):
    source, other = Backlog(*sides[0], "t", WORKLOAD), Backlog(*sides[1], "t", WORKLOAD._replace(record_bytes=99))
    for each in (source, other):
        each.fill(WORKLOAD.batches)
    with pytest.raises(IncompleteError, match=r"has the batch \(0, \d+\) for \(0, \d+\)"):
        source.check_batches(other.logs)
    with pytest.raises(IncompleteError, match="ends at"):
        other.logs.wait_for(dict.fromkeys(range(PARTITIONS), 1))
