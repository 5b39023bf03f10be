"""The benchmarks of a slow disk and of a restart run from end to end, at a small size. Speed is not judged here."""

from __future__ import annotations

import shutil
import subprocess
import sys

import pytest

from benchmarks import restart
from benchmarks.slow_disk.__main__ import measure, with_slow_syncs
from raftkafka.operations.local.processes import RK

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="needs Linux and a C compiler"),
]

SYNCS_TWICE = """
import os, sys, time
with open(sys.argv[1], "w") as file:
    began_s = time.monotonic()
    os.fsync(file)
    os.fdatasync(file)
    print(time.monotonic() - began_s)
"""


def test_both_kinds_of_sync_are_delayed_and_listed(tmp_path):
    syncs, file = tmp_path / "syncs", tmp_path.resolve() / "file"
    took_s = float(subprocess.check_output([*with_slow_syncs(50, syncs), sys.executable, "-c", SYNCS_TWICE, file]))
    assert took_s >= 0.1
    assert syncs.read_text().splitlines() == [str(file)] * 2


def test_the_service_waits_for_the_delayed_syncs(tmp_path):
    syncs = tmp_path / "syncs"
    found = measure([*with_slow_syncs(20, syncs), *RK], syncs, partitions=3, seconds=0.2)
    assert found.journal_syncs_per_s + found.other_syncs_per_s > 0
    assert 20 <= found.delays.p50_ms <= found.delays.p99_ms <= found.delays.max_ms


def test_a_killed_node_serves_its_records_again(tmp_path):
    assert restart.measure(RK, partitions=7, megabytes=0.1, parent=tmp_path).records > 400
