"""Only `make nightly` fuzzes. These tests notice earlier that a target no longer fits the code."""

import subprocess
import sys
from importlib import import_module

import pytest

from raftkafka import compiled
from tests.fuzz.compiled.__main__ import TARGETS
from tests.fuzz.compiled.building import HERE, ROOT

PARSE_NOTHING = {"io._sender", "io._syncs", "io._workers", "values._fast"}
CHECK_SEEDS = "from tests.fuzz.compiled.targets.{} import check, seeds; assert [check(each) for each in seeds()]"


def test_every_module_that_reads_foreign_bytes_has_a_target():
    fuzzed = {name for each in TARGETS for name in import_module(f"tests.fuzz.compiled.targets.{each}").MODULES}
    assert fuzzed >= {f"raftkafka.compiled.{name}" for name in {*compiled.modules()} - PARSE_NOTHING}


@pytest.mark.parametrize("target", TARGETS)
def test_a_target_passes_its_seeds(target):
    # In a process of its own, because a target may set context variables.
    assert subprocess.call([sys.executable, "-c", CHECK_SEEDS.format(target)], cwd=ROOT) == 0
    if (source := HERE / "targets" / f"{target}.c").exists():
        assert subprocess.call(["cc", "-std=gnu23", "-fsyntax-only", "-Werror", f"-I{ROOT / 'raftkafka'}", source]) == 0
