"""A link stops a topic only for a reason that has lasted and that the source's brokers confirm (L7)."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.metadata.commands import DeleteTopic
from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.links.controller.metadata.topic_stopper import ABSENCE_S, SUSPICION_S, why_not_continued
from tests.unit.services.links.standby import Standby, ours, refusal, theirs

COPYING, STOPPED = MirrorState.COPYING, MirrorState.STOPPED


@pytest.fixture
async def here():
    here = Standby()
    here.delay_s = 0
    return here


async def view(here):
    """The topics, the source's metadata, the leaders' reports and the source's ends."""
    controller = here.controller
    topics = await controller.mirrors(COPYING)
    reports = await controller.progress.ask_leaders(topics)
    cluster = await controller.remote.metadata(None)
    known = [each for each in topics if each.name in cluster.topics]
    return topics, cluster, reports, await controller.progress.read_source_ends(cluster, known)


async def look(here, *, after_s=0):
    await asyncio.sleep(after_s)
    await here.controller.stopper.look(*await view(here))
    return here.states


async def heed_leaders(here):
    topics = await here.controller.mirrors()
    await here.controller.stopper.stop_diverged(topics, await here.controller.progress.ask_leaders(topics))


async def test_what_suggests_that_the_source_has_another_topic(here):
    (orders, _), cluster, reports, ends = await view(here)
    first, second = [(orders.topic_id, index) for index in (0, 1)]
    leaders = cluster.topics["orders"].leaders
    for fields, reported, source_ends, said in [
        ({}, reports, ends, None),
        ({"leaders": leaders * 2}, reports, ends, None),
        ({"error_code": ErrorCode.UNKNOWN_TOPIC_OR_PARTITION}, reports, ends, "was deleted at the source"),
        ({"error_code": ErrorCode.TOPIC_AUTHORIZATION_FAILED, "leaders": ()}, reports, ends, None),
        ({"topic_id": b"x" * 16}, reports, ends, "deleted and created again"),
        ({"leaders": leaders[:1]}, reports, ends, "deleted and created again"),
        ({}, reports, {second: 9}, "partition 1 ends at offset 9 at the source, and at 10 here"),
        ({}, {first: reports[first]}, {second: 9}, None),
    ]:
        changed = replace(cluster, topics={"orders": replace(cluster.topics["orders"], **fields)})
        reason = why_not_continued(orders, changed, reported, source_ends)
        assert reason is None if said is None else said in reason, (fields, source_ends)


async def test_a_shorter_log_stops_its_topic_once_it_has_lasted(here):
    theirs(end=9)(here)
    assert [await look(here, after_s=each) for each in (0, SUSPICION_S - 0.25)] == [(COPYING, COPYING)] * 2
    assert await look(here, after_s=0.25) == (STOPPED, COPYING)
    assert ("partition 1 ends at offset 9" in here.mirror().reason, here.controller.stopper.suspicions) == (True, {})


async def test_a_missing_topic_gets_longer_to_come_back(here):
    async def no_offsets(cluster, places, _):
        return dict.fromkeys(places, 10)

    del here.source.logs["bills", 0]
    here.source.offsets = no_offsets
    assert [await look(here, after_s=each) for each in (0, ABSENCE_S - 0.25)] == [(COPYING, COPYING)] * 2
    assert await look(here, after_s=0.25) == (COPYING, STOPPED)


async def test_a_suspicion_that_has_ended_begins_again(here):
    for end in (9, 10, 9):
        theirs(end=end)(here)
        assert await look(here, after_s=SUSPICION_S) == (COPYING, COPYING)


async def test_a_suspicion_that_the_brokers_do_not_confirm_stops_nothing(here):
    theirs(end=9)(here)
    await look(here)
    here.source.outdated = {2}
    assert (await refusal(look(here, after_s=SUSPICION_S))).code is ErrorCode.LEADER_NOT_AVAILABLE
    here.source.outdated = set()
    seen, index = await view(here), here.index
    theirs(end=10)(here)
    await here.controller.stopper.look(*seen)
    assert (here.states, here.index) == ((COPYING, COPYING), index)


async def test_a_healthy_link_needs_neither_the_agreement_of_the_brokers_nor_a_decision(here):
    here.source.outdated, index = {2}, here.index
    await look(here)
    await heed_leaders(here)
    assert here.index == index


async def test_the_source_is_asked_nothing_more_until_a_suspicion_has_lasted(here):
    theirs(end=9)(here)
    seen = await view(here)
    here.source.faults["metadata"] = ApiError(ErrorCode.NETWORK_EXCEPTION)
    await here.controller.stopper.look(*seen)
    await asyncio.sleep(SUSPICION_S)
    assert (await refusal(here.controller.stopper.look(*seen))).code is ErrorCode.NETWORK_EXCEPTION


@pytest.mark.parametrize(("mirror_epoch", "state", "reason"), [(1, STOPPED, "other records"), (0, COPYING, "")])
async def test_other_records_stop_a_topic_at_once_unless_it_was_resumed_since(here, mirror_epoch, state, reason):
    here.mark()
    ours(divergence="other records", mirror_epoch=mirror_epoch)(here)
    await heed_leaders(here)
    assert (here.states, here.mirror().reason) == ((state, COPYING), reason)


async def test_a_topic_that_may_miss_tombstones_is_flagged_once_and_goes_on(here):
    ours(misses_tombstones=True)(here)
    before = here.mirror()
    for _ in range(2):
        await heed_leaders(here)
        assert here.mirror() == replace(before, misses_tombstones=True, epoch=before.epoch + 1)
    assert not here.mirror("bills").misses_tombstones


async def test_only_a_topic_that_is_still_copied_at_the_decision_is_flagged():
    def delete(here):
        here.apply(DeleteTopic(topic_id=here.image.topic_ids["bills"]))

    def replace_by_ordinary(here):
        delete(here)
        here.create("bills", (1,))

    for change in (delete, replace_by_ordinary, lambda here: here.mark("bills", state=MirrorState.PROMOTING)):
        here = Standby()
        here.reports["bills", 0] = here.reports["orders", 0] = {"misses_tombstones": True}
        here.meanwhile["decision"] = change
        await heed_leaders(here)
        flagged = [each.name for each in here.image.topics.values() if each.mirror and each.mirror.misses_tombstones]
        assert flagged == ["orders"], change
