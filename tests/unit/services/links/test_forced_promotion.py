"""A promotion by force opens each topic once all its replicas agree, and reports what may be missing."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.metadata.commands import AddAcl, DeleteTopic, NoteCopiedRights, RemoveLink
from raftkafka.model.api.links import LinkState, MirrorState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.services.links.controller.promotion.forced import LAST_OFFSETS_S
from raftkafka.services.links.controller.promotion.obstacles import Obstacle, explained
from raftkafka.services.links.controller.status.lag import FINAL_TIMEOUT_S, UNKNOWN
from tests.unit.metadata.link_commands import ACLS
from tests.unit.services.links.standby import GONE, LINK, Standby, final, ours, refusal, theirs

COPYING, STOPPED, PROMOTING, FORCING, PROMOTED = MirrorState
ALWAYS = ["records that the source takes", "groups may read some records again"]


@pytest.fixture
async def here():
    here = Standby()
    here.delay_s = 0.5
    here.source.faults = dict.fromkeys(["metadata", "offsets", "committed"], 0.0)
    return here


def missing(response):
    return {f"{each.topic}-{each.partition}": each.missing for each in response.partitions}


def has_notes(response, *beginnings):
    """Whether these are all notes, besides those of every report."""
    wanted = [*ALWAYS, *beginnings]
    return len(response.notes) == len(wanted) and all(any(n.startswith(w) for n in response.notes) for w in wanted)


async def test_all_topics_open_without_the_source_and_the_link_ends(here, caplog):
    caplog.set_level("INFO", "raftkafka.links")
    here.source.faults["metadata"] = GONE
    ours(high_watermark=12, source_end_offset=15)(here)
    final(aborted_transactions=2)(here)
    here.reports["bills", 0]["source_end_offset"] = 8
    response = await here.promote(force=True)
    assert (response.waiting_for, here.states, here.mirror().end_offsets) == (None, (PROMOTED, PROMOTED), (10, 12))
    assert (here.link.state, here.link.sealed_access) == (LinkState.PROMOTED, b"")
    # Two of the 12 offsets are abort markers, which the source does not have.
    assert missing(response) == {"orders-0": UNKNOWN, "orders-1": 5, "bills-0": 0}
    assert [each.aborted_transactions for each in response.partitions] == [0, 2, 0]
    assert has_notes(response, "an aborted transaction may have been committed")
    assert caplog.messages == ["link move: 2 topics are promoted by force"]

    repeated = await here.promote(force=True)
    assert (repeated.notes, set(missing(repeated).values())) == (("the topics were already promoted",), {UNKNOWN})


async def test_a_source_that_still_answers_gives_its_ends_and_the_last_offsets(here):
    theirs(end=13)(here)
    here.source.logs["bills", 0]["end"] = here.reports["bills", 0]["high_watermark"] = 0
    response = await here.promote(force=True)
    assert missing(response) == {"orders-0": 0, "orders-1": 3, "bills-0": 0}
    assert (here.stored, response.group_count, has_notes(response)) == ({("billing", "orders", 0): 7}, 1, True)


async def test_a_stopped_topic_keeps_no_other_from_getting_the_last_offsets(here):
    here.mark("bills", state=STOPPED)
    await here.promote(force=True)
    assert here.stored == {("billing", "orders", 0): 7}


async def test_a_source_that_has_been_silent_is_not_asked_and_the_report_says_so(here):
    here.delay_s = 0.0
    assert here.controller.remote.silent_s == 0
    await asyncio.sleep(LAST_OFFSETS_S)
    assert has_notes(await here.promote(force=True), "the source had not answered for 2 s")
    assert here.stored == {}


async def test_a_source_that_hangs_delays_the_promotion_only_briefly(here):
    here.source.faults["committed"] = 3_600.0
    async with asyncio.timeout(2 * LAST_OFFSETS_S):
        assert (await here.promote(force=True)).waiting_for is None


async def test_a_paused_link_takes_nothing_more_from_its_source(here):
    here.alter_link(state=LinkState.PAUSED)
    await here.promote(force=True)
    assert (here.states, here.stored) == ((PROMOTED, PROMOTED), {})


async def test_stopped_and_sealed_topics_open_too_but_a_stopped_one_may_lack_anything(here):
    here.mark(state=STOPPED, reason="it differs")
    here.mark("bills", state=PROMOTING)
    for key in here.reports:
        here.reports[key]["source_end_offset"] = 10
    response = await here.promote(force=True)
    assert missing(response) == {"orders-0": UNKNOWN, "orders-1": UNKNOWN, "bills-0": 0}
    assert has_notes(response, "topic 'orders' was stopped: it differs")


async def test_a_named_topic_opens_alone_and_counts_as_complete_in_a_later_promotion(here):
    assert missing(await here.promote("bills", force=True)) == {"bills-0": 0}
    assert (here.states, here.link.state) == ((COPYING, PROMOTED), LinkState.ACTIVE)
    theirs(end=11)(here)
    await here.controller.measure()
    final(is_settled=False)(here)
    here.meanwhile["final report"] = final(is_settled=True)
    assert missing(await here.promote(force=True)) == {"orders-0": 0, "orders-1": 1, "bills-0": 0}


async def test_a_link_without_topics_ends(here):
    here.apply(*[DeleteTopic(topic_id=here.image.topic_ids[each]) for each in ("orders", "bills")])
    await here.promote(force=True)
    assert here.link.state is LinkState.PROMOTED


async def test_a_topic_without_a_leader_stays_sealed_until_the_request_is_repeated(here):
    here.mark("bills", misses_tombstones=True)
    here.fence(3)
    response = await here.promote(force=True)
    assert (here.states, here.link.state, here.link.sealed_access) == ((PROMOTED, FORCING), LinkState.PAUSED, b"sealed")
    assert "'bills' is not open: partition 0 has no leader" in response.error_message == response.waiting_for
    assert (missing(response), has_notes(response)) == ({"orders-0": 0, "orders-1": 0}, True)

    here.unfence(3)
    response = await here.promote(force=True)
    assert (here.states, here.link.state, response.waiting_for) == ((PROMOTED, PROMOTED), LinkState.PROMOTED, None)
    # Only the first request knew what its topics lack.
    assert set(missing(response).values()) == {UNKNOWN}
    assert has_notes(response, "topic 'bills': the link was behind")


async def test_the_caller_keeps_asking_while_any_obstacle_may_pass(here, caplog):
    caplog.set_level("INFO", "raftkafka.links")
    final(is_settled=False, aborted_transactions=1)(here)
    here.fence(3)
    response = await here.promote(force=True)
    assert ("lacks its last records" in response.waiting_for, response.error_message) == (True, None)
    assert (here.states, response.partitions, here.link.state) == ((FORCING, FORCING), (), LinkState.PAUSED)
    assert (has_notes(response), caplog.messages) == (True, [])


async def test_the_caller_keeps_asking_if_only_an_election_has_kept_another_topic_sealed(here):
    here.fence(3)
    here.meanwhile["final report"] = lambda _: here.change("orders", leader=2)
    response = await here.promote(force=True)
    assert (here.states, response.error_message) == ((FORCING, FORCING), None)
    assert "has changed meanwhile" in response.waiting_for


async def test_a_named_topic_that_cannot_open_leaves_the_link_active(here):
    final(open_transactions=1)(here)
    assert (await here.promote("orders", force=True)).waiting_for
    assert (here.states, here.link.state) == ((FORCING, COPYING), LinkState.ACTIVE)


async def test_one_request_waits_for_the_abort_markers_and_reports_on_all_its_attempts(here):
    final(open_transactions=1)(here)
    here.source.logs["bills", 0]["end"] = 14
    here.reports["orders", 0]["source_end_offset"] = 17

    def write_markers(_):
        final(open_transactions=0)(here)
        here.reports["orders", 0].clear()  # A new leader has never reached the source.

    here.meanwhile["final report"] = write_markers
    response = await here.promote(force=True)
    assert (response.waiting_for, here.link.state) == (None, LinkState.PROMOTED)
    assert missing(response) == {"orders-0": 7, "orders-1": 0, "bills-0": 4}
    # A second seal would make the reports outdated that the attempts wait for.
    assert here.mirror().epoch == 2


async def test_after_an_election_a_topic_opens_at_the_end_of_its_new_leader(here):
    def elect(_):
        here.change("orders", leader=1, index=1)
        ours(high_watermark=9)(here)

    here.meanwhile["final report"] = elect
    response = await here.promote(force=True)
    assert (here.mirror().end_offsets, missing(response)["orders-1"], response.waiting_for) == ((10, 9), 1, None)


async def test_a_topic_that_the_link_creates_meanwhile_is_promoted_before_the_link_ends(here):
    def create(_):
        here.source.logs["new", 0] = {"start": 0, "end": 10}
        return asyncio.ensure_future(here.controller.follow_topics())

    tasks = []
    here.meanwhile["sealed"] = lambda _: tasks.append(create(here))
    response = await here.promote(force=True)
    await tasks[0]
    assert (response.waiting_for, here.mirror("new").state, here.link.state) == (None, PROMOTED, LinkState.PROMOTED)


@pytest.mark.parametrize(("node_id", "states"), [(3, (PROMOTED, FORCING)), (2, (FORCING, PROMOTED))])
async def test_a_silent_leader_does_not_keep_the_other_topics_waiting(here, node_id, states):
    here.alter_link(state=LinkState.PAUSED)
    here.silent.add(node_id)
    async with asyncio.timeout(FINAL_TIMEOUT_S):
        response = await here.promote(force=True)
    assert (here.states, "is not open" in response.waiting_for) == (states, True)


async def test_a_failure_of_the_commit_is_the_reason_to_wait(here):
    def time_out(_):
        here.meanwhile["decision"] = time_out
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "no majority")

    here.fence(3)
    # The first attempt meets an obstacle that lasts, but the later ones cannot tell whether it is still there.
    here.meanwhile["sealed"] = lambda _: here.meanwhile.update(decision=time_out)
    response = await here.promote("bills", force=True)
    assert (response.waiting_for, response.error_message, has_notes(response)) == ("no majority", None, True)


async def test_a_link_that_was_deleted_while_the_request_waited_is_not_found(here):
    assert here.controller.link == LINK
    topics = [DeleteTopic(topic_id=here.image.topic_ids[each]) for each in ("orders", "bills")]
    here.apply(*topics, RemoveLink(name=LINK.name))
    assert (await refusal(here.promote(force=True))).code is ErrorCode.RESOURCE_NOT_FOUND


@pytest.mark.parametrize(
    ("topics", "forcing", "counts_as_copy"),
    [((), ["bills"], True), ((), ["orders", "bills"], False), (("orders",), [], False)],
    ids=["begins", "continues", "one topic"],
)
async def test_a_whole_promotion_lets_the_source_revoke_rights_that_both_sides_had_at_its_beginning(
    here, topics, forcing, counts_as_copy
):
    for name in forcing:
        here.mark(name, state=FORCING)
    here.alter_link(copies_acls=True)
    here.apply(AddAcl(acl=ACLS[0]), NoteCopiedRights(link=LINK.name, are_copied=True, acls=ACLS[:1]))
    assert has_notes(await here.promote(*topics, force=True), "an ACL that the source has revoked")
    assert (ACLS[0] in here.image.origins) == counts_as_copy


@pytest.mark.parametrize("topics", [(), ("orders",)])
async def test_the_report_names_what_the_link_could_not_copy(here, topics):
    here.source.logs["a/b", 0] = {"end": 0}
    here.source.own_configs["unknown.here"] = "1"
    await here.controller.follow_topics()
    await here.controller.topics.configs.follow(await here.controller.mirrors())
    notes = "\n".join((await here.promote(*topics, force=True)).notes)
    assert ("topic 'a/b' of the source was not copied" in notes, "unknown.here" in notes) == (not topics, True)


async def test_the_report_says_that_groups_wait_for_a_coordinator(here):
    here.apply(DeleteTopic(topic_id=here.image.topic_ids[OFFSETS_TOPIC]))
    here.alter_link(groups=())
    assert has_notes(await here.promote("bills", force=True))
    here.create(OFFSETS_TOPIC, (1,), (3,))
    here.fence(3)
    assert has_notes(await here.promote(force=True), f"a partition of {OFFSETS_TOPIC} has no leader here")


def test_obstacles_that_need_the_operator_are_named_first():
    text = explained([Obstacle("a", "passes"), Obstacle("c", "lasts", lasts=True), Obstacle("b", "lasts", lasts=True)])
    assert [each.split("'")[1] for each in text.split("; ")] == ["b", "c", "a"]
