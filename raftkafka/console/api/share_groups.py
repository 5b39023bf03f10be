"""What only share groups have: unfinished records, dead letters and their redrive."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import aclosing
from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.dead_letters import DeadLetter
from raftkafka.client.admin.group_descriptions import SHARE
from raftkafka.client.admin.share_accounts import Accounts, accounts_of
from raftkafka.client.admin.unfinished import Unfinished, state_of, unfinished_of
from raftkafka.client.admin.waiting_letters import TOPIC_CONFIG
from raftkafka.console.api.contents import Binary, Text, content
from raftkafka.console.api.groups import known_group
from raftkafka.console.api.routes import INT32_MAX, Call, NoQuery, Routes
from raftkafka.console.api.schema import Natural, Range, Says, Size
from raftkafka.console.context import Context
from raftkafka.console.examining import decoded
from raftkafka.console.lag import reports_of
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.api.share_fetch import FAILURE_TEXT_MAX_BYTES, FAILURE_TYPE_MAX_BYTES
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced_rows
from raftkafka.record.iterate import Record
from raftkafka.schemas.decoder import DecodedRecord

RANGES_MAX: Final = 500
LETTERS_MAX: Final = 50
SCANNED_MAX: Final = 1_000
"""Records of the dead-letter topic that one request reads."""
_SHOWN_BYTES: Final = 200


@frozen
class RecordRange:
    topic: str
    partition: int
    first_offset: int
    last_offset: int
    state: Annotated[str, Says("acquired, available, backoff, or archiving (waits for its dead letter)")]
    delivery_count: int
    member_id: str | None
    due_in_ms: Annotated[int | None, Says("until the lock or the back-off ends")]


@frozen
class BlockedPartition:
    topic: str
    partition: int
    is_full: Annotated[bool, Says("no new record is delivered, because too many are unfinished")]
    obstacle: Annotated[str | None, Says("why dead letters cannot be written")]


@frozen
class PartitionAccount:
    topic: str
    partition: int
    given_up: Annotated[int, Says("records that have failed without a dead letter")]
    expired: Annotated[int, Says("records that were deleted before the group had finished them")]
    last_loss_ms: int | None
    waiting_ms: Annotated[int | None, Says("the age of the oldest record that waits for a member or a retry")]


@frozen
class UnfinishedRanges:
    records: tuple[RecordRange, ...]
    blocked: tuple[BlockedPartition, ...]
    truncated: bool
    accounts: Annotated[tuple[PartitionAccount, ...], Says("of the partitions with lost or waiting records")]


@frozen
class Letter:
    """A dead letter. `partition` and `offset` are its place in the dead-letter topic."""

    partition: int
    offset: int
    timestamp_ms: int
    source_topic: str | None
    source_partition: int | None
    source_offset: int | None
    delivery_count: int | None
    cause: str
    key: Text | Binary | None
    value: Text | Binary | None
    error_type: Annotated[str | None, Says("of the last attempt; null unless the worker has reported it")]
    error_text: str | None


@frozen
class Letters:
    topic: Annotated[str | None, Says("null if the group has no dead-letter topic")]
    letters: Annotated[tuple[Letter, ...], Says("at most 50, from the first 1,000 records that no redrive has passed")]


@frozen
class RedriveEnd:
    partition: Annotated[int, Range(0, INT32_MAX)]
    offset: Natural


@frozen
class Redrive:
    dry_run: Annotated[bool, Says("preview the result without applying it")] = False
    until: Annotated[tuple[RedriveEnd, ...] | None, Size(0, 10_000), Says("`ends` of the previous response")] = None


@frozen
class SentRecords:
    topic: str
    partition: int
    records: int


@frozen
class SkippedLetter:
    partition: int
    offset: int
    reason: str


@frozen
class Redriven:
    topic: str
    sent: tuple[SentRecords, ...]
    skipped: Annotated[tuple[SkippedLetter, ...], Says("these cannot be sent back, and stay in the dead-letter topic")]
    ends: tuple[RedriveEnd, ...]
    end_reached: Annotated[bool, Says("one request reads at most 1,000 letters")]
    retry_topics: Annotated[tuple[str, ...], Says("where the records go; Kafka's clients must subscribe to them")]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/groups/{group}/records", "The records that a share group has begun and not finished")
async def get_records(call: Call[NoQuery, None]) -> UnfinishedRanges:
    context, name = call.context, call.path["group"]
    await _check_share_group(context, name)
    admin = await context.admin()
    for report in await reports_of(context.broker, admin, [name]):
        found, is_all = await unfinished_of(admin, report, rows_max=RANGES_MAX)
        return await in_slices(_ranges, found, is_all, await accounts_of(admin, report, found))
    return UnfinishedRanges(records=(), blocked=(), truncated=False, accounts=())


@ROUTES.add("GET", "/groups/{group}/dead-letters", "The first dead letters of a share group that were not sent back")
async def get_dead_letters(call: Call[NoQuery, None]) -> Letters:
    context, name = call.context, call.path["group"]
    await _check_share_group(context, name)
    if (topic := await _letters_topic(context, name)) is None:
        return Letters(topic=None, letters=())
    admin = await context.admin()
    shown: list[Letter] = []
    async with context.workload.whole_reads, aclosing(admin.dead_letters(name, topic, SCANNED_MAX)) as letters:
        async for each in letters:
            record = Record(each.offset, each.timestamp_ms, each.key, each.value, tuple(each.headers))
            (parts,) = await decoded(context, topic if each.source is None else each.source.topic, [record], 0)
            shown.append(_letter(each, parts))
            if len(shown) == LETTERS_MAX:
                break
    return Letters(topic=topic, letters=tuple(shown))


@ROUTES.add("POST", "/groups/{group}/redrive", "Send dead letters back to their share group")
async def redrive(call: Call[NoQuery, Redrive]) -> Redriven:
    context, name, wanted = call.context, call.path["group"], call.body
    await _check_share_group(context, name)
    until: Mapping[int, int] | None = None
    if wanted.until is not None:
        until = {each.partition: each.offset for each in wanted.until}
    admin = await context.admin()
    async with context.workload.whole_reads:
        done = await admin.redrive_dead_letters(
            name,
            topic=await _letters_topic(context, name),
            dry_run=wanted.dry_run,
            on_skipped=(lambda _: None)
            if wanted.dry_run
            else None,  # the node's log keeps them if the response is lost
            scan_limit=SCANNED_MAX,
            until=until,
        )
    return Redriven(
        topic=done.topic,
        sent=tuple([SentRecords(topic=at.topic, partition=at.partition, records=n) for at, n in done.sent.items()]),
        skipped=tuple(
            SkippedLetter(partition=each.partition.partition, offset=each.offset, reason=each.reason)
            for each in done.skipped
        ),
        ends=tuple([RedriveEnd(partition=partition, offset=offset) for partition, offset in done.ends.items()]),
        end_reached=done.is_complete,
        retry_topics=done.retry_topics,
    )


async def _check_share_group(context: Context, name: str) -> None:
    if (await known_group(context, name)).group_type != SHARE:
        raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"group {name!r} is not a share group")


async def _letters_topic(context: Context, name: str) -> str | None:
    """Raises HttpError if the topic does not exist, or ApiError if the caller lacks a right."""
    configs = await context.broker.configs(name, (TOPIC_CONFIG,), kind=ResourceType.GROUP)
    if configs is None:
        raise ApiError(ErrorCode.GROUP_AUTHORIZATION_FAILED, f"not authorized for the configs of group {name!r}")
    if not (topic := next((each.value for each in configs), None)):
        return None
    await context.broker.admit_to_records(await context.broker.topic(topic))
    return topic


def _ranges(found: Unfinished, is_all: bool, accounts: Accounts) -> UnfinishedRanges:
    rows = [(place, each) for place, partition in found.items() for each in partition.unfinished]
    records = [
        RecordRange(
            topic=place.topic,
            partition=place.partition,
            first_offset=each.first_offset,
            last_offset=each.last_offset,
            state=state_of(each),
            delivery_count=each.delivery_count,
            member_id=each.member_id or None,
            due_in_ms=each.due_in_ms or None,
        )
        for place, each in sliced_rows(rows[:RANGES_MAX])
    ]
    blocked = [
        BlockedPartition(topic=place.topic, partition=place.partition, is_full=each.is_full, obstacle=each.obstacle)
        for place, each in found.items()
        if each.is_full or each.obstacle is not None
    ]
    return UnfinishedRanges(
        records=tuple(records),
        blocked=tuple(blocked),
        truncated=not is_all or len(rows) > RANGES_MAX,
        accounts=tuple(
            [
                PartitionAccount(topic=place.topic, partition=place.partition, **each._asdict())
                for place, each in sliced_rows(list(accounts.items()))
            ]
        ),
    )


def _letter(letter: DeadLetter, parts: DecodedRecord) -> Letter:
    return Letter(
        partition=letter.partition.partition,
        offset=letter.offset,
        timestamp_ms=letter.timestamp_ms,
        source_topic=None if letter.source is None else letter.source.topic,
        source_partition=None if letter.source is None else letter.source.partition,
        source_offset=letter.source_offset,
        delivery_count=letter.delivery_count,
        cause=letter.cause[:_SHOWN_BYTES],
        key=content(letter.key, _SHOWN_BYTES, parts.key),
        value=content(letter.value, _SHOWN_BYTES, parts.value),
        # Any client that may write to the topic can choose these headers.
        error_type=letter.error_type and letter.error_type[:FAILURE_TYPE_MAX_BYTES],
        error_text=letter.error_text and letter.error_text[:FAILURE_TEXT_MAX_BYTES],
    )
