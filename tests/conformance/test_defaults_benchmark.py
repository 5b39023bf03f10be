"""The comparison of default settings runs from end to end with Apache Kafka, in short turns. Nothing is timed here."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path

import pytest

from benchmarks.defaults.turns import VARIANTS, compared
from benchmarks.scenarios.plan import Plan
from benchmarks.table import comparisons
from tests.support.apache_kafka import MISSING

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif(bool(MISSING), reason=MISSING or ""),
    pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="needs Linux and a C compiler"),
    pytest.mark.timeout(600),
]


@pytest.mark.parametrize("variant", VARIANTS)
def test_each_workload_has_its_row(variant, tmp_path):
    if VARIANTS[variant].tls and not Path("/usr/include/openssl/ssl.h").exists():
        pytest.skip("needs OpenSSL's headers: apt install libssl-dev")
    plan = Plan(runs=1, scale=1, directory=tmp_path, seconds=0.2, warm_up_s=0, shapes=("single", "service"))
    figures = list(compared(plan, variant, nodes=1))
    assert [each.name.partition(": ")[2] for each in figures] == ["single", "service p50", "service p99"]
    assert all(each.median > 0 and each.name in comparisons(figures) for each in figures)
