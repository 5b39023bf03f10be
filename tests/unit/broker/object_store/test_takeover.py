"""A restored cluster adopts the newest objects, and loses no record of its own disks to objects that are gone."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.broker.object_store.takeover import TakeoverRefusedError, take_over
from raftkafka.metadata.commands import AdoptHead
from raftkafka.model.tiers import TIERED_CONFIG, Claim, Head
from raftkafka.ports.object_store import StoreError
from tests.unit.broker.tiering.uploaded import PREFIX, uploaded


class Restored:
    """The image and the owner of a cluster that knows `head`, and finds `token` in the store."""

    claim, next_producer_id, name = Claim(prefix=PREFIX, token="old"), 0, "orders"

    def __init__(self, tier, head, token, local_start=0):
        self.tier, self.head, self.token, self.local_start = tier, head, token, local_start
        self.topic_id, self.index = tier.topic_partition
        self.topics, self.partitions, self.configs = {self.topic_id: self}, [self], {TIERED_CONFIG: "true"}

    async def commit(self, command):
        self.head = command.head if isinstance(command, AdoptHead) else self.head

    async def read(self, _):
        return self.token, None

    async def set_claim(self, claim, *, replaces):
        self.claim = claim

    async def local_starts(self, topics):
        return {} if self.local_start is None else {(self.name, self.index): self.local_start}

    async def adopt(self, mode="adopt"):
        owner = SimpleNamespace(commit=self.commit, read=self.read, set_claim=self.set_claim, new_token=lambda: "new")
        await take_over(self.tier.objects, owner, self, f"{mode}:{self.token or 'none'}", self.local_starts)


@pytest.fixture
async def history():
    """A partition, and the heads after each of its three uploads."""
    async with uploaded() as tier:
        heads = []
        for time_ms in range(3):
            tier.append(time_ms, time_ms)
            tier.roll()
            await tier.upload()
            heads.append(tier.head)
        yield tier, heads


@pytest.mark.parametrize("token", ["theirs", ""])
async def test_the_newest_head_is_adopted_with_the_known_start(history, token):
    tier, heads = history
    cluster = Restored(tier, replace(heads[0], start=1), token)
    await cluster.adopt()
    assert (cluster.head, cluster.claim.token) == (replace(heads[2], start=1), "new")


async def test_the_local_records_of_a_topic_that_the_original_has_deleted_stay(history):
    tier, heads = history
    tier.store.objects.clear()
    cluster = Restored(tier, replace(heads[2], start=1), "theirs")
    await cluster.adopt()
    assert cluster.head == Head(generation=4, start=1, end=1)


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


async def test_keep_empties_no_head_because_only_the_leader_is_known_to_have_the_records(history):
    tier, heads = history
    tier.store.objects.clear()
    cluster = Restored(tier, heads[2], "theirs", local_start=0)
    await cluster.adopt("keep")
    assert (cluster.head, cluster.claim.token) == (heads[2], "new")


async def test_nothing_is_adopted_from_a_store_that_the_cluster_has_never_used(history):
    tier, heads = history
    tier.store.objects.clear()
    cluster = Restored(tier, heads[2], "")
    with pytest.raises(StoreError, match=r"check object\.store\.url"):
        await cluster.adopt()
    assert (cluster.head, cluster.claim.token) == (heads[2], "old")
