"""Uploads wait until a renewal of the claim has reached the store, and renewals keep their distance. Time is virtual."""

import asyncio
from itertools import pairwise
from random import Random
from types import SimpleNamespace

import pytest

from raftkafka.model.tiers import NO_CLAIM
from raftkafka.operations.offline.restoring import _forget_token
from raftkafka.ports.object_store import StoreError
from raftkafka.services.object_store.ownership import Owner
from tests.support.stores.memory_store import MemoryStore


class Cluster:
    """The metadata that a controller and another node share."""

    def __init__(self, write_gap_s=0.0):
        self.store, self.image = MemoryStore(), SimpleNamespace(controller_epoch=1, claim=NO_CLAIM)
        self.controller = Owner(self.store, self, self.submit, Random(1), write_gap_s=write_gap_s)
        self.other = Owner(self.store, self, self.submit, Random(2))

    async def submit(self, decide):
        self.image.claim = decide(self.image).commands[0].claim

    async def wait_for(self, holds, timeout_s):
        return holds(self.image)


async def test_no_node_uploads_while_the_store_refuses_to_replace_the_token():
    cluster = Cluster()
    cluster.store.fails = lambda method, name: method == "swap" and name in cluster.store.objects
    with pytest.raises(StoreError):
        await cluster.controller.renew()
    with pytest.raises(StoreError, match="no answer in time"):
        await cluster.controller.check_store()
    with pytest.raises(StoreError, match=r"has not replaced memory://\w+/owner"):
        await cluster.other.check_store()

    cluster.store.fails = lambda method, name: False
    await cluster.controller.renew()
    await asyncio.sleep(2)
    await cluster.controller.check_store()
    await cluster.other.check_store()


async def test_the_token_is_written_at_most_once_in_the_gap():
    cluster, times = Cluster(write_gap_s=1.0), []
    cluster.store.fails = lambda method, name: method == "swap" and times.append(asyncio.get_running_loop().time())
    await cluster.controller.renew()
    await cluster.controller.renew()
    assert [later - earlier for earlier, later in pairwise(times)] == pytest.approx([1, 1], abs=0.01)


@pytest.mark.parametrize("is_emptied", [False, True])
async def test_a_restored_cluster_never_becomes_the_owner_by_itself(is_emptied):
    cluster = Cluster()
    await cluster.controller.renew()
    _forget_token(cluster.image, "5a" * 16)
    if is_emptied:
        cluster.store.objects.clear()
    before = dict(cluster.store.objects)
    with pytest.raises(StoreError, match="takeover"):
        await cluster.other.renew()
    assert cluster.store.objects == before
