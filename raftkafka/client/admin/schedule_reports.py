"""Finds schedules, and sums up what the leaders of their partitions say.

A report is most needed while something is broken. So a partition without an answer is a part of the result, and hides no other.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from raftkafka.client.admin.many import ask_each
from raftkafka.client.admin.waiting_records import DueOrder, NextRecord
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.schedules import DescribedSchedule
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE
from raftkafka.model.schedules import PREFIX, TARGET_CONFIG
from raftkafka.model.slices import sliced

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

Targets = Mapping[str, str | None]
"""The target of each schedule. It is None if the user may not see it."""


@frozen
class ScheduleReport:
    """One schedule. The figures leave out the `unanswered` partitions, each of which has its reason."""

    topic: str
    target: str | None
    described: Mapping[TopicPartition, DescribedSchedule]
    unanswered: Mapping[TopicPartition, str]

    @property
    def waiting(self) -> int:
        return sum(each.waiting for each in self.described.values())

    @property
    def late_ms(self) -> int:
        return max((each.late_ms for each in self.described.values()), default=0)

    @property
    def next_due_ms(self) -> int | None:
        return min((each.due_ms for partition in self.described.values() for each in partition.next), default=None)

    @property
    def obstacle(self) -> str | None:
        """The obstacle of the partition that is most late."""
        blocked = [each for each in self.described.values() if each.obstacle is not None]
        return max(blocked, key=lambda each: each.late_ms).obstacle if blocked else None


async def find_schedules(admin: Admin, topic: str | None = None) -> Targets:
    """All schedules that the user may describe, or `topic` if it is one, or else those that have it as their target.

    Without DESCRIBE_CONFIGS, a schedule is known only by the prefix of its name, or because it is `topic`. It may then be
    an ordinary topic after all, which `report_on` leaves out.
    """
    names = await admin.list_topics(include_internal=True)
    configured = await admin.describe_topic_config(TARGET_CONFIG, names)
    found: dict[str, str | None] = {}
    for name in names:
        if configured.get(name):
            found[name] = configured[name]
        elif name not in configured and name.startswith(PREFIX):
            found[name] = name.removeprefix(PREFIX)
    if topic is None:
        return found
    if topic in found:
        return {topic: found[topic]}
    if into := {name: target for name, target in found.items() if target == topic}:
        return into
    return {topic: None} if topic in names and topic not in configured else {}


async def report_on(admin: Admin, targets: Targets, *, wait_s: float | None = None) -> list[ScheduleReport]:
    """The reports by name. A leader gets `wait_s` to answer, or else the client's timeout. Raises ApiError."""
    topics = {each.name: each for each in await admin.known_topics(targets)}

    async def report(name: str) -> ScheduleReport | None:
        try:
            return await _report(admin, topics[name], targets[name], wait_s)
        except ApiError as error:
            if error.code is not ErrorCode.INVALID_TOPIC_EXCEPTION:
                raise
            return None

    return [each for each in await ask_each(report, sorted(topics)) if each is not None]


async def next_records(admin: Admin, reports: Iterable[ScheduleReport], limit: int) -> list[NextRecord]:
    """The records of these schedules that are due first. Raises ApiError."""
    return await DueOrder(admin, occupied(reports)).take(limit)


def occupied(reports: Iterable[ScheduleReport]) -> list[TopicPartition]:
    """The partitions in which records wait."""
    return [place for each in reports for place, described in each.described.items() if described.waiting]


def by_place(records: Iterable[NextRecord]) -> dict[TopicPartition, dict[int, NextRecord]]:
    """The records of each partition by their offsets, so that they can be fetched together. May pause."""
    found: dict[TopicPartition, dict[int, NextRecord]] = {}
    for each in sliced(records):
        found.setdefault(each.place, {})[each.offset] = each
    return found


async def _report(admin: Admin, topic: TopicMetadata, target: str | None, wait_s: float | None) -> ScheduleReport:
    by_leader: dict[int, list[TopicPartition]] = {}
    for each in topic.partitions:
        by_leader.setdefault(each.leader_id, []).append(TopicPartition(topic.name, each.partition))
    described: dict[TopicPartition, DescribedSchedule] = {}
    unanswered = dict.fromkeys(by_leader.pop(NO_NODE, ()), "there is no leader")

    async def ask(leader: int, places: list[TopicPartition]) -> None:
        try:
            described.update(await asyncio.wait_for(admin.describe_schedule(places, limit=1), wait_s))
        except (ApiError, TimeoutError) as error:
            if isinstance(error, ApiError) and error.code is not ErrorCode.REQUEST_TIMED_OUT:
                raise
            unanswered.update(dict.fromkeys(places, f"broker {leader} does not answer, or is still reading the log"))

    await asyncio.gather(*[ask(*each) for each in by_leader.items()])
    return ScheduleReport(
        topic=topic.name, target=target, described=described, unanswered=dict(sorted(unanswered.items()))
    )
