"""The scenario `link` runs from end to end with Apache Kafka and MirrorMaker 2, at a small size. Nothing is timed here."""

from __future__ import annotations

import shutil
import sys

import pytest

from benchmarks.link import mirror_maker
from benchmarks.scenarios import link
from benchmarks.scenarios.plan import Plan
from benchmarks.table import comparisons
from tests.support.apache_kafka import MISSING

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif(bool(MISSING or mirror_maker.MISSING), reason=MISSING or mirror_maker.MISSING or ""),
    pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="needs Linux and a C compiler"),
    pytest.mark.timeout(900),
]


async def test_each_workload_and_each_phase_has_its_figures(tmp_path):
    figures = await link.run(Plan(runs=1, scale=0.01, directory=tmp_path, warm_up_s=0))
    assert all(each.median > 0 for each in figures)
    assert [comparisons(figures).count(name) for name in link.WORKLOADS] == [2] * len(link.WORKLOADS)
    assert sum(each.name.endswith("promotion: longest turn") for each in figures) == 2
