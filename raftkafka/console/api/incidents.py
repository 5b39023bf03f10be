"""Groups partition events with a common cause into incidents. Pure.

History is stored per partition, so a broker failure leaves an event in each of its partitions. Events with the same
cause and broker form one incident while they are at most `GAP_MS` apart and no partition repeats.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated, Final, NamedTuple

from raftkafka.client.admin.partition_history import cause_words, changes, known_cause
from raftkafka.console.api.schema import Says
from raftkafka.model.api.history import DescribePartitionHistoryResponse, PartitionEvent
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE
from raftkafka.model.slices import sliced

GAP_MS: Final = 5_000
TOPICS_MAX: Final = 20


@frozen
class TimelineEvent:
    time_ms: int
    topic: str
    partition: int
    leader: Annotated[int | None, Says("leader, epoch and ISR give the state after the event")]
    leader_epoch: int
    replicas: Annotated[tuple[int, ...], Says("those of today")]
    isr: tuple[int, ...]
    cause: Annotated[str, Says("as in `rk why --json`")]
    node_id: Annotated[int | None, Says("the broker that the cause is about")]
    text: str


@frozen
class Incident:
    time_ms: int
    until_ms: Annotated[int, Says("the time of its last event")]
    cause: Annotated[str, Says("as in `rk why --json`")]
    node_id: Annotated[int | None, Says("the broker that the cause is about")]
    text: str
    topics: Annotated[tuple[str, ...], Says(f"the first {TOPICS_MAX} by name")]
    partitions: int
    new_leaders: Annotated[int, Says("partitions that got a new leader")]
    without_leader: Annotated[int, Says("partitions that were left without a leader")]
    event: Annotated[TimelineEvent | None, Says("set if the incident concerns a single partition")]


class Past(NamedTuple):
    """An event of a partition, by its number in the partition's history."""

    topic: str
    partition: int
    history: DescribePartitionHistoryResponse
    number: int

    @property
    def event(self) -> PartitionEvent:
        return self.history.events[self.number]

    @property
    def has_new_leader(self) -> bool:
        return self.number > 0 and self.event.leader not in (NO_NODE, self.history.events[self.number - 1].leader)


def incidents_of(past: Iterable[Past]) -> list[Incident]:
    """Return incidents, oldest first. `past` must be sorted by time."""
    found: list[dict[tuple[str, int], Past]] = []
    latest: dict[tuple[int, int, str], dict[tuple[str, int], Past]] = {}
    for each in sliced(past):
        event = each.event
        about = (event.cause, event.node_id, each.topic if event.node_id == NO_NODE else "")
        partition = (each.topic, each.partition)
        group = latest.get(about)
        if group is None or partition in group or event.time_ms - next(reversed(group.values())).event.time_ms > GAP_MS:
            group = latest[about] = {}
            found.append(group)
        group[partition] = each
    return [_incident(list(group.values())) for group in sliced(found)]


def _incident(past: list[Past]) -> Incident:
    first = past[0].event
    return Incident(
        time_ms=first.time_ms,
        until_ms=past[-1].event.time_ms,
        cause=known_cause(first.cause).name.lower(),
        node_id=node_or_none(first.node_id),
        text=cause_words(first),
        topics=tuple(sorted({each.topic for each in past})[:TOPICS_MAX]),
        partitions=len(past),
        new_leaders=sum([each.has_new_leader for each in past]),
        without_leader=sum([each.event.leader == NO_NODE for each in past]),
        event=told(past[0]) if len(past) == 1 else None,
    )


def told(past: Past) -> TimelineEvent:
    event = past.event
    before = past.history.events[past.number - 1] if past.number else None
    return TimelineEvent(
        time_ms=event.time_ms,
        topic=past.topic,
        partition=past.partition,
        leader=node_or_none(event.leader),
        leader_epoch=event.leader_epoch,
        replicas=past.history.replicas,
        isr=event.isr,
        cause=known_cause(event.cause).name.lower(),
        node_id=node_or_none(event.node_id),
        text=f"{cause_words(event)}: {'; '.join(changes(before, event))}",
    )


def node_or_none(node_id: int) -> int | None:
    return None if node_id == NO_NODE else node_id
