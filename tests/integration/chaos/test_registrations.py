"""Short races for schema ids; `python -m tests.integration.chaos.registrations` runs a long one."""

from __future__ import annotations

import pytest

from tests.integration.chaos.registrations import Race
from tests.integration.chaos.run import chaos_cluster, why_not
from tests.support.nodes.fixtures import assert_no_traceback

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(900)]


async def test_no_id_is_lost_or_given_twice(tmp_path):
    if (reason := why_not("network", tmp_path)) is not None:
        pytest.skip(reason)
    with chaos_cluster("network", tmp_path / "cluster") as cluster:
        race = Race(cluster, seed=7)
        await race.run(3_000, calm_s=2)
        assert_no_traceback([cluster])
    assert race.violations == []
    assert min(race.counts["faults"], race.counts["reads"]) > 0
