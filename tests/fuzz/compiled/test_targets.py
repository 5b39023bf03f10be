"""The targets cover every parser, and the fuzzer notices each kind of finding."""

import os
import subprocess
import sys

import pytest

from raftkafka.model.compiled.status import MODULES
from tests.fuzz.compiled.__main__ import TARGETS
from tests.fuzz.compiled.sides import target_of
from tests.support.paths import ROOT

PARSE_NOTHING = {
    "adapters.disk.device_sync",
    "adapters.metrics.histogram",
    "broker.fetch.answer",
    "broker.fetch.delayed",
    "broker.fetch.fetching",
    "broker.fetch.memory",
    "broker.fetch.request",
    "broker.fetch.row_checks",
    "broker.fetch.watch",
    "broker.partitions.targets",
    "broker.produce.commits",
    "broker.responses.timeouts",
    "cli.commands.consume.formats",
    "client.producer.appending",
    "client.producer.futures",
    "coordinators.groups.committing",
    "handlers.apis.offset_lookup",
    "listeners.clients.driver.driver",
    "listeners.clients.driver.fetch",
    "listeners.clients.driver.produce",
    "listeners.clients.driver.round",
    "listeners.clients.driver.server",
    "listeners.clients.outlet",
    "listeners.clients.responses",
    "listeners.receive_buffers",
    "model.table",
    "storage.replica.append_rules",
    "storage.replica.append_state",
    "storage.replica.waiters",
    "storage.journal.entries",
    "storage.read.planned_read",
    "storage.segment.write_cache",
}
"""The compiled modules that parse no bytes from a client or a disk. The driver reads only a frame's size and key, which
the streams of the simulator cut at every byte.
"""
FAULTY = """
import ctypes
from raftkafka.model.compiled.loader import obstacle
def seeds():
    return [b"seed"]
def run(content):
    yield {}
"""
WITH_MORE_TARGETS = """
import sys
from tests.fuzz.compiled import __main__ as fuzzer
fuzzer.TARGETS.append("faulty")
fuzzer._FINDINGS = fuzzer.Path(sys.argv.pop())
sys.exit(fuzzer.main())
"""


def test_every_module_that_reads_foreign_bytes_has_a_target():
    assert {name for each in TARGETS for name in target_of(each).MODULES} == set(MODULES) - PARSE_NOTHING


@pytest.mark.timeout(1_800)  # the first test builds the modules
@pytest.mark.parametrize(
    ("result", "said"),
    [
        ("content", "no findings"),
        ("content == b'seed' or obstacle()", "compiled:   None"),
        ("content[100_000]", "IndexError"),
        ("obstacle() or ctypes.string_at(id(bytes(1_000)), 100)", "heap-use-after-free"),
    ],
)
def test_a_difference_an_exception_and_a_report_are_findings(tmp_path, result, said):
    # The tests' folders are namespace packages, so this one joins the real targets.
    (targets := tmp_path / "tests/fuzz/compiled/targets").mkdir(parents=True)
    (targets / "faulty.py").write_text(FAULTY.format(result))
    command = [sys.executable, "-c", WITH_MORE_TARGETS, "--targets", "faulty", "--inputs", "20", tmp_path]
    environment = os.environ | {"PYTHONPATH": str(tmp_path), "RAFTKAFKA_COMPILED": "0"}
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True)
    assert said in done.stdout + done.stderr
    assert done.returncode == len(list(tmp_path.glob("faulty-*"))) == (said != "no findings")
