"""A restored cluster, and the uploads that it finds in its object store."""

from __future__ import annotations

import pytest

from raftkafka.metadata.commands import AdoptHead
from raftkafka.model.tiers import TIERED_CONFIG, Claim
from raftkafka.services.object_store.takeover import take_over
from tests.unit.services.tiering.uploaded import PREFIX, uploaded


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

    def refuse(self, token, why_not):
        pass

    def new_token(self):
        return "new"

    async def write_lost_token(self, claim):
        self.token = claim.token

    @property
    def is_owner(self):
        return self.token in (self.claim.token, self.claim.previous or None)

    async def adopt(self, mode="adopt", token=None):
        await take_over(self.tier.objects, self, self, f"{mode}:{token or self.token or 'none'}", self.local_starts)


def lose(tier, generation, suffix):
    (name,) = [each for each in tier.store.objects if f"/{generation:010d}-" in each and each.endswith(suffix)]
    del tier.store.objects[name]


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
