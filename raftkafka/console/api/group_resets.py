"""Previews and applies a reset of a group's offsets.

Invariant: previewed offsets are stored exactly, or not at all. They are refused once the group's offsets have changed.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from http import HTTPStatus
from typing import Annotated

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin import offset_resets
from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.group_descriptions import SHARE, GroupDescription
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.errors import HttpError, bad_request, unknown_topic
from raftkafka.console.api.routes import INT32_MAX
from raftkafka.console.api.schema import INT64_MAX, Natural, Range, Says, Size
from raftkafka.console.context import Context
from raftkafka.console.own_broker import partition_of
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced, sliced_sort


@frozen
class ResetTo:
    """The target of a reset; set one of the fields."""

    earliest: bool | None = None
    latest: bool | None = None
    offset: Annotated[int | None, Range()] = None
    timestamp_ms: Annotated[int | None, Range()] = None
    shift: Annotated[
        int | None,
        Range(-INT64_MAX, INT64_MAX),
        Says("the number of records to move forward; a negative number moves back"),
    ] = None


@frozen
class ResetOffset:
    topic: Annotated[str, Size(1, 1_000)]
    partition: Annotated[int, Range(0, INT32_MAX)]
    before: Annotated[int | None, Range()]
    after: Natural


@frozen
class Reset:
    """Give either `to`, or the `offsets` of a preview."""

    topic: Annotated[str | None, Size(1, 1_000), Says("null: all in which the group has offsets")] = None
    partitions: Annotated[
        tuple[Annotated[int, Range(0, INT32_MAX)], ...] | None, Size(1, 10_000), Says("null: all")
    ] = None
    to: ResetTo | None = None
    dry_run: Annotated[bool, Says("preview the result without applying it")] = False
    offsets: Annotated[
        tuple[ResetOffset, ...] | None, Size(1, 100_000), Says("refused with 409 unless the group is still at `before`")
    ] = None


@frozen
class ResetOffsets:
    offsets: tuple[ResetOffset, ...]


class _GroupOffsets:
    """The commits of a consumer group, or the start offsets of a share group. The calls raise ApiError."""

    def __init__(self, admin: Admin, group: GroupDescription) -> None:
        self.name = group.group_id
        self._admin = admin
        self._is_shared = group.group_type == SHARE

    async def read(self, places: Sequence[TopicPartition] | None) -> dict[TopicPartition, int]:
        if self._is_shared:
            shared = await self._admin.list_share_group_offsets(self.name, places)
            return {place: each.start_offset for place, each in shared.items() if each.start_offset is not None}
        committed = await self._admin.list_consumer_group_offsets(self.name, places)
        return {place: each.offset for place, each in committed.items()}

    async def targets(
        self, places: Sequence[TopicPartition], to: offset_resets.OffsetReset
    ) -> dict[TopicPartition, int]:
        """Refuses a group with members."""
        reset = self._admin.reset_share_group_offsets if self._is_shared else self._admin.reset_consumer_group_offsets
        return await reset(self.name, places, to, dry_run=True)

    async def store(self, offsets: Mapping[TopicPartition, int]) -> None:
        alter = self._admin.alter_share_group_offsets if self._is_shared else self._admin.alter_consumer_group_offsets
        await alter(self.name, offsets)


async def reset(context: Context, group: GroupDescription, wanted: Reset) -> ResetOffsets:
    offsets = _GroupOffsets(await context.admin(), group)
    if wanted.offsets is not None:
        if (wanted.to, wanted.topic, wanted.partitions) != (None, None, None):
            raise bad_request("body.offsets: give them without to, topic and partitions")
        await _apply(context, offsets, wanted.offsets, dry_run=wanted.dry_run)
        return ResetOffsets(offsets=wanted.offsets)
    to = _target(wanted.to or ResetTo())
    places = await _places(context, offsets, wanted, to)
    before, after = await offsets.read(places), await offsets.targets(places, to)
    if not wanted.dry_run:
        await offsets.store(after)

    def rows() -> list[ResetOffset]:
        return [
            ResetOffset(topic=each.topic, partition=each.partition, before=before.get(each), after=after[each])
            for each in sliced(sliced_sort(places))
        ]

    return ResetOffsets(offsets=tuple(await in_slices(rows)))


async def _places(
    context: Context, offsets: _GroupOffsets, wanted: Reset, to: offset_resets.OffsetReset
) -> list[TopicPartition]:
    if wanted.topic is not None:
        topics = [await context.broker.topic(wanted.topic)]
    elif wanted.partitions is not None:
        raise bad_request("body.partitions: they need a topic")
    elif not (stored := await offsets.read(None)):
        raise bad_request(f"group {offsets.name!r} has no offsets yet, so name a topic")
    elif isinstance(to, offset_resets.ShiftBy):
        return list(stored)
    else:
        topics = await context.broker.known(sorted({each.topic for each in stored}))
    return await in_slices(
        lambda: [
            TopicPartition(topic.name, partition_of(topic, number).partition)
            for topic in topics
            for number in sliced(dict.fromkeys(wanted.partitions or range(len(topic.partitions))))
        ]
    )


async def _apply(context: Context, offsets: _GroupOffsets, rows: Sequence[ResetOffset], *, dry_run: bool) -> None:
    topics = {each.name: each for each in await context.broker.known(sorted({each.topic for each in rows}))}

    def place_of(row: ResetOffset) -> TopicPartition:
        if row.topic not in topics:
            raise unknown_topic(row.topic)
        return TopicPartition(row.topic, partition_of(topics[row.topic], row.partition).partition)

    previewed = await in_slices(lambda: {place_of(each): each for each in sliced(rows)})
    if len(previewed) < len(rows):
        raise bad_request("body.offsets: a partition is named twice")
    places, after = list(previewed), {place: each.after for place, each in previewed.items()}
    possible = await offsets.targets(places, offset_resets.ToOffsets(offsets=after))
    current = await offsets.read(places)
    if moved := next((place for place, each in previewed.items() if current.get(place) != each.before), None):
        if current == after:
            return  # this request was applied before, perhaps through another node
        raise _changed(f"the offset of group {offsets.name!r} in {moved} has changed since the preview")
    if lost := next((place for place in places if possible[place] != after[place]), None):
        raise _changed(f"{lost} no longer has offset {after[lost]}")
    if not dry_run:
        await offsets.store(after)


def _changed(what: str) -> HttpError:
    return HttpError(HTTPStatus.CONFLICT, "OFFSETS_CHANGED", f"{what}. Nothing was reset; preview again")


def _target(to: ResetTo) -> offset_resets.OffsetReset:
    chosen: list[offset_resets.OffsetReset] = []
    if to.earliest:
        chosen.append(offset_resets.ToEarliest())
    if to.latest:
        chosen.append(offset_resets.ToLatest())
    if to.offset is not None:
        chosen.append(offset_resets.ToOffset(offset=to.offset))
    if to.timestamp_ms is not None:
        chosen.append(offset_resets.ToTimestamp(timestamp_ms=to.timestamp_ms))
    if to.shift is not None:
        chosen.append(offset_resets.ShiftBy(count=to.shift))
    if len(chosen) != 1:
        raise bad_request("body.to: give one of earliest, latest, offset, timestamp_ms and shift")
    return chosen[0]
