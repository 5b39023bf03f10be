"""A link between two clusters in this process: what follows, what is refused, and what a promotion leaves."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack
from dataclasses import replace

import pytest

from raftkafka.client import Consumer, NewPartitions, OffsetAndMetadata, TopicPartition
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.metadata.links import PRODUCER_ID_RANGE
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.api.links import LinkSettings, LinkState, MirrorState
from raftkafka.model.api.quotas import QuotaAlteration, QuotaEntityPart, QuotaOperation
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.links.controller.promotion import promotion
from raftkafka.testing import Cluster
from tests.integration.links.sites import SMALL, T0, Sites, sites
from tests.support.waiting import eventually

__all__ = ["sites"]


E = ErrorCode


async def until_equal(read, expected):
    async def is_equal():
        return await read() == expected

    await eventually(is_equal, f"{expected}")


async def refusal(call):
    with pytest.raises(ApiError) as caught:
        await call
    return caught.value


def config_change(name, value):
    return {ConfigResource(ResourceType.TOPIC, "t"): [AlterableConfig(name=name, value=value)]}


@pytest.mark.core
async def test_a_move_keeps_records_transactions_and_offsets(sites):
    producer = await sites.producer(sites.there, transactional_id="app")
    for value, ends in (("kept", producer.commit_transaction), ("aborted", producer.abort_transaction)):
        await producer.begin_transaction()
        await producer.send("t", value=value.encode(), partition=0)
        await ends()
    await sites.link()
    await sites.write(sites.there, "later")
    await sites.source.alter_consumer_group_offsets("g", {T0: 2})

    promoted = await sites.promote()

    assert ([each.end_offset for each in promoted.partitions], promoted.group_count) == ([5], 1)
    for uncommitted in (False, True):
        ours, theirs = [await each.records("t", uncommitted=uncommitted) for each in (sites.here, sites.there)]
        assert [(r.offset, r.value, r.timestamp_ms) for r in ours] == [
            (r.offset, r.value, r.timestamp_ms) for r in theirs
        ]
    assert await sites.here.committed("g") == {T0: 2}
    await sites.write(sites.here, "new")
    assert await sites.values() == ["kept", "later", "new"]
    assert max(sites.log().producers.packed) >= PRODUCER_ID_RANGE
    [link] = await sites.admin.describe_links()
    assert link.state is LinkState.PROMOTED
    assert (await sites.promote()).partitions == promoted.partitions


async def test_a_mirror_refuses_changes_and_takes_no_marker_from_here(sites):
    await sites.write(sites.there, "a")
    await sites.link()
    await sites.caught_up()
    producer = await sites.producer(sites.here, transactional_id="app")
    await producer.begin_transaction()
    with pytest.raises(ApiError):
        await producer.send("t", value=b"x", partition=0)
    await producer.abort_transaction()

    for call in (
        sites.write(sites.here, "x"),
        sites.admin.delete_records({T0: 1}),
        sites.admin.create_partitions([NewPartitions(name="t", count=2)]),
        sites.admin.alter_configs(config_change("retention.ms", "1")),
    ):
        error = await refusal(call)
        assert (error.code, "read-only" in error.message) == (E.POLICY_VIOLATION, True)
    await sites.write(sites.there, "b")
    await sites.caught_up()
    assert [(each.offset, each.value) for each in await sites.here.records("t")] == [(0, b"a"), (1, b"b")]


@pytest.mark.core
async def test_topics_partitions_configs_log_starts_and_quotas_follow(sites):
    await sites.link(topics=("t,new.*",), excluded_topics=("newer",))
    await sites.write(sites.there, "a", "b", "c")
    for name in ("newer", "other", "new"):
        await sites.there.create_topic(name)
    await sites.source.create_partitions([NewPartitions(name="t", count=3)])
    await sites.source.alter_configs(config_change("retention.ms", "86400001"))
    await sites.source.delete_records({T0: 2})
    entity = (QuotaEntityPart(entity_type="user", entity_name="alice"),)
    rate = QuotaOperation(key="producer_byte_rate", value=1e6)
    await sites.source.alter_client_quotas([QuotaAlteration(entity=entity, operations=(rate,))])

    async def seen():
        [link] = await sites.admin.describe_links()
        shapes = {each.name: each.partition_count for each in link.topics}
        [configs] = (await sites.admin.describe_configs([ConfigResource(ResourceType.TOPIC, "t")])).values()
        retention = next(each.value for each in configs if each.name == "retention.ms")
        return shapes, retention, sites.log().log_start_offset, len(await sites.admin.describe_client_quotas())

    await until_equal(seen, ({"t": 3, "new": 1}, "86400001", 2, 1))
    await sites.source.alter_client_quotas([QuotaAlteration(entity=entity, operations=(replace(rate, remove=True),))])
    await until_equal(seen, ({"t": 3, "new": 1}, "86400001", 2, 0))
    assert await sites.values() == ["c"]
    assert sites.log().config.retention_ms == -1
    await sites.promote("t")
    assert sites.log().config.retention_ms == 86_400_001


async def test_an_emptied_source_gives_its_end_offset(sites):
    await sites.write(sites.there, "a", "b", "c")
    await sites.source.delete_records({T0: 3})
    await sites.link()
    await sites.promote()
    await sites.write(sites.here, "d")
    assert [(each.offset, each.value) for each in await sites.here.records("t")] == [(3, b"d")]


async def test_a_producer_from_before_the_link_is_not_taken_for_one_of_the_source(sites):
    early = await sites.producer(sites.here)
    await sites.here.create_topic("own")
    await early.send("own", value=b"", partition=0)
    await sites.write(sites.there, "theirs")
    await sites.link()
    await sites.caught_up()
    assert sites.log().producers.packed.keys() == sites.log("own").producers.packed.keys()
    await sites.promote()
    await sites.here.kill(1)
    await sites.here.restart(1)

    await early.send("t", value=b"ours", partition=0)

    assert await sites.values() == ["theirs", "ours"]


async def test_a_promotion_waits_for_an_open_transaction_and_force_aborts_it(sites):
    await sites.write(sites.there, "a")
    producer = await sites.producer(sites.there, transactional_id="app", max_block_ms=2_000)
    await producer.begin_transaction()
    await producer.send("t", value=b"open", partition=0)
    await sites.link()
    await sites.caught_up()
    assert "open transaction in t-0" in (await refusal(sites.promote(timeout_ms=0))).message
    assert (await sites.topic()).state is MirrorState.COPYING
    await sites.admin.pause_link("l")
    await producer.commit_transaction()
    await sites.source.alter_consumer_group_offsets("g", {T0: 3})
    assert (await sites.topic()).lag == 1
    await sites.there.kill(1)

    [forced] = (await sites.promote(force=True)).partitions

    assert (forced.end_offset, forced.missing, forced.aborted_transactions) == (3, 1, 1)
    await sites.write(sites.here, "b")
    assert await sites.values() == ["a", "b"]


async def test_a_topic_that_is_created_again_stops_and_keeps_its_records(sites):
    await sites.write(sites.there, "old")
    await sites.link()
    await sites.caught_up()
    await sites.source.delete_topics(["t"])
    await sites.there.create_topic("t")
    await sites.write(sites.there, "x", "y", "z")

    async def state():
        return (await sites.topic()).state

    await until_equal(state, MirrorState.STOPPED)
    assert "created again" in (await sites.topic()).problem
    assert (await refusal(sites.promote())).code is E.POLICY_VIOLATION
    assert await sites.values() == ["old"]
    await sites.admin.delete_topics(["t"])
    assert await sites.values(at_least=3) == ["x", "y", "z"]


async def test_a_group_that_has_read_here_is_not_moved_back(sites):
    await sites.write(sites.there, "a", "b", "c")
    for group in ("idle", "moved"):
        await sites.source.alter_consumer_group_offsets(group, {T0: 2})
    await sites.link()
    await until_equal(lambda: sites.here.committed("moved"), {T0: 2})
    async with Consumer(bootstrap_servers=sites.here.bootstrap, group_id="moved") as consumer:
        consumer.subscribe(["t"])
        assert (await anext(aiter(consumer))).value == b"c"
        await consumer.commit()
    for group in ("idle", "moved"):
        await sites.source.alter_consumer_group_offsets(group, {T0: 1})

    notes = (await sites.promote()).notes

    assert [await sites.here.committed(each) for each in ("idle", "moved")] == [{T0: 1}, {T0: 3}]
    assert [each for each in notes if "'moved'" in each]


async def test_an_offset_follows_even_if_its_metadata_is_too_long_for_clients_here(sites):
    here = await sites.stack.enter_async_context(Cluster(properties={**SMALL, "offset.metadata.max.bytes": "3"}))
    strict = Sites(sites.stack, sites.there, here)
    await strict.start()
    await sites.write(sites.there, "a", "b")
    await sites.source.alter_consumer_group_offsets("g", {T0: OffsetAndMetadata(1, "long")})
    await strict.link()
    await strict.promote()
    found = (await strict.admin.list_consumer_group_offsets("g"))[T0]
    assert (found.offset, found.metadata) == (1, "long")


async def test_only_what_a_client_commits_on_the_mirror_is_kept_from_going_back(sites):
    await sites.write(sites.there, "a", "b", "c")
    await sites.link()
    await sites.promote()
    await sites.admin.delete_link("l")
    await sites.admin.delete_records({T0: 3})
    assert "starts above" in (await refusal(sites.link())).message
    await sites.source.delete_records({T0: 3})
    await sites.admin.alter_consumer_group_offsets("from before", {T0: 3})
    await sites.link()
    await sites.admin.alter_consumer_group_offsets("assigned", {T0: 3})
    for group in ("from before", "assigned"):
        await sites.source.alter_consumer_group_offsets(group, {T0: 1})

    await sites.promote()

    assert [await sites.here.committed(each) for each in ("from before", "assigned")] == [{T0: 1}, {T0: 3}]


async def test_a_transaction_on_other_topics_does_not_hold_up_a_promotion(sites):
    await sites.there.create_topic("other")
    await sites.source.alter_consumer_group_offsets("g", {T0: 0})
    producer = await sites.producer(sites.there, transactional_id="app")
    await producer.begin_transaction()
    consumer = await sites.stack.enter_async_context(
        Consumer(bootstrap_servers=sites.there.bootstrap, group_id="g", enable_auto_commit=False)
    )
    consumer.assign([other := TopicPartition("other", 0)])
    await producer.send_offsets_to_transaction({other: 0}, consumer)
    await sites.link()
    assert (await sites.promote("t")).group_count == 1


async def test_a_share_group_keeps_its_start_offset_and_configs(sites):
    await sites.write(sites.there, "a", "b", "c")
    await sites.source.alter_share_group_offsets("workers", {T0: 1})
    await sites.there.configure_group("workers", {"share.isolation.level": "read_committed"})
    await sites.link()

    async def starts():
        return [each.start_offset for each in (await sites.admin.list_share_group_offsets("workers")).values()]

    await until_equal(starts, [1])
    await sites.source.alter_share_group_offsets("workers", {T0: 2})
    assert (await sites.promote()).notes == ("share group 'workers' had a lag, so it may get finished records again",)
    assert await starts() == [2]
    [configs] = (await sites.admin.describe_configs([ConfigResource(ResourceType.GROUP, "workers")])).values()
    assert {each.name: each.value for each in configs}["share.isolation.level"] == "read_committed"


async def test_a_share_group_without_a_lag_gets_no_note(sites):
    await sites.write(sites.there, "a", "b", "c")
    await sites.source.alter_share_group_offsets("workers", {T0: 3})
    await sites.link()
    assert (await sites.promote()).notes == ()
    assert [each.start_offset for each in (await sites.admin.list_share_group_offsets("workers")).values()] == [3]


async def test_only_a_topic_without_other_data_is_taken_over(sites):
    await sites.write(sites.there, "a")
    await sites.here.create_topic("t")
    await sites.link()
    await sites.promote()
    await sites.admin.delete_link("l")
    await sites.write(sites.there, "b")
    await sites.link()
    await sites.promote()
    await sites.admin.delete_link("l")
    assert await sites.values() == ["a", "b"]
    await asyncio.gather(sites.write(sites.here, "ours"), sites.write(sites.there, "theirs"))

    error = await refusal(sites.link())

    assert (error.code, "other data" in error.message) == (E.TOPIC_ALREADY_EXISTS, True)
    assert await sites.admin.describe_links() == ()


async def test_bad_requests_are_refused(sites):
    admin, own = sites.admin, LinkSettings(bootstrap_servers=sites.here.bootstrap)
    await sites.link()
    for call, code in (
        (admin.create_link("self", own), E.INVALID_REQUEST),
        (admin.create_link("a b", own), E.INVALID_REQUEST),
        (admin.create_link("x", replace(own, bootstrap_servers="no:port")), E.INVALID_REQUEST),
        (admin.create_link("x", replace(own, topics=("(",))), E.INVALID_REGULAR_EXPRESSION),
        (admin.create_link("x", replace(own, bootstrap_servers=sites.there.bootstrap)), E.TOPIC_ALREADY_EXISTS),
        (sites.link(groups=()), E.DUPLICATE_RESOURCE),
        (admin.alter_link("l", settings=own), E.INCONSISTENT_CLUSTER_ID),
        (admin.pause_link("none"), E.RESOURCE_NOT_FOUND),
        (sites.promote("none"), E.UNKNOWN_TOPIC_OR_PARTITION),
        (admin.delete_link("l"), E.POLICY_VIOLATION),
    ):
        assert (await refusal(call)).code is code
    assert [each.name for each in await admin.describe_links()] == ["l"]
    await admin.delete_link("l", delete_topics=True)
    assert await admin.list_topics() == []


@pytest.mark.release
async def test_replicas_follow_a_log_that_starts_at_a_very_high_offset():
    start = 100_000_000_000
    async with AsyncExitStack() as stack:
        there = await stack.enter_async_context(Cluster(topics={"t": 1}))
        sites = Sites(stack, there, await stack.enter_async_context(Cluster(nodes=3)))
        await sites.start()
        sites.log(cluster=there).truncation.truncate_fully_and_start_at(start)
        await there.stop(1)
        await there.restart(1)
        await sites.write(there, "a")
        await sites.link()
        await sites.caught_up()
        await sites.here.kill(await sites.here.leader("t"))
        await sites.write(there, "b")
        await sites.promote()
        await sites.write(sites.here, "c")
        assert [each.offset - start for each in await sites.here.records("t")] == [0, 1, 2]


@pytest.mark.release
async def test_a_promoted_log_start_survives_a_crash_of_every_replica():
    async with AsyncExitStack() as stack:
        there = await stack.enter_async_context(Cluster(topics={"t": 1}))
        here = await stack.enter_async_context(Cluster(nodes=3))
        sites = Sites(stack, there, here)
        await sites.start()
        await sites.write(there, "deleted", "kept")
        await sites.link()
        await sites.caught_up()
        await sites.source.delete_records({T0: 1})
        await sites.promote()
        leader = await here.leader("t")
        followers = sorted({1, 2, 3} - {leader})
        await asyncio.gather(*map(here.kill, [leader, *followers]))
        for node_id in followers:
            await here.restart(node_id)
        nodes = here._of_nodes._running.values()
        starts = [each.log.log_start_offset for one in nodes for each in one.node.parts.replicas if each.topic == "t"]
        assert starts == [1, 1]


@pytest.mark.release
async def test_a_silent_follower_holds_up_only_a_promotion_without_force(monkeypatch):
    monkeypatch.setattr(promotion, "SEALED_S", 0)
    async with AsyncExitStack() as stack:
        there = await stack.enter_async_context(Cluster(topics={"t": 1}))
        here = await stack.enter_async_context(Cluster(nodes=3))
        sites = Sites(stack, there, here)
        await sites.start()
        await sites.write(there, "a")
        await sites.link()
        await sites.caught_up()
        silent, asked = min({1, 2, 3} - {await here.leader("t")}), []

        async def fail(request):
            asked.append(request)
            raise ApiError(E.REQUEST_TIMED_OUT, "silent")

        async def names_the_node():
            return f"node {silent} here is in sync" in (await refusal(sites.promote(timeout_ms=0))).message

        monkeypatch.setattr(here._of_nodes._running[silent].node.parts.copiers, "describe", fail)
        await eventually(names_the_node, "the promotion waits for the follower")
        await sites.promote(force=True)
        asked.clear()
        await sites.admin.create_link("again", LinkSettings(bootstrap_servers=there.bootstrap))
        assert not asked


@pytest.mark.release
async def test_a_throttle_holds_the_copy_back_until_it_is_lifted(sites):
    await sites.write(sites.there, *["x" * 200_000] * 5)
    await sites.link(throttled_rate=100)
    await sites.values(at_least=1)
    assert "not caught up" in (await refusal(sites.promote(timeout_ms=1_000))).message
    assert (await sites.topic()).lag == 4
    await sites.admin.alter_link("l", settings=LinkSettings(bootstrap_servers=sites.there.bootstrap))
    await sites.caught_up()
