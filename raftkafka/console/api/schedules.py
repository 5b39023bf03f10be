"""Delayed delivery: the records that wait in a schedule or for a target, and their cancellation."""

from __future__ import annotations

from dataclasses import replace
from http import HTTPStatus
from typing import Annotated, Final

from raftkafka.client.admin.schedule_reports import NextRecord, ScheduleReport, by_place, next_records, report_on
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.contents import Binary, Text, content
from raftkafka.console.api.routes import Call, NoQuery, Nothing, Routes
from raftkafka.console.api.schema import Says
from raftkafka.console.context import Context, or_none
from raftkafka.console.examining import decoded
from raftkafka.console.offsets import WAIT_S
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.record.iterate import Record

RECORDS_MAX: Final = 20
_SHOWN_BYTES: Final = 200


@frozen
class ScheduleSummary:
    topic: str
    target: Annotated[str | None, Says("null if only the configs tell it, and the caller may not see them")]
    waiting: int
    late_ms: Annotated[int, Says("the time since the oldest undelivered record was due")]
    obstacle: Annotated[str | None, Says("what delays the delivery")]
    unanswered: Annotated[tuple[int, ...], Says("partitions that the figures lack, because no leader has answered")]


@frozen
class ScheduledRecord:
    """A record that waits. `topic`, `partition` and `offset` are its place in the schedule."""

    topic: str
    partition: int
    offset: int
    due_ms: int
    refusal: Annotated[str | None, Says("why the target does not take it")]
    is_read: Annotated[bool, Says("false if key and value are unknown, as without READ on the schedule")]
    key: Text | Binary | None = None
    value: Text | Binary | None = None


@frozen
class Schedules:
    schedules: Annotated[tuple[ScheduleSummary, ...], Says("the topic itself, or the schedules that deliver to it")]
    next: Annotated[tuple[ScheduledRecord, ...], Says("the 20 records that are due first")]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/topics/{topic}/schedules", "The delayed records that wait in a schedule, or for its target")
async def get_schedules(call: Call[NoQuery, None]) -> Schedules:
    context = call.context
    topic = await context.broker.topic(call.path["topic"])
    if not (targets := context.broker.view.schedules_of(topic.name)):
        return Schedules(schedules=(), next=())
    admin = await context.admin()
    reports = await report_on(admin, targets, wait_s=WAIT_S)
    records = await next_records(admin, reports, RECORDS_MAX)
    shown = {each: _unread(each) for each in records}

    async def read(place: TopicPartition, waiting: dict[int, NextRecord]) -> None:
        async for record in admin.records_at(place, waiting):
            row = waiting[record.offset]
            shown[row] = await _with_content(context, shown[row], record, targets[place.topic])

    async with context.workload.whole_reads:
        for place, waiting in by_place(records).items():
            if context.broker.view.offers(AclOperation.READ, AclResourceType.TOPIC, place.topic):
                await or_none(read(place, waiting))
    return Schedules(schedules=tuple(map(_summary, reports)), next=tuple(shown.values()))


@ROUTES.add(
    "POST",
    "/topics/{topic}/partitions/{partition}/scheduled/{offset}/cancel",
    "Cancel a record that waits in a schedule",
    status=HTTPStatus.NO_CONTENT,
)
async def cancel_scheduled(call: Call[NoQuery, Nothing]) -> None:
    context, place = call.context, TopicPartition(call.path["topic"], call.path["partition"])
    await context.broker.partition(*place)
    await (await context.admin()).cancel_scheduled(place, call.path["offset"])


def _summary(report: ScheduleReport) -> ScheduleSummary:
    return ScheduleSummary(
        topic=report.topic,
        target=report.target,
        waiting=report.waiting,
        late_ms=report.late_ms,
        obstacle=report.obstacle,
        unanswered=tuple([each.partition for each in report.unanswered]),
    )


def _unread(waiting: NextRecord) -> ScheduledRecord:
    return ScheduledRecord(
        topic=waiting.place.topic,
        partition=waiting.place.partition,
        offset=waiting.offset,
        due_ms=waiting.due_ms,
        refusal=waiting.refusal,
        is_read=False,
    )


async def _with_content(context: Context, row: ScheduledRecord, record: Record, target: str | None) -> ScheduledRecord:
    (parts,) = await decoded(context, target or row.topic, [record], 0)
    key, value = content(record.key, _SHOWN_BYTES, parts.key), content(record.value, _SHOWN_BYTES, parts.value)
    return replace(row, is_read=True, key=key, value=value)
