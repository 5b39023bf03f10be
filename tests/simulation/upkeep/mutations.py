"""Deliberate bugs in balancing, repair, voter replacement and removal."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

from raftkafka.adapters.raft.voters import Quorum
from raftkafka.broker.controller import returning_voters
from raftkafka.broker.controller.absences import Absences
from raftkafka.broker.controller.returning_voters import Step
from raftkafka.metadata import moves, reassignment
from raftkafka.metadata.applying import departures
from raftkafka.metadata.balancing.layout import Layout
from raftkafka.metadata.decide import upkeep
from tests.simulation.detection import Bug, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.upkeep.scenario import SCENARIO


def repair_at_once() -> Bug:
    """A broker counts as absent as soon as it is fenced."""
    return _replaced(Absences, "__init__", lambda original: lambda self, absence_s: original(self, absence_s=0.0))


def repair_by_dropping_the_replica() -> Bug:
    """A plan takes the replica off a leaving broker, and finds it no successor."""

    def make(original: Any) -> Any:
        def plan(image: Any, aim: moves.Aim, *rest: Any) -> list[moves.Move]:
            return [
                each._replace(after=tuple(node for node in each.before if node not in aim.leaving) or each.after)
                if aim.leaving.intersection(each.before)
                else each
                for each in original(image, aim, *rest)
            ]

        return plan

    return _replaced(moves, "plan", make)


def finish_a_move_before_the_copy() -> Bug:
    """The new replica of a partition with one replica counts as in sync as soon as its move has begun."""

    def make(original: Any) -> Any:
        def settled(before: Any, after: Any, active: Any) -> Any:
            target = reassignment.target(after)
            if reassignment.in_progress(after) and len(target) == 1:
                after = replace(after, isr=tuple(dict.fromkeys((*after.isr, *target))))
            return original(before, after, active)

        return settled

    return _replaced(reassignment, "settled", make)


def ignore_machines() -> Bug:
    """A plan spreads replicas over racks only."""
    return _replaced(Layout, "crowding", lambda original: lambda self, *given: (0, original(self, *given)[1]))


def give_new_nodes_nothing() -> Bug:
    """Only the first brokers of a cluster start a balance."""

    def make(original: Any) -> Any:
        return lambda goals, aim, *, is_settled: original(goals, aim, is_settled=is_settled and not goals.sharing)

    return _replaced(upkeep, "automatic_goals", make)


@contextmanager
def unregister_a_broker_with_replicas() -> Iterator[None]:
    """A removal does not wait until the broker is empty."""

    def survey(original: Any) -> Any:
        def without_removed(image: Any, aim: moves.Aim, *rest: Any) -> moves.Survey:
            found = original(image, aim, *rest)
            for node_id in image.upkeep.removing:
                found.held[node_id] = 0
            return found

        return without_removed

    def decide(original: Any) -> Any:
        return lambda image, node_id, **named: original(replace(image, topics={}), node_id, **named)

    with (
        _replaced(moves, "survey", survey),
        _replaced(upkeep, "decide_unregister", decide),
        _replaced(departures, "sliced", lambda _: lambda rows: ()),
    ):
        yield


def forget_returning_voters_at_a_failover() -> Bug:
    """A new controller gives up on a voter whose old vote its predecessor has removed."""

    def make(original: Any) -> Any:
        def begin(self: Any) -> None:
            self.inherited = {each.node_id for each in self._store.image.upkeep.returning}
            original(self)

        return begin

    def step(original: Any) -> Any:
        def next_step(self: Any) -> Any:
            found = original(self)
            return (Step.FORGET, found[1]) if found and found[0] is Step.ADD and found[1] in self.inherited else found

        return next_step

    @contextmanager
    def both() -> Iterator[None]:
        owner = returning_voters.ReturningVoters
        with _replaced(owner, "begin", make), _replaced(owner, "_next_step", step):
            yield

    return both()


def count_the_vote_of_a_new_disk() -> Bug:
    """A voter's acknowledgements count whichever disk it has."""
    return _replaced(Quorum, "counts", lambda _: lambda self, node_id: node_id in self.others)


HUNTS = Hunts(
    SCENARIO,
    repair_at_once,
    repair_by_dropping_the_replica,
    finish_a_move_before_the_copy,
    ignore_machines,
    give_new_nodes_nothing,
    unregister_a_broker_with_replicas,
    forget_returning_voters_at_a_failover,
    count_the_vote_of_a_new_disk,
)
