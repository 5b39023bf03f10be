"""A few seeds of the scenario `shares`, and for each of its checks a history that breaks the rule."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import partial
from math import inf
from random import Random
from typing import Any

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.model import dead_letters
from raftkafka.model.api.share_fetch import RECORD_LIMIT, AcknowledgeType
from raftkafka.model.api.share_groups import ShareGroupHeartbeat
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import MemberId
from raftkafka.model.topics import OFFSETS_TOPIC
from tests.simulation.run import Run
from tests.simulation.shares import checks
from tests.simulation.shares.history import (
    Acknowledged,
    Call,
    Deletion,
    Delivered,
    Lag,
    Letter,
    Logged,
    Reset,
    Rules,
    Session,
    ShareHistory,
    Stored,
    Unfinished,
)
from tests.simulation.shares.mutations import HUNTS
from tests.simulation.shares.operator import Operator
from tests.simulation.shares.queue import GROUP, TOPIC, Coordinator
from tests.simulation.shares.scenario import SCENARIO, ShareGroup
from tests.simulation.shares.session import ShareSession

A, E = AcknowledgeType, ErrorCode
ANN = Session(member="ann", host="node1", alive_at=20.0)
BOB = Session(member="bob", host="node1", alive_at=20.0)
RULES = Rules(lock_s=3.0, limit=3, has_letters=True, is_read_committed=True)


def got(session: Session, sent_at: float, offset: int, number: int = 1) -> Delivered:
    return Delivered(Call(session=session, sent_at=sent_at, at=sent_at + 0.2), 0, offset, number, b"job")


def said(session: Session, sent_at: float, types: dict[int, A], code: E | None = E.NONE) -> Acknowledged:
    return Acknowledged(
        call=Call(session=session, sent_at=sent_at, at=sent_at + 0.2), partition=0, types=types, code=code
    )


def state(at: float, number: int, next_offset: int, unfinished: dict[int, Unfinished] | None = None) -> Stored:
    return Stored(at, 1, "claim", number, next_offset, unfinished or {})


# Ann gets three records. She accepts the first, rejects the second, and releases the third, which Bob gets next.
LOG = [Logged(at=0.5, decided_at=0.5, base_offset=each, value=b"job") for each in range(4)]
DELIVERED = [got(ANN, 1.0, 0), got(ANN, 1.0, 1), got(ANN, 1.0, 2), got(BOB, 4.0, 2, 2)]
ACK = said(ANN, 2.0, {0: A.ACCEPT, 1: A.REJECT, 2: A.RELEASE})
STATES = [
    Stored(0.6, 1, "claim"),
    state(0.7, 1, 0),
    state(2.1, 2, 3, {1: Unfinished(1, has_failed=True), 2: Unfinished(1)}),
    state(3.0, 3, 3, {2: Unfinished(1)}),
]
LETTER = Letter(2.5, 0, 1, None, {dead_letters.TOPIC: TOPIC.encode(), dead_letters.GROUP: GROUP.encode()})
LAG = Lag(5.0, 5.1, 0, 2, 2, range(4))
SOUND = ShareHistory(
    rules=RULES,
    delivered=DELIVERED,
    acknowledged=[ACK],
    lags=[LAG],
    leaders={(0, 1): "node1", (0, 2): "node2"},
    logs={0: LOG},
    states={0: STATES},
    letters=[LETTER],
)
FINISHED = state(6.1, 4, 3)
LATE_START = {"states": {0: [STATES[0], state(0.7, 1, 2)]}, "delivered": [], "acknowledged": [], "letters": []}
NEW_LEADER = STATES[-1]._replace(at=4.5, leader_epoch=2, claim="new", number=0)


def then(*states: Stored) -> dict[str, Any]:
    return {"states": {0: [*STATES, *states]}}


def also(*more: Delivered | Acknowledged) -> dict[str, Any]:
    return {
        "delivered": [*DELIVERED, *[each for each in more if isinstance(each, Delivered)]],
        "acknowledged": [ACK, *[each for each in more if isinstance(each, Acknowledged)]],
    }


WRONG: dict[str, tuple[str, dict[str, Any]]] = {
    "a record vanishes": ("S1", then(FINISHED)),
    "a refused acknowledgement counts": ("S1", then(FINISHED) | also(said(BOB, 6.0, {2: A.ACCEPT}, E.INVALID_REQUEST))),
    "a record fails early": ("S1", then(state(6.1, 4, 3, {2: Unfinished(1, has_failed=True)}))),
    "earliest starts late": ("S1", LATE_START),
    "an added partition starts late": ("S1", LATE_START | {"rules": Rules(reset_policy="latest"), "added": {0}}),
    "an acquired record is missing": ("S1", also(got(ANN, 6.0, 3)._replace(value=None))),
    "records remain": ("S1", {"undone": ["0 is at 2 of 4"]}),
    "two holders": ("S2", also(got(ANN, 6.0, 2, 3))),
    "a renewal is ignored": ("S2", also(said(BOB, 6.0, {2: A.RENEW}), got(ANN, 8.0, 2, 3))),
    "a former holder renews": ("S2", also(said(ANN, 6.0, {2: A.RENEW}))),
    "the holder is refused": ("S2", also(said(BOB, 6.0, {2: A.ACCEPT}, E.INVALID_RECORD_STATE))),
    "an accepted record returns": ("S3", also(got(BOB, 6.0, 0, 2))),
    "a rejected record returns": ("S3", also(got(BOB, 6.0, 1, 2))),
    "the start offset falls": ("S4", then(state(6.1, 4, 3, {0: Unfinished(1), 2: Unfinished(1)}))),
    "a stored count falls": ("S4", then(state(6.1, 4, 3, {2: Unfinished(0)}))),
    "a count is repeated": ("S4", also(got(ANN, 8.0, 2, 2))),
    "a count exceeds the limit": ("S4", also(got(ANN, 8.0, 2, 4))),
    "a record above the watermark": ("S5", also(got(ANN, 6.0, 4))),
    "a record that was truncated": ("S5", also(got(ANN, 6.0, 3)._replace(value=b"other"))),
    "an aborted record": ("S5", {"logs": {0: [replace(LOG[0], is_aborted=True), *LOG[1:]]}}),
    "an undecided record": ("S5", {"logs": {0: [replace(LOG[0], decided_at=9.0), *LOG[1:]]}}),
    "a void claim stores": ("S6", then(NEW_LEADER, STATES[-1]._replace(at=6.0, number=4))),
    "a deposed leader delivers": ("S6", then(NEW_LEADER) | also(got(ANN, 6.0, 3))),
    "an acknowledgement is not stored": ("S6", also(said(BOB, 6.0, {2: A.ACCEPT}))),
    "a reset is not stored": ("S6", {"resets": [Reset(6.0, 6.2, 0, 0)]}),
    "a reset without an operator": ("S6", then(Stored(6.0, next_offset=0))),
    "too many unfinished records": ("S7", {"rules": RULES._replace(locks_max=1)}),
    "a back-off is cut short": ("S7", {"rules": RULES._replace(backoff_s=2.5)}),
    "a session remains": ("S7", {"unbounded": ["1 session"]}),
    "no letter": ("S8", {"letters": []}),
    "a late letter": ("S8", {"letters": [LETTER._replace(at=3.5)]}),
    "a letter for an accepted record": ("S8", {"letters": [LETTER, LETTER._replace(offset=0)]}),
    "a letter without the value": ("S8", {"rules": RULES._replace(copies_records=True)}),
    "a rejected record is dropped": ("S8", then(FINISHED) | also(said(BOB, 6.0, {2: A.REJECT}))),
    "a wrong lag": ("S9", {"lags": [LAG._replace(lag=3)]}),
}
ALLOWED: dict[str, dict[str, Any]] = {
    "a sound history": {},
    "a deleted record is finished": then(FINISHED) | {"deletions": [Deletion(6.0, 0, 3)]},
    "an acknowledgement without a response counts": then(FINISHED) | also(said(BOB, 6.0, {2: A.ACCEPT}, None)),
    "latest starts late": LATE_START | {"rules": Rules(reset_policy="latest")},
    "a closed session adds no back-off": {
        "rules": RULES._replace(backoff_s=1.9),
        "delivered": [*DELIVERED[:3], got(replace(BOB, alive_at=4.0), 4.0, 2, 2), got(ANN, 4.5, 2, 3)],
    },
    "a lock ends": also(got(ANN, 7.0, 2, 3)),
    "a new leader repeats a delivery": then(NEW_LEADER) | also(got(replace(ANN, host="node2"), 6.0, 2, 2)),
    "an acknowledgement below the start offset": also(said(BOB, 6.0, {0: A.ACCEPT})),
    "a reset brings a record back": then(Stored(6.0, 1, next_offset=0), Stored(6.5, 1, "new", 0, 0))
    | also(got(BOB, 7.0, 0))
    | {"resets": [Reset(5.9, inf, 0, 0)]},
}


@pytest.mark.parametrize("name", WRONG)
def test_a_check_reports_its_violation(name: str) -> None:
    invariant, changes = WRONG[name]
    assert {each.split(":")[0] for each in checks.violations(replace(SOUND, **changes))} == {invariant}


@pytest.mark.parametrize("name", ALLOWED)
def test_what_the_protocol_allows_is_no_violation(name: str) -> None:
    assert checks.violations(replace(SOUND, **ALLOWED[name])) == []


def test_a_node_that_is_deposed_as_leader_and_as_coordinator_delivers_nothing() -> None:
    """Its lease is still valid, so only a write shows that it has a successor."""
    rules = Rules(lock_s=2.0)
    queue = Run(replace(SCENARIO, features=(partial(ShareGroup, **rules._asdict()),)), 1).feature(ShareGroup).queue
    world, queue.mischief = queue.world, 0.0
    random, first = Random(1), frozenset([0])
    both = [TopicPartition(TOPIC, 0), TopicPartition(OFFSETS_TOPIC, 0)]

    async def run() -> None:
        for node_id in world.nodes:
            world.boot(node_id)
        assert await world.until(world.ready, timeout_s=20)
        await world.as_client(work())

    async def work() -> None:
        operator, coordinator = Operator(queue, random), Coordinator(queue.links(random, kafka=False))
        await operator.admin.start()
        await operator.set_up()
        join = ShareGroupHeartbeat(
            group_id=GROUP, member_id=MemberId("ann"), member_epoch=0, subscribed_topic_names=(TOPIC,)
        )
        while await coordinator.ask(join) is None:
            pass
        async with Producer(world.bootstrap, random=random) as producer:
            await asyncio.gather(*[producer.send(TOPIC, b"job", partition=0, timestamp_ms=1) for _ in range(2)])
        controller = next(each.node_id for each in world.nodes.values() if each.node.parts.consensus.is_leader)
        old, new = [each for each in world.nodes if each != controller]
        await operator.admin.alter_partition_reassignments({each: [old, new, controller] for each in both})
        await operator.admin.elect_leaders(partitions=both)
        await asyncio.sleep(0.3)
        ann = ShareSession(queue, random, member_id=MemberId("ann"), node_id=old, kafka=False)
        bob = ShareSession(queue, random, member_id=MemberId("bob"), node_id=new, kafka=False)
        assert len(await ann.fetch(first, {}, max_records=1, acquire_mode=RECORD_LIMIT)) == 1

        hosts = [f"node{each}" for each in (new, controller)]
        world.network.sever([way for each in hosts for way in ((f"node{old}", each), (each, f"node{old}"))])
        async with Admin(f"node{controller}:9092", random=random) as admin:
            await admin.alter_partition_reassignments({each: [new, controller] for each in both})
        await asyncio.sleep(0.1)
        assert len(await bob.fetch(first, {})) == 2
        await bob.acknowledge({0: {0: A.ACCEPT, 1: A.ACCEPT}})
        assert queue.history.acknowledged[-1].code is E.NONE
        assert world.nodes[old].node.parts.registration.has_lease()
        assert await ann.fetch(first, {}) == []

    assert world.run(run()).unexpected == []


@pytest.mark.parametrize("seed", [1, *[pytest.param(each, marks=pytest.mark.nightly) for each in range(3, 9)]])
def test_a_seed_breaks_nothing(seed: int) -> None:
    outcome = SCENARIO.simulate(seed)
    assert not outcome.violations, f"make sim SCENARIO=shares SEED={seed}: {outcome.violations}"
    assert outcome.actions["lags read"]


def test_a_deliberate_bug_is_found() -> None:
    assert "S6" in HUNTS.detect("confirm_before_it_is_stored", 5).invariants
