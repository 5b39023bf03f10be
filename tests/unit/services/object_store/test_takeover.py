"""A restored cluster adopts the newest objects, and loses no record of its own disks to objects that are gone."""

import re
from dataclasses import replace

import pytest

from raftkafka.ports.object_store import StoreError
from raftkafka.services.object_store.takeover import TakeoverRefusedError
from tests.unit.services.object_store.restored import Restored, history, lose
from tests.unit.services.tiering.uploaded import uploaded

__all__ = ["history"]  # fixtures


@pytest.mark.parametrize("token", ["theirs", ""])
async def test_the_newest_head_is_adopted_with_the_known_start(history, token):
    tier, heads = history
    cluster = Restored(tier, replace(heads[0], start=1), token)
    await cluster.adopt()
    assert (cluster.head, cluster.is_owner) == (replace(heads[2], start=1), True)


@pytest.mark.parametrize("mode", ["adopt", "keep"])
@pytest.mark.parametrize("suffix", [".0", ".index"])
@pytest.mark.parametrize("page_segments", [2, 128])
async def test_a_copy_that_has_the_manifest_must_have_its_records_too(mode, suffix, page_segments, monkeypatch):
    monkeypatch.setattr("raftkafka.services.tiering.segment_upload.PAGE_SEGMENTS", page_segments)
    async with uploaded() as tier:
        for time_ms in range(3):
            tier.append(time_ms, time_ms)
            tier.roll()
            await tier.upload()
        lose(tier, 2, suffix)
        with pytest.raises(TakeoverRefusedError, match="between offsets 2 and 2"):
            await Restored(tier, tier.head, "theirs", local_start=3).adopt(mode)
        for cluster in (
            Restored(tier, tier.head, "theirs", local_start=2),
            Restored(tier, replace(tier.head, start=4), "theirs", local_start=6),
        ):
            await cluster.adopt(mode)
            assert cluster.is_owner


async def test_no_disk_excuses_a_gap_in_a_newer_head(history):
    tier, heads = history
    lose(tier, 1, ".0")
    cluster = Restored(tier, heads[0], "theirs", local_start=0)
    with pytest.raises(TakeoverRefusedError, match=r"\(to be adopted\) between offsets 0 and 1"):
        await cluster.adopt()
    assert (cluster.head, cluster.is_owner) == (heads[0], False)


@pytest.mark.parametrize("token", ["abcd", ""])
async def test_a_waiver_accepts_only_the_gaps_that_were_named(history, token):
    async def waiver_after(given):
        with pytest.raises(TakeoverRefusedError) as refusal:
            await cluster.adopt(token=given)
        return re.search("waiver ([0-9a-f]+)$", str(refusal.value))[1]

    tier, heads = history
    cluster = Restored(tier, heads[0], token)
    lose(tier, 2, ".0")
    first = await waiver_after(None)
    lose(tier, 3, ".0")
    await cluster.adopt(token=await waiver_after(first))
    assert (cluster.head, cluster.is_owner) == (heads[2], True)


@pytest.mark.parametrize("mode", ["adopt", "keep"])
@pytest.mark.parametrize("lacks", ["0000000003-", "/topics/"], ids=["older", "empty"])
@pytest.mark.parametrize(("local_start", "said"), [(1, "on disk from offset 1"), (None, "no leader answers")])
async def test_a_takeover_that_would_drop_history_is_refused(history, mode, lacks, local_start, said):
    tier, heads = history
    tier.store.objects = {name: content for name, content in tier.store.objects.items() if lacks not in name}
    cluster = Restored(tier, heads[2], "theirs", local_start)
    with pytest.raises(TakeoverRefusedError, match=rf"orders-\d+ \({said}\)"):
        await cluster.adopt(mode)
    assert (cluster.head, cluster.claim.token) == (heads[2], "old")


async def test_keep_changes_no_head_whose_manifest_is_there(history):
    tier, heads = history
    cluster = Restored(tier, heads[0], "theirs", local_start=None)
    await cluster.adopt("keep")
    assert (cluster.head, cluster.claim.token) == (heads[0], "new")


@pytest.mark.parametrize("mode", ["adopt", "keep"])
async def test_no_head_is_emptied_because_only_the_leader_is_known_to_have_the_records(history, mode):
    tier, heads = history
    tier.store.objects.clear()
    cluster = Restored(tier, heads[2], "theirs", local_start=0)
    await cluster.adopt(mode)
    assert (cluster.head, cluster.claim.token) == (heads[2], "new")


async def test_nothing_is_adopted_from_a_store_that_the_cluster_has_never_used(history):
    tier, heads = history
    tier.store.objects.clear()
    cluster = Restored(tier, heads[2], "")
    with pytest.raises(StoreError, match=r"check object\.store\.url"):
        await cluster.adopt()
    assert (cluster.head, cluster.claim.token) == (heads[2], "old")
