"""The image follows the Raft log, and waiters are notified."""

from __future__ import annotations

import asyncio
from itertools import count

import pytest

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import FIRST_SLICE_S, OF_PROCESS, Turns
from raftkafka.metadata.apply import apply_all
from raftkafka.metadata.command_codec import UnknownCommandError, encode
from raftkafka.metadata.commands import CreateTopic, DeleteTopic, FenceBroker, InitializeCluster, SetFeatureLevel
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import FeatureRange
from raftkafka.model.ids import RaftIndex, TopicId


async def test_a_change_is_told_once_and_a_refusal_not_at_all(world):
    told = []
    world.store.subscribe(lambda image, changes: told.append((image, changes)))
    world.start_brokers(1)
    told.clear()
    key = world.create("orders", 1)
    ((image, changes),) = told
    assert image is world.store.image
    assert changes.partitions == {key}
    refused = world.store.apply(RaftIndex(99), encode([DeleteTopic(topic_id=TopicId(b"x" * 16))]))
    assert (refused, len(told), world.store.applied_index) == (ErrorCode.UNKNOWN_TOPIC_ID, 1, 99)


async def test_a_snapshot_restored_elsewhere_is_the_same_image_and_tells_what_differs(world):
    world.start_brokers(1)
    key = world.create("orders", 1)
    other = MetadataStore()
    told = []
    other.subscribe(lambda image, changes: told.append(changes))
    other.restore(RaftIndex(42), b"".join(world.store.snapshot()))
    assert (other.image, other.applied_index) == (world.store.image, 42)
    assert told[0].partitions == {key}


async def test_who_waits_is_woken_by_the_change_and_leaves_no_trace(world):
    store = world.store
    assert await store.wait_for(lambda image: True, timeout_s=1)
    waiting = asyncio.ensure_future(store.wait_for(lambda image: bool(image.brokers), timeout_s=10))
    gone = asyncio.ensure_future(store.wait_for(lambda image: False, timeout_s=10))
    await asyncio.sleep(1)
    world.start_brokers(1)
    assert await waiting
    gone.cancel()
    await asyncio.wait([gone])
    assert not await store.wait_for(lambda image: False, timeout_s=1)
    assert not store._waiters


async def test_a_level_above_those_that_this_node_knows_stops_it_with_one_line(world):
    old = MetadataStore(features=FeatureRange(lowest=1, highest=1))
    old.apply(RaftIndex(2), encode([InitializeCluster(cluster_id="c", feature_level=1)]))
    with pytest.raises(UnknownCommandError, match="has feature level 2, this node knows 1 to 1: upgrade this node"):
        old.apply(RaftIndex(3), encode([SetFeatureLevel(level=2, replaces=1)]))
    newer = MetadataStore(features=FeatureRange(lowest=1, highest=2))
    newer.apply(RaftIndex(2), encode([InitializeCluster(cluster_id="c", feature_level=2)]))
    with pytest.raises(UnknownCommandError, match="feature level 2"):
        old.restore(RaftIndex(9), b"".join(newer.snapshot()))
    assert old.image.feature_level == 1


async def turns_until_ready(prepare):
    """With a clock that counts marks, so that a turn has room for a few dozen."""
    OF_PROCESS.set(Turns(now=count(step=FIRST_SLICE_S / 3).__next__))
    ready, turns = asyncio.Event(), 0
    assert not prepare(ready.set)
    while not ready.is_set():
        turns += 1
        await asyncio.sleep(0)
    assert prepare(ready.set)
    return turns


def with_large_topic(world):
    world.start_brokers(1, 2)
    world.commit(CreateTopic(name="large", topic_id=TopicId(b"l" * 16), partitions=((1, 2),) * 1_000, configs={}))
    return world.store


async def test_a_large_entry_is_prepared_in_slices_and_then_shows_at_once(world, monkeypatch):
    store = with_large_topic(world)
    before, fence = store.image, [FenceBroker(node_id=1, epoch=store.image.brokers[1].epoch)]
    assert await turns_until_ready(lambda ready: store.prepare(RaftIndex(99), encode(fence), ready)) > 10
    assert store.image is before
    monkeypatch.setattr("raftkafka.broker.metadata_store.apply_all", None)
    store.apply(RaftIndex(99), encode(fence))
    assert store.image == apply_all(before, RaftIndex(99), fence).image
    assert {each.leader for _, each in store.image.partitions()} == {2}


async def test_a_result_that_was_prepared_for_another_image_is_not_used(world):
    store = with_large_topic(world)
    entry = encode([FenceBroker(node_id=1, epoch=store.image.brokers[1].epoch)])
    await turns_until_ready(lambda ready: store.prepare(RaftIndex(99), entry, ready))
    store.restore(RaftIndex(98), b"".join(MetadataStore().snapshot()))
    assert store.apply(RaftIndex(99), entry) is ErrorCode.BROKER_ID_NOT_REGISTERED
    assert not store.image.topics


async def test_a_large_snapshot_is_decoded_in_slices(world):
    state, other = b"".join(with_large_topic(world).snapshot()), MetadataStore()
    assert await turns_until_ready(lambda ready: other.prepare_restore(state, ready)) > 10
    assert not other.image.topics
    other.restore(RaftIndex(99), state)
    assert other.image == world.store.image


async def test_waiting_for_many_rows_does_not_check_them_all_after_each_change(world):
    world.start_brokers(1)
    names, checked = [f"t{number}" for number in range(30)], []
    waiting = asyncio.ensure_future(
        world.store.wait_for_each(
            names, lambda image, name: checked.append(name) or name in image.topic_ids, timeout_s=99
        )
    )
    for name in names:
        await asyncio.sleep(1)
        assert not waiting.done()
        world.create(name, 1)
    await asyncio.wait_for(waiting, 1)
    assert len(checked) <= 3 * len(names)


async def test_a_condition_that_raises_fails_only_its_waiter(world):
    world.start_brokers(1)
    conditions = (lambda image: image.topics and 1 / 0, lambda image: image.topics)
    bad, good = [asyncio.ensure_future(world.store.wait_for(each, timeout_s=5)) for each in conditions]
    await asyncio.sleep(0)
    world.create("orders", 1)
    assert await good
    with pytest.raises(ZeroDivisionError):
        await bad
