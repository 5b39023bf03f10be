"""Every row of the comparison of the interfaces runs, at a small size. Speed is not judged here."""

from __future__ import annotations

import shutil
import sys

import pytest

from benchmarks.interfaces import clients, services
from benchmarks.interfaces.__main__ import SIZES, Result, measure
from benchmarks.interfaces.stage import Cost
from tests.support.stores.object_stores import isolated

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.timeout(900),
    pytest.mark.skipif(sys.platform != "linux" or not shutil.which("cc"), reason="needs Linux and a C compiler"),
]


@isolated
@pytest.mark.parametrize("row", [*clients.ROWS, *services.ROWS], ids=lambda row: row.name)
def test_a_row_measures_each_side(row):
    result = measure(row, SIZES["small"], runs=1)
    assert result.ours.work_s > 0
    assert (result.theirs is None) == (row.theirs is None or row.missing is not None)


def test_a_row_misses_its_target_by_its_own_ratio():
    result = Result(clients.ROWS[0], SIZES["small"], ours=Cost(0.13, 0.2), before=Cost(0.05), theirs=Cost(0.1))
    assert result.cells()[3:] == ["100", "50", "0.50", "130", "1.30", "200", "MISSED"]
