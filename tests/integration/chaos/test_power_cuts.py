"""A few power cuts under a single node; `python -m tests.integration.chaos.power_cuts` runs many."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.integration.chaos.power_cuts import cut_power
from tests.support.faults.loop_disks import why_no_disks

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(600)]


async def test_records_are_missed_if_the_journal_is_deleted(tmp_path: Path) -> None:
    """The check can fail: the cuts take acknowledged bytes from the segments."""
    if (reason := why_no_disks(tmp_path)) is not None:
        pytest.skip(reason)
    totals = await cut_power(tmp_path / "cluster", "ext4", cuts=4, seed=7, deletes_journal=True)
    assert totals["records lost"] > 0
