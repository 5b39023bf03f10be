"""A share-partition follows its topic's configs, and knows what an earlier leader may have delivered."""

from __future__ import annotations

from math import inf
from types import SimpleNamespace

import pytest

from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.model.queues import KEYS_CONFIG, RATE_CONFIG
from raftkafka.model.rates import Rate
from tests.unit.broker.replication.lone_replica import LoneReplica
from tests.unit.coordinators.shares.queues import SharedQueue, started


async def test_the_configs_apply_before_the_next_delivery():
    queue = await started()
    assert (queue.share.ready().keys, queue.deliveries.allowance) == (None, None)
    queue.topic = SimpleNamespace(configs={KEYS_CONFIG: "true", RATE_CONFIG: "10/s"}, partitions=[0, 1])
    assert queue.share.ready().keys is not None
    assert queue.deliveries.allowance.rate == Rate(1, 0.2)
    queue.topic = SimpleNamespace(configs={}, partitions=[0, 1])
    assert (queue.share.ready().keys, queue.deliveries.allowance) == (None, None)


@pytest.mark.parametrize(("next_offset", "is_reset", "held_below"), [(1, False, 1), (1, True, 0), (5, False, inf)])
async def test_a_loaded_state_tells_which_records_may_be_held(next_offset, is_reset, held_below):
    replica = await LoneReplica.open()
    replica.become()
    replica.produce(b"job")
    queue = SharedQueue(replica)
    state = snapshot.encode(next_offset, leader_epoch=-1 if is_reset else replica.leader_epoch)
    queue.coordinator.states.reset(*queue.key, state)
    await queue.share.stored.synced()
    assert queue.deliveries.held_below == held_below
