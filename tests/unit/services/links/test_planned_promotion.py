"""A promotion without force opens topics only when they have all that the source has. Otherwise they go on copying."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.metadata.commands import DeleteTopic
from raftkafka.metadata.links import MISSES_TOMBSTONES, PRODUCER_ID_RANGE
from raftkafka.model.api.links import LinkState, MirrorState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.source import AT_THE_END, Leader, SourceGroup
from raftkafka.services.links.controller.promotion.planned import SOURCE_S
from raftkafka.services.links.controller.promotion.promotion import ANSWER_S, NOTES_MAX, SEALED_S, WAIT_MAX_S
from tests.unit.services.links.standby import GONE, UNTOLD, Standby, final, ours, refusal, theirs

COPYING, STOPPED, _, FORCING, PROMOTED = MirrorState


def now():
    return asyncio.get_running_loop().time()


# The result


async def test_a_whole_promotion_opens_each_topic_at_its_end_and_ends_the_link(caplog):
    caplog.set_level("INFO", "raftkafka.links")
    here = Standby()
    for change in (theirs(end=12), ours(high_watermark=12), final(highest_producer_id=PRODUCER_ID_RANGE)):
        change(here)
    response = await here.promote()
    rows = [(each.topic, each.partition, each.end_offset, each.missing) for each in response.partitions]
    assert rows == [("orders", 0, 10, 0), ("orders", 1, 12, 0), ("bills", 0, 10, 0)]
    assert (response.waiting_for, response.group_count, response.notes) == (None, 1, ())
    assert (here.states, here.mirror().end_offsets) == ((PROMOTED, PROMOTED), (10, 12))
    assert (here.link.state, here.link.sealed_access) == (LinkState.PROMOTED, b"")
    assert here.image.next_producer_id == here.mirror("bills").foreign_ids_below == 2 * PRODUCER_ID_RANGE
    assert (here.stored, caplog.messages) == ({("billing", "orders", 0): 7}, ["link move: 2 topics are promoted"])

    opened = here.image
    repeated = await here.promote()
    assert (repeated.partitions, repeated.notes) == (response.partitions, ("the topics were already promoted",))
    assert here.image == opened


async def test_a_named_topic_opens_alone_whatever_the_others_lack():
    here = Standby()
    theirs(end=99)(here)
    response = await here.promote("bills", "bills")
    assert [each.topic for each in response.partitions] == ["bills"]
    assert (here.states, here.link.state, here.link.sealed_access) == ((COPYING, PROMOTED), LinkState.ACTIVE, b"sealed")
    assert here.stored == {}

    here.source.faults["metadata"] = GONE
    assert (await here.promote("bills")).waiting_for is None


async def test_a_link_without_topics_ends():
    here = Standby()
    here.source.logs.clear()
    here.apply(*[DeleteTopic(topic_id=here.image.topic_ids[each]) for each in ("orders", "bills")])
    assert ((await here.promote()).notes, here.link.state) == ((), LinkState.PROMOTED)


async def test_the_last_configs_and_offsets_of_the_source_are_copied():
    here = Standby()
    await here.controller.follow_groups()
    here.source.own_configs["retention.ms"] = "77"
    here.meanwhile["sealed"] = lambda _: here.source.group_offsets.update(billing={("orders", 0): (9, "")})
    await here.promote()
    assert here.image.topic_by_name("orders").configs["retention.ms"] == "77"
    assert here.stored == {("billing", "orders", 0): 9}


async def test_unchanged_offsets_are_stored_again_because_their_group_may_have_been_deleted_here():
    here = Standby()
    await here.controller.follow_groups()
    here.stored.clear()
    # The leader of a sealed topic no longer reads the source.
    here.meanwhile["sealed"] = lambda _: here.reports["orders", 0].update(is_verified=False)
    await here.promote()
    assert here.stored == {("billing", "orders", 0): 7}


# What a promotion waits for

BEFORE_THE_SEAL = {
    "promote by force": lambda here: here.source.faults.update(metadata=GONE),
    "has not caught up with the end of partition 1": ours(high_watermark=9),
    "has not caught up with the end": ours(high_watermark=11),
    "has not caught up with the start": theirs(start=1),
    "has not caught up: the disk is full": ours(high_watermark=9, problem="the disk is full"),
    "has not caught up: other records": ours(high_watermark=9, problem="slow", divergence="other records"),
    "open transaction in orders-1": theirs(stable=9),
    "orders-1 is still being compared": ours(is_verified=False),
    "leader of bills-0 here does not answer": lambda here: here.silent.add(3),
    "its leader has moved": theirs(end=UNTOLD, stable=10),
    "leader has moved": theirs(stable=UNTOLD),
    "has moved": theirs(start=UNTOLD),
    "was deleted at the source": lambda here: here.source.logs.pop(("bills", 0)),
    "created again": lambda here: here.source.topic_ids.update(bills=b"n" * 16),
    "more partitions": lambda here: here.source.logs.update({("bills", 1): {"end": 0}}),
    "offsets of group 'billing' do not follow": lambda here: here.source.group_offsets.update(billing=GONE),
}


@pytest.mark.parametrize("words", BEFORE_THE_SEAL)
async def test_no_topic_is_sealed_while_a_copy_may_lack_something(words):
    here = Standby()
    BEFORE_THE_SEAL[words](here)
    before = here.image
    assert words in (await here.promote()).waiting_for
    assert here.image == before


AT_THE_SOURCE = {
    "a write": ("sealed", theirs(end=11), "still takes writes"),
    "a write at the last moment": ("offsets stored", theirs(end=11), "still takes writes"),
    "a truncation": ("offsets stored", theirs(end=9), "still takes writes"),
    "a new topic id": ("offsets stored", lambda here: here.source.topic_ids.update(bills=b"n" * 16), "created again"),
    "brokers that differ": ("sealed", lambda here: here.source.outdated.add(2), "do not agree"),
    "brokers that differ later": ("offsets stored", lambda here: here.source.outdated.add(2), "do not agree"),
    "an unreadable batch": ("sealed", theirs(last=UNTOLD), "its leader has moved"),
    "undecided offsets": ("sealed", lambda here: here.source.undecided.add("orders"), "is undecided"),
}
HERE = {
    "no final report": ("sealed", ours(final=None), "has not stopped copying"),
    "a report from before the seal": ("sealed", ours(mirror_epoch=0), "has not stopped copying"),
    "a silent leader": ("sealed", lambda here: here.silent.add(3), "has not stopped copying"),
    "a follower that lags": ("sealed", final(is_settled=False), "are not in sync"),
    "an election here": ("offsets stored", lambda here: here.change("orders", leader=2), "has changed meanwhile"),
    "a coordinator that loads": (
        "sealed",
        lambda here: here.coordinator_errors.update(billing=ErrorCode.COORDINATOR_LOAD_IN_PROGRESS),
        "offsets of group 'billing' do not follow",
    ),
}


async def check_unsealed(moment, change, words):
    here = Standby()
    here.meanwhile[moment] = change
    assert words in (await here.promote()).waiting_for
    assert (here.states, here.link.state) == ((COPYING, COPYING), LinkState.ACTIVE)


@pytest.mark.parametrize("case", AT_THE_SOURCE)
async def test_sealed_topics_copy_again_if_the_source_moves_or_cannot_be_verified(case):
    await check_unsealed(*AT_THE_SOURCE[case])


@pytest.mark.parametrize("case", HERE)
async def test_sealed_topics_copy_again_if_their_ends_or_offsets_here_are_not_final(case):
    await check_unsealed(*HERE[case])


async def test_a_silent_follower_holds_up_a_promotion_until_it_has_left_the_in_sync_replicas():
    here = Standby()
    here.change("orders", leader=1, index=1)
    here.silent.add(2)
    assert "node 2 here is in sync but does not answer" in (await here.promote()).waiting_for
    here.meanwhile["sealed"] = lambda _: here.fence(2)
    assert (await here.promote()).waiting_for is None


async def test_a_passing_failure_of_a_sealed_topic_is_retried_without_unsealing_it():
    here = Standby()
    final(is_settled=False)(here)
    here.meanwhile["sealed"] = lambda _: asyncio.get_running_loop().call_later(
        SEALED_S - 1, final(is_settled=True), here
    )
    assert ((await here.promote()).waiting_for, here.mirror().epoch) == (None, 2)


async def test_another_broker_is_asked_if_one_names_an_outdated_leader():
    here = Standby()
    theirs(end=UNTOLD)(here)
    here.meanwhile["another broker"] = theirs(end=10)
    assert (await here.promote(wait_ms=5_000)).waiting_for is None


async def test_a_topic_that_stops_just_before_the_seal_is_not_opened():
    here = Standby()
    here.meanwhile["decision"] = lambda _: here.mark(state=STOPPED, reason="it differs")
    assert "a topic has changed meanwhile" in (await here.promote("orders")).waiting_for
    assert here.states == (STOPPED, COPYING)


async def test_a_new_topic_of_the_source_is_copied_before_the_link_ends():
    here = Standby()
    here.source.logs["new", 0] = {"start": 0, "end": 10}
    assert "new topics of the source" in (await here.promote()).waiting_for
    assert (here.states, here.mirror("new").state) == ((COPYING, COPYING), COPYING)


async def test_the_configs_of_groups_must_be_readable_or_not_offered():
    here = Standby()
    here.source.listed["billing"] = SourceGroup(1, kind="consumer")
    here.source.group_configs["billing"] = GONE
    assert "configs of group 'billing' do not follow" in (await here.promote()).waiting_for
    here.source.group_configs["billing"] = ApiError(ErrorCode.UNSUPPORTED_VERSION, "too old")
    assert "configs of group 'billing' do not follow" in (await here.promote()).notes[0]


async def test_the_logs_and_the_groups_of_the_source_must_rest_for_the_quiet_time():
    here = Standby()
    here.delay_s = 0.0

    async def waiting_after(seconds, *topics):
        await asyncio.sleep(seconds)
        return (await here.promote(*topics, quiet_ms=1_000)).waiting_for

    assert "still takes writes" in await waiting_after(0)
    assert "still takes writes" in await waiting_after(0.75)
    here.source.logs["bills", 0]["end"] = here.reports["bills", 0]["high_watermark"] = 11
    assert "still takes writes to topic 'bills'" in await waiting_after(0.25)
    here.source.group_offsets["billing"] = {("orders", 0): (8, "")}
    assert "still commit offsets of topic 'orders'" in await waiting_after(1)
    assert await waiting_after(0, "bills") is None
    assert "still commit offsets" in await waiting_after(0.75)
    assert await waiting_after(0.25) is None


async def test_a_group_that_has_just_been_deleted_needs_no_rest():
    here = Standby()
    await here.controller.measure()
    await asyncio.sleep(60)
    await here.controller.follow_groups()
    here.source.group_offsets.clear()
    assert (await here.promote(quiet_ms=60_000)).waiting_for is None


async def test_offsets_are_final_only_if_all_coordinators_of_the_source_stay_while_they_are_read():
    here = Standby()
    here.source.offsets_leader = Leader(-1, 0)
    assert "coordinator of the source is not available" in (await here.promote()).waiting_for

    def move(_):
        here.source.offsets_leader = Leader(2, here.source.offsets_leader.epoch + 1)
        here.source.listed.clear()
        here.meanwhile["committed"] = move

    move(here)
    assert "coordinator of the source is not available" in (await here.promote()).waiting_for
    here.meanwhile.clear()
    assert (await here.promote()).waiting_for is None


async def test_a_link_without_groups_needs_no_coordinator_of_the_source():
    here = Standby()
    here.alter_link(groups=())
    here.source.offsets_leader = Leader(-1, 0)
    assert ((await here.promote()).waiting_for, here.stored) == (None, {})


async def test_a_promotion_creates_no_offsets_topic_at_the_source():
    here = Standby()
    await here.promote()
    assert OFFSETS_TOPIC not in (await here.source.metadata(None)).topics


# What waiting cannot mend


@pytest.mark.parametrize(
    ("change", "topics", "code"),
    [
        (lambda here: here.alter_link(state=LinkState.PAUSED), (), ErrorCode.POLICY_VIOLATION),
        (lambda here: here.mark("bills", state=STOPPED), (), ErrorCode.POLICY_VIOLATION),
        (lambda here: here.mark("bills", state=FORCING), (), ErrorCode.POLICY_VIOLATION),
        (lambda here: here.mark("bills", misses_tombstones=True), (), ErrorCode.POLICY_VIOLATION),
        (lambda here: None, ("orders", OFFSETS_TOPIC), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
    ],
    ids=["paused", "stopped", "forced", "missed tombstones", "not of the link"],
)
async def test_what_needs_the_operator_is_refused_at_once(change, topics, code):
    here = Standby()
    change(here)
    before, began = here.image, now()
    assert (await refusal(here.promote(*topics, wait_ms=5_000))).code is code
    assert (here.image, now()) == (before, began)


@pytest.mark.parametrize(
    "code", [ErrorCode.NOT_CONTROLLER, ErrorCode.CLUSTER_AUTHORIZATION_FAILED, ErrorCode.RESOURCE_NOT_FOUND]
)
async def test_a_caller_that_may_no_longer_commit_gets_the_error_and_opens_nothing(code):
    def refuse(_):
        raise ApiError(code)

    here = Standby()
    here.meanwhile["offsets stored"] = lambda _: here.meanwhile.update(decision=refuse)
    assert (await refusal(here.promote(wait_ms=5_000))).code is code
    assert here.states == (COPYING, COPYING)


async def test_a_missed_tombstone_that_only_a_leader_knows_of_needs_force():
    here = Standby()
    ours(problem=MISSES_TOMBSTONES)(here)
    error = await refusal(here.promote())
    assert (error.code, error.message.endswith("--force --topic orders")) == (ErrorCode.POLICY_VIOLATION, True)
    assert here.states == (COPYING, COPYING)


async def test_a_transaction_that_is_open_only_here_needs_force():
    here = Standby()
    final(open_transactions=1)(here)
    here.meanwhile["sealed"] = theirs(stable=9)
    assert "open transaction in orders-1" in (await here.promote()).waiting_for
    theirs(stable=10)(here)
    error = await refusal(here.promote())
    assert (error.code, "whose marker the source removed" in error.message) == (ErrorCode.POLICY_VIOLATION, True)
    assert here.states == (COPYING, COPYING)


# Time


async def test_attempts_are_repeated_for_the_requested_time_up_to_a_limit():
    here = Standby()
    here.source.faults["metadata"] = SOURCE_S / 4
    theirs(end=11)(here)
    for wait_ms, least_s, most_s in ((0, 1, 2), (4_000, 4, 7), (3_600_000, WAIT_MAX_S, WAIT_MAX_S + 3)):
        began = now()
        assert (await here.promote(wait_ms=wait_ms)).waiting_for
        assert least_s <= now() - began < most_s, wait_ms


async def test_a_request_ends_when_its_link_changes_or_the_source_hangs():
    here = Standby()
    theirs(end=11)(here)
    here.meanwhile["offsets"] = lambda _: here.alter_link(throttled_rate=1)
    for method, most_s in (("", 1), ("offsets", ANSWER_S), ("metadata", SOURCE_S)):
        here.source.faults[method] = 3_600.0
        began = now()
        assert (await here.promote(wait_ms=5_000)).waiting_for
        assert now() - began <= most_s, method


# The report


async def test_the_report_names_each_group_that_may_go_on_differently():
    here = Standby()
    groups = {
        "refused": (SourceGroup(1), {("orders", 0): (1, "")}),
        "active": (SourceGroup(2, has_members=True), {("orders", 0): (1, "")}),
        "lagging": (SourceGroup(3, kind="share"), {("orders", 0): (1, ""), ("orders", 1): (AT_THE_END, "")}),
        "done": (SourceGroup(3, kind="share"), {("orders", 0): (AT_THE_END, ""), ("bills", 0): (1, "")}),
    }
    for name, (group, offsets) in groups.items():
        here.source.listed[name] = group
        here.source.group_offsets[name] = offsets
    here.coordinator_errors["refused"] = ErrorCode.NON_EMPTY_GROUP
    response = await here.promote("orders")
    beginnings = ["group 'refused' does not get all", "group 'active' still has members", "share group 'lagging' had a"]
    assert [note[: len(each)] for note, each in zip(response.notes, beginnings, strict=True)] == beginnings
    assert (response.group_count, here.stored["done", "orders", 0]) == (4, 10)


async def test_the_report_says_once_what_the_source_does_not_offer():
    here = Standby()
    here.alter_link(copies_acls=True)
    here.source.faults["acls"] = here.source.group_offsets["billing"] = ApiError(ErrorCode.UNSUPPORTED_VERSION, "old")
    here.meanwhile["final report"] = lambda _: here.change("orders", leader=2)
    notes = (await here.promote(wait_ms=5_000)).notes
    assert [each.split(" do not follow")[0] for each in notes] == ["the offsets of group 'billing'", "ACLs"]


async def test_many_notes_hide_no_warning_about_deleted_keys():
    for count, summary in ((NOTES_MAX, ()), (NOTES_MAX + 2, ("2 more notes",))):
        here = Standby()
        here.mark(misses_tombstones=True)
        await here.promote("orders", force=True)
        here.source.listed = {f"g{at}": SourceGroup(1, has_members=True) for at in range(count)}
        here.source.group_offsets = {name: {("bills", 0): (1, "")} for name in here.source.listed}
        notes = (await here.promote()).notes
        assert notes[NOTES_MAX:-1] == summary
        assert notes[-1].startswith("topic 'orders': the link was behind")
