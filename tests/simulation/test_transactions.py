"""Runs transactions under faults, and tests that each check detects its violation."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from random import Random
from typing import Any

import pytest

from raftkafka.broker.membership.registration import Registration
from raftkafka.coordinators.transactions.marker_writing import MarkerSender
from tests.simulation.run import Run
from tests.simulation.transactions import checks
from tests.simulation.transactions.client import PARTITIONS, TOPIC, Client, Kind
from tests.simulation.transactions.history import (
    Ended,
    Given,
    MarkerSeen,
    OffsetSeen,
    Outcome,
    Repeated,
    Scanned,
    Seen,
    StableOffset,
    TxnHistory,
)
from tests.simulation.transactions.mutations import HUNTS
from tests.simulation.transactions.scenario import SCENARIO
from tests.simulation.workload import create_topic

ONE, TWO = b"shop/1/0", b"shop/1/1"
DONE = Ended(
    at=2.0,
    asked_at=1.0,
    client="shop#1",
    name="shop",
    number=1,
    outcome=Outcome.COMMITTED,
    values=((0, ONE), (2, TWO)),
    offset=1,
)
ABORTED = DONE._replace(outcome=Outcome.ABORTED)
SHOWN = {0: [ONE], 1: [], 2: [TWO]}
NOTHING: dict[int, list[bytes]] = {0: [], 1: [], 2: []}
INIT = Given(at=0.5, name="shop", client="shop#1", producer_id=7, epoch=3, by_init=True)
MARKER = MarkerSeen(
    node="node1", partition="ledger-0", offset=5, producer_id=7, epoch=4, commits=True, coordinator_epoch=2
)


def history_of(**given: Any) -> TxnHistory:
    return replace(TxnHistory(final=SHOWN, final_offsets={"shop": 1}, ended=[DONE], given=[INIT]), **given)


WRONG: dict[str, tuple[Callable[[TxnHistory], Iterator[str]], TxnHistory]] = {
    "a part of a commit": (checks.whole_or_nothing, history_of(final={**SHOWN, 2: []})),
    "an abort that shows": (checks.whole_or_nothing, history_of(ended=[ABORTED])),
    "a commit without its offset": (checks.whole_or_nothing, history_of(final_offsets={"shop": -1})),
    "an offset without its commit": (checks.whole_or_nothing, history_of(ended=[ABORTED], final=NOTHING)),
    "records of no transaction": (checks.whole_or_nothing, history_of(ended=[], final_offsets={})),
    "a record twice": (
        checks.exactly_the_committed,
        history_of(seen=[Seen(1.0, "c1", 0, offset, ONE) for offset in (3, 4)]),
    ),
    "an offset that falls": (
        checks.stable_offsets,
        history_of(stable=[StableOffset(1.0, "node1", "ledger-0", 0, stable, 9) for stable in (5, 4)]),
    ),
    "an offset above the watermark": (
        checks.stable_offsets,
        history_of(stable=[StableOffset(1.0, "node1", "ledger-0", 0, 5, 4)]),
    ),
    "two outcomes": (
        checks.decided_once,
        history_of(
            given=[INIT._replace(epoch=4, by_init=False)],
            markers=[MARKER, MARKER._replace(partition="ledger-1", commits=False)],
        ),
    ),
    "a commit after a successor": (checks.fenced, history_of(given=[INIT, INIT._replace(client="shop#2", at=0.9)])),
    "a deposed coordinator": (
        checks.deposed_coordinators,
        history_of(markers=[MARKER, MARKER._replace(offset=6, coordinator_epoch=1)]),
    ),
    "an offset of an abort": (
        checks.offsets_after_the_commit,
        history_of(ended=[ABORTED], offsets=[OffsetSeen(1.0, 1.1, "shop", 1, stable=False)]),
    ),
    "an offset that is late": (
        checks.offsets_after_the_commit,
        history_of(offsets=[OffsetSeen(3.0, 3.1, "shop", -1, stable=True)]),
    ),
    "one producer for two": (checks.one_producer_each, history_of(given=[INIT, INIT._replace(client="shop#2")])),
    "another answer": (checks.same_answer, history_of(repeated=[Repeated(1.0, "shop#1", "EndTxn 1", (7, 4), (7, 5))])),
    "a replica that is wrong": (
        checks.replicas_know,
        history_of(scanned=[Scanned("node1", "ledger-0", (5, []), (6, []))]),
    ),
    "a transaction that stays open": (checks.heals, history_of(not_healed="open")),
}


@pytest.mark.parametrize("name", WRONG)
def test_a_check_sees_what_it_is_there_for(name: str) -> None:
    check, history = WRONG[name]
    assert list(check(history))


def test_a_sound_history_has_no_violation() -> None:
    seen = [Seen(1.0, "c1", 0, 3, ONE), Seen(1.0, "c1", 2, 3, TWO)]
    offsets = [OffsetSeen(0.1, 0.2, "shop", -1, stable=True), OffsetSeen(3.0, 3.1, "shop", 1, stable=True)]
    assert checks.violations(history_of(seen=seen, offsets=offsets, markers=[MARKER])) == []


@pytest.mark.parametrize(
    "seed", [1, pytest.param(2, marks=pytest.mark.nightly), pytest.param(3, marks=pytest.mark.release)]
)
def test_a_seed_breaks_nothing(seed: int) -> None:
    outcome = SCENARIO.simulate(seed, faults_s=4.0)
    assert not outcome.violations, (
        f"make sim SCENARIO=transactions SECONDS_OF_FAULTS=4 SEED={seed}: {outcome.violations}"
    )
    assert outcome.acknowledged


def test_a_transaction_completes_when_the_lease_of_its_coordinator_returns(monkeypatch: pytest.MonkeyPatch) -> None:
    """The lease lapses once the markers are written. The leader epoch stays, so no successor finishes the work."""
    world, history = Run(SCENARIO, 1).world, TxnHistory()
    end, has_lease, lapses = MarkerSender.end, Registration.has_lease, []

    async def end_and_lapse(self: MarkerSender, *given: Any, **named: Any) -> None:
        await end(self, *given, **named)
        lapses.append(world.loop.now + 0.1)

    monkeypatch.setattr(MarkerSender, "end", end_and_lapse)
    monkeypatch.setattr(Registration, "has_lease", lambda self: has_lease(self) and world.loop.now > max([0, *lapses]))

    async def transact() -> None:
        await create_topic(world, Random(1), TOPIC, num_partitions=PARTITIONS)
        client = Client(world, history, Random(1), name="shop", label="shop", kind=Kind(False, 2))
        await client.init()
        for number in (1, 2):
            await client.run(number, commits=True, writes=1, offset=False)

    async def run() -> None:
        for node_id in world.nodes:
            world.boot(node_id)
        assert await world.until(world.ready, timeout_s=20)
        await world.as_client(transact())

    assert world.run(run()).unexpected == []
    assert [each.outcome for each in history.ended] == [Outcome.COMMITTED] * 2


def test_a_deliberate_bug_is_found() -> None:
    found = HUNTS.detect("lose_a_marker", 5)
    assert found.seeds is not None
