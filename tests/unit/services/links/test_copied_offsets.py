"""A link stores the offsets of its selected groups only in verified copies, and never beyond their ends (L5)."""

from __future__ import annotations

import pytest

from raftkafka.model.api.links import MirrorState
from raftkafka.ports.source import SourceGroup
from tests.unit.services.links.standby import PARTITIONS, Standby, ours


@pytest.fixture
async def here():
    here = Standby()
    here.source.group_offsets["billing"] = dict.fromkeys([*PARTITIONS, ("orders", 2), ("foreign", 0)], (7, ""))
    return here


async def copied(here):
    await here.controller.follow_groups()
    return {f"{topic}-{index}": offset for (_, topic, index), offset in here.stored.items()}


@pytest.mark.parametrize(
    ("change", "offsets"),
    [
        (ours(high_watermark=6), {"orders-0": 7, "orders-1": 6, "bills-0": 7}),
        (ours(is_verified=False), {"orders-0": 7, "bills-0": 7}),
        (ours(leader_epoch=9), {"orders-0": 7, "bills-0": 7}),
        (lambda here: here.silent.add(3), {"orders-0": 7, "orders-1": 7}),
        (lambda here: here.mark(state=MirrorState.STOPPED), {"bills-0": 7}),
        (lambda here: here.mark(state=MirrorState.PROMOTING), {"bills-0": 7}),
        (lambda here: here.mark(state=MirrorState.PROMOTED), {"bills-0": 7}),
        (lambda here: here.alter_link(excluded_groups=("bill.*",)), {}),
        (lambda here: here.alter_link(groups=("bill",)), {}),
    ],
    ids=["behind", "unverified", "other leader", "silent", "stopped", "sealed", "promoted", "excluded", "not selected"],
)
async def test_offsets_follow_only_where_the_copy_vouches_for_them(here, change, offsets):
    change(here)
    assert await copied(here) == offsets


async def test_an_offset_is_compared_with_an_end_that_is_newer_than_it(here):
    ours(high_watermark=2)(here)
    here.meanwhile["committed"] = ours(high_watermark=9)
    assert (await copied(here))["orders-1"] == 7


async def test_the_coordinator_learns_the_kind_the_metadata_and_the_version_of_the_mark(here):
    here.mark("bills")
    here.source.listed["jobs"] = SourceGroup(2, kind="share")
    here.source.group_offsets = {"billing": {("orders", 0): (7, "note")}, "jobs": {("bills", 0): (3, "")}}
    await copied(here)
    told = [
        (group.group_id, group.is_share_group, topic.mirror_epoch, topic.partitions[0].metadata)
        for group in here.sent_groups
        for topic in group.topics
    ]
    assert sorted(told) == [("billing", False, 0, "note"), ("jobs", True, 1, "")]
