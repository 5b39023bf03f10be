"""Tells what the deletion of topics or records would lose, for the question and the dry run.

The number of records includes transaction markers and compaction gaps.

Invariant: a figure that is hidden from the user, or that a broker does not tell in time, prevents no deletion.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Final, NamedTuple

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.extents import offsets_of
from raftkafka.client.admin.schedule_reports import ScheduleReport, find_schedules, report_on
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.operations.terminal.output import counted, no_partition

ALL_RECORDS: Final = -1
_WAIT_S: Final = 5.0
"""For each figure. The user waits for the question meanwhile."""


class Cut(NamedTuple):
    """The log start offsets of a partition before and after a deletion. Each is None if it is unknown."""

    start: int | None
    new_start: int | None

    @property
    def records(self) -> int | None:
        """An upper bound, which also counts transaction markers and the gaps of compaction."""
        return None if self.start is None or self.new_start is None else self.new_start - self.start


async def of_topics(admin: Admin, names: Sequence[str]) -> list[str]:
    """A phrase for each topic that exists, and for its schedules. Raises ApiError."""
    known = {each.name: each for each in await admin.known_topics(names)}
    cuts = await _cuts(admin, list(known.values()), ALL_RECORDS)
    schedules = await _schedules(admin, names)
    losses = []
    for name in dict.fromkeys(names):
        if name not in known:
            # It may exist by the time of the deletion, or only be unknown to this broker.
            losses.append(f"topic {name}, if it exists, with all its records")
            continue
        own = [cuts[TopicPartition(name, each.partition)] for each in known[name].partitions]
        text = f"topic {name} with {records_in(own)} in {counted(len(own), 'partition')}"
        for each in schedules:
            if each.topic == name:
                text += f"; {_waiting(each)} will never be delivered"
            elif each.target == name and each.topic not in names:
                text += f"; its schedule {each.topic} is emptied, and its {_waiting(each)} will never be delivered"
        losses.append(text)
    return losses


async def of_records(admin: Admin, name: str, partition: int | None, before: int) -> list[str]:
    """The phrase for the records that `cuts_of` finds. Raises ApiError."""
    cuts = await cuts_of(admin, name, partition, before)
    where = f"topic {name}" if partition is None else f"partition {name}-{partition}"
    records = records_in(cuts.values())
    if before == ALL_RECORDS:
        text = f"everything in {where}: {records}"
    else:
        text = f"everything below offset {before} in {'each partition of ' * (len(cuts) > 1)}{where}: {records}"
    for each in await _schedules(admin, [name]):
        if each.topic == name:
            text += f"; {'' if before == ALL_RECORDS and partition is None else 'up to '}{_waiting(each)}"
            text += " will never be delivered"
        else:
            text += f"; its schedule {each.topic} stays, and will still deliver {_waiting(each)}"
    return [text]


async def cuts_of(admin: Admin, name: str, partition: int | None, before: int) -> Mapping[TopicPartition, Cut]:
    """What DeleteRecords would do. Raises ApiError if the topic's partitions or policy do not allow it."""
    (topic,) = await admin.describe_topics([name])
    if partition is not None and partition >= len(topic.partitions):
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, no_partition(name, partition, len(topic.partitions)))
    if (await admin.describe_topic_config("cleanup.policy", [name])).get(name) == "compact":
        raise ApiError(ErrorCode.POLICY_VIOLATION, f"cleanup.policy of {name} does not include delete")
    return await _cuts(admin, [topic], before, only=partition)


def records_in(cuts: Collection[Cut]) -> str:
    counts = [each.records for each in cuts]
    return "an unknown number of records" if None in counts else counted(sum(filter(None, counts)), "record")


async def _cuts(
    admin: Admin, topics: Sequence[TopicMetadata], before: int, only: int | None = None
) -> dict[TopicPartition, Cut]:
    starts, ends = [await offsets_of(admin, topics, time, _WAIT_S) for time in (EARLIEST, LATEST)]
    cuts = {}
    for place in [TopicPartition(topic.name, each.partition) for topic in topics for each in topic.partitions]:
        if only not in (None, place.partition):
            continue
        start, end = starts.get(place), ends.get(place)
        if end is not None and before > end:
            raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE, f"{place} ends at {end}, before offset {before}")
        cuts[place] = Cut(start, end if before == ALL_RECORDS else max(before, start or 0))
    return cuts


async def _schedules(admin: Admin, names: Collection[str]) -> list[ScheduleReport]:
    """The schedules among these topics, and those that deliver to them."""
    try:
        found = await find_schedules(admin)
        concerned = {name: target for name, target in found.items() if name in names or target in names}
        return await report_on(admin, concerned, wait_s=_WAIT_S) if concerned else []
    except ApiError:
        return []


def _waiting(schedule: ScheduleReport) -> str:
    return (
        f"{schedule.waiting} or more waiting records"
        if schedule.unanswered
        else counted(schedule.waiting, "waiting record")
    )
