"""What only share groups have: unfinished records, dead letters and their redrive."""

from __future__ import annotations

from http import HTTPStatus
from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.group_descriptions import SHARE, GroupDescription
from raftkafka.client.admin.share_accounts import Accounts, accounts_of
from raftkafka.client.admin.unfinished import Unfinished, state_of, unfinished_of
from raftkafka.client.admin.waiting_letters import TOPIC_CONFIG
from raftkafka.client.jobs.single_letters import read_letter, send_if_waiting
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.dead_letters import Letters, LettersQuery, cursor, letters_page, seek
from raftkafka.console.api.errors import HttpError, bad_request
from raftkafka.console.api.groups import known_group
from raftkafka.console.api.listing import After
from raftkafka.console.api.routes import INT32_MAX, Call, NoQuery, Routes
from raftkafka.console.api.schema import Natural, Range, Says, Size
from raftkafka.console.context import Context
from raftkafka.console.group_figures import report_of
from raftkafka.console.own_broker import partition_of
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced_rows

RANGES_MAX: Final = 500
REDRIVEN_MAX: Final = 1_000
"""Records of the dead-letter topic that one request of a redrive reads."""

_SeenTopic = Annotated[str | None, Size(1, 100), Says("refused with 409 unless the dead-letter topic has this id")]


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
    complete: Annotated[bool, Says("false if the leader of a partition is missing or did not answer")]
    accounts: Annotated[tuple[PartitionAccount, ...], Says("of the partitions with lost or waiting records")]


@frozen
class OneLetter:
    """Its place in the dead-letter topic."""

    partition: Annotated[int, Range(0, INT32_MAX)]
    offset: Natural
    topic_id: _SeenTopic = None


@frozen
class SentLetter:
    retry_topic: str


@frozen
class RedriveEnd:
    partition: Annotated[int, Range(0, INT32_MAX)]
    offset: Natural


@frozen
class Redrive:
    dry_run: Annotated[bool, Says("preview the result without applying it")] = False
    until: Annotated[tuple[RedriveEnd, ...] | None, Size(0, 10_000), Says("`ends` of the previous response")] = None
    after: After = None
    topic_id: _SeenTopic = None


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
    topic_id: str
    sent: tuple[SentRecords, ...]
    skipped: Annotated[
        tuple[SkippedLetter, ...], Says("these cannot be sent back. They stay in the topic, and no longer wait")
    ]
    ends: tuple[RedriveEnd, ...]
    end_reached: Annotated[bool, Says("one request reads at most 1,000 letters")]
    next: Annotated[str | None, Says("the `after` with which a dry run continues; null at the end")]
    retry_topics: Annotated[tuple[str, ...], Says("where the records go; Kafka's clients must subscribe to them")]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/groups/{group}/records", "The records that a share group has begun and not finished")
async def get_records(call: Call[NoQuery, None]) -> UnfinishedRanges:
    context, admin = call.context, await call.context.admin()
    report = await report_of(context.broker, admin, await _share_group(context, call.path["group"]))
    found, is_all = await unfinished_of(admin, report, rows_max=RANGES_MAX)
    accounts = await accounts_of(admin, report, found)
    is_complete = all(each.lag is not None or each.current_offset is None for each in report.partitions)
    return await in_slices(_ranges, found, accounts, is_all=is_all, is_complete=is_complete)


@ROUTES.add("GET", "/groups/{group}/dead-letters", "A page of the dead letters of a share group")
async def get_dead_letters(call: Call[LettersQuery, None]) -> Letters:
    """Needs DESCRIBE on the group, and the permissions of `rk group dead-letters`."""
    if (topic := await _letters_topic(call.context, call.path["group"])) is None:
        return Letters(topic=None, topic_id=None, letters=(), next=None)
    return await letters_page(call.context, call.path["group"], topic, call.query)


@ROUTES.add("POST", "/groups/{group}/dead-letters/send", "Send one dead letter back to its share group")
async def send_dead_letter(call: Call[NoQuery, OneLetter]) -> SentLetter:
    """Later redrives leave the letter out. Needs the permissions of a redrive, and CREATE, READ and WRITE on the
    topic `__retry.GROUP.__sent-alone`.
    """
    context, name, wanted = call.context, call.path["group"], call.body
    topic = await _seen_topic(context, name, wanted.topic_id)
    place = TopicPartition(topic.name, partition_of(topic, wanted.partition).partition)
    admin = await context.admin()
    async with context.workload.whole_reads:
        if (letter := await read_letter(admin, name, place, wanted.offset)) is None:
            text = f"offset {wanted.offset} of {place} is no dead letter of group {name!r}"
            raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, text)
        if (retry_topic := await send_if_waiting(admin, name, letter)) is None:
            text = "this letter no longer waits: it was sent back, skipped or discarded"
            raise HttpError(HTTPStatus.CONFLICT, "LETTER_SETTLED", text)
    return SentLetter(retry_topic=retry_topic)


@ROUTES.add("POST", "/groups/{group}/redrive", "Send dead letters back to their share group")
async def redrive(call: Call[NoQuery, Redrive]) -> Redriven:
    """Needs DESCRIBE on the group, and the permissions of `rk group redrive`. Repeat the request until `end_reached`
    is true. Pass the first response's `topic_id`, and its `ends` as `until`, so that records that fail again are not
    sent in circles. A request waits up to 15 seconds for another redrive of the group, and then gets 409.
    """
    context, name, wanted = call.context, call.path["group"], call.body
    if wanted.after is not None and not wanted.dry_run:
        raise bad_request("body.after: only a dry run can leave out letters")
    topic = await _seen_topic(context, name, wanted.topic_id)
    until = None if wanted.until is None else {each.partition: each.offset for each in wanted.until}
    admin = await context.admin()
    async with context.workload.whole_reads:
        waiting = await admin.waiting_letters(name, topic.name, until, are_sent=True)
        seek(waiting, topic, wanted.after)
        done = await admin.redrive(waiting, dry_run=wanted.dry_run, scan_limit=REDRIVEN_MAX)
    return Redriven(
        topic=done.topic,
        topic_id=topic.topic_id.hex(),
        sent=tuple([SentRecords(topic=at.topic, partition=at.partition, records=n) for at, n in done.sent.items()]),
        skipped=tuple(
            SkippedLetter(partition=each.partition.partition, offset=each.offset, reason=each.reason)
            for each in done.skipped
        ),
        ends=tuple([RedriveEnd(partition=partition, offset=offset) for partition, offset in done.ends.items()]),
        end_reached=done.is_complete,
        next=cursor(waiting, topic),
        retry_topics=done.retry_topics,
    )


async def _share_group(context: Context, name: str) -> GroupDescription:
    if (group := await known_group(context, name)).group_type != SHARE:
        raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"group {name!r} is not a share group")
    return group


async def _letters_topic(context: Context, name: str) -> TopicMetadata | None:
    """Raises HttpError if the topic does not exist, or ApiError if the group does not or the caller lacks a right."""
    await _share_group(context, name)
    configs = await context.broker.configs(name, (TOPIC_CONFIG,), kind=ResourceType.GROUP)
    if configs is None:
        raise ApiError(ErrorCode.GROUP_AUTHORIZATION_FAILED, f"not authorized for the configs of group {name!r}")
    if not (configured := next((each.value for each in configs), None)):
        return None
    topic = await context.broker.topic(configured)
    await context.broker.admit_to_records(topic)
    return topic


async def _seen_topic(context: Context, name: str, topic_id: str | None) -> TopicMetadata:
    """As `_letters_topic`, for a step on the letters that the caller has seen in the topic with this id."""
    topic = await _letters_topic(context, name)
    if topic_id is not None and (topic is None or topic.topic_id.hex() != topic_id):
        text = f"the dead-letter topic of group {name!r} has changed. Look at its letters again"
        raise HttpError(HTTPStatus.CONFLICT, "TOPIC_CHANGED", text)
    if topic is None:
        raise ApiError(ErrorCode.INVALID_CONFIG, f"group {name!r} has no dead-letter topic: {TOPIC_CONFIG} is not set")
    return topic


def _ranges(found: Unfinished, accounts: Accounts, *, is_all: bool, is_complete: bool) -> UnfinishedRanges:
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
        complete=is_complete,
        accounts=tuple(
            [
                PartitionAccount(topic=place.topic, partition=place.partition, **each._asdict())
                for place, each in sliced_rows(list(accounts.items()))
            ]
        ),
    )
