"""Real nodes run with the sanitized modules, and a finding in any process fails the run."""

import subprocess
import sys

import pytest

from tests.fuzz.sanitized.building import MODULES
from tests.support.paths import ROOT

pytestmark = [pytest.mark.long, pytest.mark.timeout(1_800)]  # the first test builds the modules

NODE = """
import importlib, subprocess, sys
from raftkafka.model.compiled.sources import SOURCES
from raftkafka.testing import BlockingCluster
list(map(importlib.import_module, SOURCES))
lines = b"".join([b"%d\\n" % number * 10 for number in range(5_000)])
with BlockingCluster(processes=True, topics={"orders": 1}) as cluster:
    rk, where = [sys.prefix + "/bin/rk"], ["orders", "--bootstrap-server", cluster.bootstrap]
    subprocess.run([*rk, "produce", *where], input=lines, check=True)
    assert subprocess.check_output([*rk, "consume", *where, "--from-beginning", "--until-end"]) == lines
"""
READ_OF_FREED_MEMORY = """
import ctypes
from raftkafka.record.outline import Outline
freed = (ctypes.c_char * 100).from_address(id(bytes(1_000)))
Outline(memoryview(freed).cast("B")).advance()
"""


def sanitized(*command):
    return subprocess.run(
        [sys.executable, "-m", "tests.fuzz.sanitized", *command], cwd=ROOT, capture_output=True, text=True
    )


def test_a_node_serves_records_with_all_modules_sanitized():
    done = sanitized(sys.executable, "-c", NODE)
    assert done.returncode == 0, done.stdout + done.stderr
    assert f"with {len(MODULES)} sanitized modules" in done.stdout


def test_a_finding_fails_the_run_even_if_the_command_ignores_it():
    done = sanitized("sh", "-c", '"$0" -c "$1"; true', sys.executable, READ_OF_FREED_MEMORY)
    assert done.returncode == 1
    assert "heap-use-after-free" in done.stdout


def test_a_run_that_loads_no_module_fails():
    done = sanitized("true")
    assert (done.returncode, done.stdout) == (1, "0 findings in 0 processes with 0 sanitized modules\n")
