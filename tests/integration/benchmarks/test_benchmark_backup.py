"""The benchmark of backups runs from end to end, at a small size. Speed is not judged here."""

from __future__ import annotations

import shutil
import sys

import pytest

from benchmarks.backup.__main__ import PARTS
from benchmarks.tiers.scene import Plan
from tests.support.stores.object_stores import isolated

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.timeout(900),
    pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="needs Linux and a C compiler"),
]


@isolated
@pytest.mark.parametrize(("name", "count"), [("writes", 3), ("commits", 6), ("points", 2), ("restores", 6)])
def test_a_part_fills_its_table(tmp_path, name, count):
    rows = list(PARTS[name].rows(Plan(scale=0.05, turns=1, directory=tmp_path)))
    assert [len(each.cells) for each in rows] == [len(PARTS[name].COLUMNS)] * count
