"""The benchmark of tiered storage runs from end to end, at a small size. Speed is not judged here."""

from __future__ import annotations

import shutil
import sys

import pytest

from benchmarks.tiers import backlog
from benchmarks.tiers.__main__ import PARTS
from benchmarks.tiers.scene import Plan
from tests.support.stores.object_stores import isolated

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.timeout(900),
    pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="needs Linux and a C compiler"),
]


@isolated
@pytest.mark.parametrize(
    ("part", "count"), [("outage", 9), ("backlog", 6), ("crowds", 6), ("history", 6), ("writes", 3)]
)
def test_a_part_fills_its_table(tmp_path, monkeypatch, part, count):
    monkeypatch.setattr(backlog, "SHAPES", [(2, 1 << 20)])
    rows = list(PARTS[part].rows(Plan(scale=0.01, turns=1, directory=tmp_path)))
    assert [len(each.cells) for each in rows] == [len(PARTS[part].COLUMNS)] * count
    assert part != "crowds" or all(each.is_met for each in rows)


def test_a_backlog_is_read_from_a_directory(tmp_path):
    rows = list(backlog.directory_rows(Plan(scale=0.01, turns=1, directory=tmp_path), None))
    assert [each.cells[1:3] for each in rows] == [(count, name) for count in (1, 16) for name in ("thin", "librdkafka")]
