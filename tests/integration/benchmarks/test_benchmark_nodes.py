"""A benchmark's nodes exit with it, however it ends."""

from __future__ import annotations

import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.paths import ROOT
from tests.support.waiting import wait_until

PROGRAM = """
import time
from benchmarks.nodes import cluster
with cluster(1) as [node]:
    print(node.pid, flush=True)
    time.sleep(600)
"""


def running(process: Path) -> bytes:
    try:
        return (process / "cmdline").read_bytes()
    except FileNotFoundError, ProcessLookupError:
        return b""


@pytest.mark.nightly
def test_nothing_is_left_of_a_benchmark_that_was_killed() -> None:
    benchmark = subprocess.Popen([sys.executable, "-c", PROGRAM], cwd=ROOT, stdout=subprocess.PIPE, text=True)
    assert benchmark.stdout is not None
    node = Path("/proc", benchmark.stdout.readline().strip())
    wait_until(lambda: b"broker" in running(node), lambda: f"the node is {running(node)!r}")
    command = running(node)
    # By now the node has requested the parent-death signal; a child whose parent is already gone also exits.
    benchmark.send_signal(signal.SIGKILL)
    benchmark.wait()
    benchmark.stdout.close()
    wait_until(lambda: running(node) != command, "the node ends")
