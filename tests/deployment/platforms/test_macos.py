"""raftkafka runs without the functions that macOS lacks; `macos/sitecustomize.py` removes them from child processes."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
import urllib.request
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from tests.support.command_lines.up import PORT, Up
from tests.support.paths import ROOT
from tests.support.rk import rk
from tests.support.waiting import PATIENCE_S, wait_until


@pytest.fixture(autouse=True)
def like_macos(monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).with_name("macos")), prepend=os.pathsep)
    monkeypatch.delenv("RK_COMMAND_CONFIG", raising=False)


def python(*arguments: object) -> str:
    done = subprocess.run([sys.executable, *map(str, arguments)], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def has_exited(process: psutil.Process) -> bool:
    """An orphan stays a zombie if process 1 does not reap it."""
    with suppress(psutil.NoSuchProcess):
        return process.status() == psutil.STATUS_ZOMBIE
    return True


def test_the_limit_on_descriptors_is_raised_as_far_as_macos_allows():
    program = "from raftkafka.node.descriptors import raise_limit; print(raise_limit())"
    assert 1_024 <= int(python("-c", program)) <= 10_240


@pytest.mark.parametrize(
    "scenario",
    [
        "import_every_module",
        *[pytest.param(each, marks=pytest.mark.release) for each in ("fail_over", "many_partitions")],
    ],
)
def test_in_one_process(scenario):
    python("-m", "tests.deployment.platforms.scenarios", scenario)


@pytest.mark.release
def test_a_large_file_is_read_and_removed(tmp_path):
    python("-m", "tests.deployment.platforms.scenarios", "large_file", tmp_path)


def test_rk_up_with_tls_keeps_records_when_a_node_is_killed(tmp_path, monkeypatch):
    servers = f"127.0.0.1:{PORT}"
    with Up(tmp_path, "--nodes", "3", "--secure") as up:
        up.hears("export RK_COMMAND_CONFIG=")
        monkeypatch.setenv("RK_COMMAND_CONFIG", re.search(r"export RK_COMMAND_CONFIG=(.+)", up.out.read_text())[1])
        rk("produce", "orders", stdin="one\n", servers=servers)
        os.kill(up.nodes()[1], signal.SIGKILL)
        up.hears("node 1 is ready again")
        assert rk("consume", "orders", "--from-beginning", "--until-end", servers=servers).stdout == "one\n"
    logs = [each.read_text() for each in (tmp_path / "data").glob("node-*.log")]
    assert len(logs) == 3
    assert not [each for each in logs if "Traceback" in each]


@pytest.mark.release
def test_a_node_serves_metrics_and_exits_when_rk_up_is_killed(tmp_path):
    up = Up(tmp_path)
    try:
        node = psutil.Process(up.nodes()[1])
        with urllib.request.urlopen(f"http://127.0.0.1:{PORT + 50}/metrics", timeout=PATIENCE_S) as response:
            metrics = response.read()
    finally:
        up.process.kill()
        up.process.wait()
    try:
        wait_until(lambda: has_exited(node), "the node exits")
    finally:
        with suppress(psutil.NoSuchProcess):
            node.kill()
    assert b"raftkafka_" in metrics
    assert b"process_resident_memory_bytes" not in metrics  # read from /proc
