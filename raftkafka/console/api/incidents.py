"""Groups partition events with a common cause into incidents. Pure.

History is stored per partition, so a broker failure leaves an event in each of its partitions. Events with the same
cause and broker form one incident while they are at most `GAP_MS` apart and no partition repeats.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Final, NamedTuple

from raftkafka.client.admin.partition_history import cause_words, changes, known_cause
from raftkafka.console.api.partitions import node_or_none
from raftkafka.console.api.schema import Says
from raftkafka.model.api.history import Deletion, PastEvent
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE
from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.ports.caller_view import PartitionView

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
    cause: Annotated[str, Says("as in `rk why --json`, or topic_deleted")]
    node_id: Annotated[int | None, Says("the broker that the cause is about")]
    text: str
    topic_count: int
    topics: Annotated[tuple[str, ...], Says(f"the first {TOPICS_MAX} by name")]
    partitions: int
    new_leaders: Annotated[int, Says("partitions that got a new leader")]
    without_leader: Annotated[int, Says("partitions that were left without a leader")]
    event: Annotated[TimelineEvent | None, Says("set if the incident concerns a single partition")]


class Past(NamedTuple):
    """An event of a partition, by its number in the partition's history."""

    topic: str
    partition: PartitionView
    number: int
    event: PastEvent

    @property
    def before(self) -> PastEvent | None:
        return self.partition.history[self.number - 1] if self.number else None

    @property
    def has_new_leader(self) -> bool:
        return (before := self.before) is not None and self.event.leader not in (NO_NODE, before.leader)


def grouped(past: Sequence[Past]) -> list[list[Past]]:
    """Return the events of each incident, oldest first. `past` must be sorted by time. May pause."""
    found: list[list[Past]] = []
    latest: dict[tuple[int, int, str], tuple[list[Past], set[tuple[str, int]]]] = {}
    for each in sliced_sparsely(past):
        event = each.event
        about = (event.cause, event.node_id, each.topic if event.node_id == NO_NODE else "")
        partition = (each.topic, each.partition.index)
        group, partitions = latest.get(about) or ([], set())
        if not group or partition in partitions or event.time_ms - group[-1].event.time_ms > GAP_MS:
            group, partitions = latest[about] = [], set()
            found.append(group)
        group.append(each)
        partitions.add(partition)
    return found


def incident_of(past: list[Past]) -> Incident:
    """May pause."""
    first = past[0].event
    topics = sorted({each.topic for each in past})
    return Incident(
        time_ms=first.time_ms,
        until_ms=past[-1].event.time_ms,
        cause=known_cause(first.cause).name.lower(),
        node_id=node_or_none(first.node_id),
        text=cause_words(first),
        topic_count=len(topics),
        topics=tuple(topics[:TOPICS_MAX]),
        partitions=len(past),
        new_leaders=sum([each.has_new_leader for each in sliced(past)]),
        without_leader=sum([each.event.leader == NO_NODE for each in past]),
        event=told(past[0]) if len(past) == 1 else None,
    )


def incident_of_deletion(deletion: Deletion) -> Incident:
    return Incident(
        time_ms=deletion.time_ms,
        until_ms=deletion.time_ms,
        cause="topic_deleted",
        node_id=None,
        text="the topic was deleted",
        topic_count=1,
        topics=(deletion.topic,),
        partitions=deletion.partitions,
        new_leaders=0,
        without_leader=0,
        event=None,
    )


def told(past: Past) -> TimelineEvent:
    event = past.event
    return TimelineEvent(
        time_ms=event.time_ms,
        topic=past.topic,
        partition=past.partition.index,
        leader=node_or_none(event.leader),
        leader_epoch=event.leader_epoch,
        replicas=past.partition.replicas,
        isr=event.isr,
        cause=known_cause(event.cause).name.lower(),
        node_id=node_or_none(event.node_id),
        text=f"{cause_words(event)}: {'; '.join(changes(past.before, event))}",
    )
