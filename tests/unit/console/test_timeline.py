"""The timeline counts what it leaves out, and dates a leadership by its leader."""

from __future__ import annotations

from raftkafka.console.api.partitions import Named
from raftkafka.console.api.timeline import MomentQuery, TimelineQuery, moment, timeline
from raftkafka.metadata.image import Event, PartitionState
from raftkafka.model.api.history import Deletion
from raftkafka.model.api.history import PartitionCause as Cause
from raftkafka.model.ids import NO_NODE


def named(topic: str, index: int, *events: tuple[int, Cause, int]) -> Named:
    """Each event is (time, cause, leader), and has a leader epoch of its own."""
    history = tuple(
        Event(time_ms, cause, NO_NODE, leader, epoch, (leader,))
        for epoch, (time_ms, cause, leader) in enumerate(events)
    )
    return Named(topic, PartitionState(index=index, replicas=(1, 2), isr=(1,), history=history))


def state(partitions: list[Named], **query):
    return moment(partitions, MomentQuery(**query), has_controller=True)


def test_every_partition_is_counted_and_on_some_page() -> None:
    partitions = [named("t", each, (10, Cause.CREATED, 1)) for each in range(1_050)]
    first, last = state(partitions, at_ms=10), state(partitions, at_ms=10, offset=1_000)
    assert (first.total, len(first.partitions), last.partitions[-1].partition) == (1_050, 1_000, 1_049)
    assert state(partitions, at_ms=10, descending=True, limit=1).partitions[0].partition == 1_049


def test_a_leadership_goes_on_through_a_new_epoch() -> None:
    moved = named("t", 0, (10, Cause.CREATED, 1), (20, Cause.REASSIGNMENT, 1), (30, Cause.PREFERRED_ELECTION, 2))
    found = [state([moved], at_ms=each).partitions[0] for each in (25, 35)]
    assert [(each.since_ms, each.cause) for each in found] == [(10, "created"), (30, "preferred_election")]


def test_what_the_history_has_dropped_is_unknown() -> None:
    partitions = [named("old", 0, (20, Cause.LEADER_REPORTED, 1)), named("new", 0, (20, Cause.CREATED, 1))]
    before, after = state(partitions, at_ms=19), state(partitions, at_ms=20, sort="since")
    assert (before.total, before.forgotten) == (0, 1)
    assert [(each.since_ms, each.cause) for each in after.partitions] == [(20, "created"), (None, "unknown")]


def test_incidents_are_found_around_any_moment_with_the_deletions_among_them() -> None:
    partitions = [named(f"t{each}", 0, (each * 10, Cause.CREATED, 1)) for each in range(100)]

    def around(**query):
        found = timeline(partitions, [Deletion(505, "gone", 3)], TimelineQuery(limit=4, **query), now_ms=2_000)
        return found.earlier, [each.time_ms for each in found.incidents], found.later, sum(found.activity)

    assert around() == (97, [960, 970, 980, 990], 0, 103)
    assert around(around_ms=500) == (49, [490, 500, 505, 510], 48, 103)
    assert around(around_ms=0) == (0, [0, 10, 20, 30], 97, 103)
    assert around(from_ms=501, to_ms=509)[:3] == (0, [505], 0)
