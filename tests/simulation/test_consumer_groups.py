"""A few seeds of the scenario `groups`, and for each of its checks a history that breaks the rule."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from random import Random
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.model.api.consumer_groups import ConsumerGroupHeartbeatResponse
from raftkafka.model.api.group_members import JoinGroupResponse, SyncGroupResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicId
from tests.simulation.consumer_groups import checks
from tests.simulation.consumer_groups.classic import Classic, noting_new_members
from tests.simulation.consumer_groups.consumer import Consumer
from tests.simulation.consumer_groups.history import (
    Commit,
    EpochSeen,
    Fenced,
    GroupHistory,
    Holding,
    OffsetRead,
    Place,
    Revoked,
    Stint,
    Target,
)
from tests.simulation.consumer_groups.log import Entry, compacted
from tests.simulation.consumer_groups.mutations import HUNTS
from tests.simulation.consumer_groups.scenario import SCENARIO
from tests.simulation.consumer_groups.topics import Subscription

E = ErrorCode
PLACE = Place(TopicId(b"t" * 16), 0)
ANN = Stint(label="ann", member_id="ann", instance_id="one", began_at=1.0, safe_until=9.0)
BOB = Stint(label="bob", member_id="bob", began_at=2.0, safe_until=9.0)
FIRST = Holding(stint=ANN, place=PLACE, asked_at=0.9, since=1.0, released_at=3.0)
SECOND = Holding(stint=BOB, place=PLACE, asked_at=3.5, since=4.0)
OLD = Commit(holding=FIRST, epoch=2, offset=1, sent_at=2.0, answered_at=2.1, code=E.NONE, visible_at=2.1)
NEW = Commit(holding=SECOND, epoch=3, offset=2, sent_at=5.0, answered_at=5.1, code=E.NONE, visible_at=5.1)
ZOMBIE = Commit(holding=FIRST, epoch=2, offset=3, sent_at=7.0, answered_at=7.1, code=E.STALE_MEMBER_EPOCH)
TARGETS = [Target(0.9, "ann", frozenset([PLACE])), Target(2.0, "ann", frozenset())]
SOUND = GroupHistory(
    stints=[ANN, BOB],
    holdings=[FIRST, SECOND],
    epochs=[EpochSeen(0.9, 1.0, ANN, 2), EpochSeen(1.9, 2.0, BOB, 3), EpochSeen(1.8, 2.1, None, 2)],
    fenced=[Fenced(9.5, ANN, E.UNKNOWN_MEMBER_ID)],
    revoked=[Revoked(1.5, 2.5, ANN, PLACE)],
    targets=TARGETS,
    commits=[OLD, NEW, ZOMBIE],
    reads=[OffsetRead(1.0, 1.1, PLACE, -1), OffsetRead(5.05, 5.2, PLACE, 1), OffsetRead(8.0, 8.1, PLACE, 2)],
)

WRONG: dict[str, tuple[str, dict[str, Any]]] = {
    "two holders": ("G1", {"holdings": [replace(FIRST, released_at=4.5), SECOND]}),
    "a member's epoch falls": ("G2", {"epochs": [EpochSeen(0.9, 1.0, ANN, 3), EpochSeen(1.9, 2.0, ANN, 2)]}),
    "the group's epoch falls": ("G2", {"epochs": [EpochSeen(0.9, 1.0, ANN, 3), EpochSeen(1.9, 2.0, None, 2)]}),
    "a zombie commits": ("G3", {"commits": [OLD, NEW, replace(ZOMBIE, code=E.NONE)]}),
    "no rest": ("G4", {"unsettled": ["nobody owns it"]}),
    "a removal within the session": ("G5", {"fenced": [Fenced(8.0, ANN, E.UNKNOWN_MEMBER_ID)]}),
    "an epoch is fenced": ("G5", {"fenced": [Fenced(9.5, ANN, E.FENCED_MEMBER_EPOCH)]}),
    "a holder's commit fails": ("G5", {"commits": [OLD, NEW, replace(ZOMBIE, holding=SECOND)]}),
    "a needless revocation": ("G6", {"targets": TARGETS[:1]}),
    "two members of one instance": ("G7", {"stints": [ANN, replace(BOB, instance_id="one")]}),
    "a lost offset": ("G8", {"reads": [OffsetRead(3.0, 3.1, PLACE, -1)]}),
    "a start in an old partition": ("G8", {"reads": [OffsetRead(0.1, 9.0, PLACE, 0)]}),
    "an added partition without a start": (
        "G8",
        {
            "grown_at": {PLACE._replace(partition=7): 3.0},
            "reads": [OffsetRead(4.0, 4.1, PLACE._replace(partition=7), -1)],
        },
    ),
    "an older offset": ("G8", {"reads": [OffsetRead(6.0, 6.1, PLACE, 1)]}),
    "a refused offset": ("G8", {"reads": [OffsetRead(8.0, 8.1, PLACE, 3)]}),
    "another group in the log": ("G9", {"loaded": ["epoch 3 and 4"]}),
}
ALLOWED: dict[str, dict[str, Any]] = {
    "a sound history": {},
    "a holder whose session has ended": {
        "holdings": [replace(FIRST, stint=replace(ANN, safe_until=3.9), released_at=6.0), SECOND]
    },
    "two holders of a deleted topic": {
        "holdings": [replace(FIRST, released_at=4.5), SECOND],
        "deleted_at": {PLACE.topic_id: 3.9},
    },
    "a commit in the current epoch": {"commits": [OLD, NEW, replace(ZOMBIE, code=E.NONE, may_be_current=True)]},
    "an offset without a response": {
        "commits": [OLD, NEW, replace(ZOMBIE, sent_at=2.5, code=None)],
        "reads": [OffsetRead(8.0, 8.1, PLACE, 3)],
    },
}


@pytest.mark.parametrize("name", WRONG)
def test_a_check_reports_its_violation(name: str) -> None:
    invariant, changes = WRONG[name]
    assert [each.split(":")[0] for each in checks.violations(replace(SOUND, **changes))] == [invariant]


@pytest.mark.parametrize("name", ALLOWED)
def test_what_the_protocol_allows_is_no_violation(name: str) -> None:
    assert checks.violations(replace(SOUND, **ALLOWED[name])) == []


def test_compaction_at_any_point_keeps_the_last_value_of_each_key() -> None:
    entries = [Entry(b"\0\5" + bytes([at % 3]), None if at in (4, 8) else bytes([at])) for at in range(9)]
    logs = [compacted(entries, Random(seed)) for seed in range(100)]
    for log in logs:
        last = {each.key: each.value for each in log}
        assert sorted(filter(None, last.values())) == [b"\6", b"\7"]
    assert {2, 3, 9} <= {len(each) for each in logs}


async def test_librdkafka_takes_back_a_regex_whose_heartbeat_had_no_response() -> None:
    """The coordinator may have stored the regex. The next heartbeat is not a full one."""
    group = Mock(now=0.0, session_s=9.0, rebalance_s=9.0, actions=Counter())
    member = Consumer(group, Random(1), label="ann", instance_id=None, kafka=True)
    member.style, member.is_librdkafka = "librdkafka", True
    member.random = Mock(random=lambda: 0.0)
    accepted = ConsumerGroupHeartbeatResponse(member_id=member.member_id, member_epoch=1, heartbeat_interval_ms=500)
    link = member.link = AsyncMock(ask=AsyncMock(side_effect=[accepted, None, accepted]))
    for subscription in (Subscription(("orders",)), Subscription((), "o.*"), Subscription(("orders",))):
        member.subscription = subscription
        await member._beat()
    last = link.ask.call_args.args[0]
    assert (last.subscribed_topic_names, last.subscribed_topic_regex) == (("orders",), "")
    assert last.topic_partitions is None


@pytest.mark.parametrize(
    ("added", "at", "ends"),
    [
        pytest.param("ann", 3.0, [2.0, 5.0], id="removed after its timeout"),
        pytest.param("ann", 1.0, [3.0], id="admitted again while it is still safe"),
        pytest.param("bob", 3.0, [5.0], id="late, but never removed"),
    ],
)
@pytest.mark.parametrize("generation", [2, 7, 8, 9])
async def test_a_classic_member_that_is_admitted_again_begins_a_new_stint(added, at, ends, generation):
    group = Mock(now=0.0, session_s=9.0, rebalance_s=2.0, actions=Counter(), history=GroupHistory())
    group.misbehaves.return_value = False
    member = Classic(group, Random(1), label="ann", instance_id=None, kafka=True)
    first = JoinGroupResponse(member_id="ann", leader="bob", generation_id=7)
    second = JoinGroupResponse(member_id="ann", leader="", generation_id=generation)
    member.link = AsyncMock(ask=AsyncMock(side_effect=[first, SyncGroupResponse(), second, SyncGroupResponse()]))
    await member._rebalance()
    group.now = at
    with noting_new_members(group):
        ConsumerMembership("app").add(added)
    await member._rebalance()
    assert [each.ends_at for each in group.history.stints] == ends


async def test_a_slow_first_join_is_no_second_admission():
    group = Mock(now=0.0, session_s=9.0, rebalance_s=2.0, actions=Counter(), history=GroupHistory())
    group.misbehaves.return_value = False
    member = Classic(group, Random(1), label="ann", instance_id=None, kafka=True)

    def responses():
        group.now = group.history.added_at["ann"] = 2.5
        for generation in (7, 8):
            yield JoinGroupResponse(member_id="ann", leader="", generation_id=generation)
            yield SyncGroupResponse()

    member.link = AsyncMock(ask=AsyncMock(side_effect=responses()))
    await member._rebalance()
    await member._rebalance()
    assert [each.ends_at for each in group.history.stints] == [4.5]


@pytest.mark.parametrize("seed", [1, 2, *[pytest.param(each, marks=pytest.mark.nightly) for each in range(3, 9)]])
def test_a_seed_breaks_nothing(seed: int) -> None:
    outcome = SCENARIO.simulate(seed, faults_s=4.0)
    assert not outcome.violations, f"make sim SCENARIO=groups SECONDS_OF_FAULTS=4 SEED={seed}: {outcome.violations}"
    assert outcome.actions["grants"]
    # A log with a flipped bit cannot be loaded.
    assert outcome.actions.get("logs loaded and compared") or outcome.faults.get("bit_flip")


def test_a_deliberate_bug_is_found() -> None:
    assert "G1" in HUNTS.detect("grant_what_is_not_released", 5).invariants
