"""Sends ListOffsets, DeleteRecords, Fetch and similar requests to partition leaders."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final, Protocol

from raftkafka.client.connection.router import Router
from raftkafka.client.types import TopicPartition
from raftkafka.model.api import Request, Response
from raftkafka.model.api.delete_records import (
    DeleteRecords,
    DeleteRecordsPartition,
    DeleteRecordsPartitionResponse,
    DeleteRecordsResponse,
)
from raftkafka.model.api.fetch import Fetch, FetchPartition, FetchPartitionResponse, FetchResponse
from raftkafka.model.api.offsets import (
    ListOffsets,
    ListOffsetsPartition,
    ListOffsetsPartitionResponse,
    ListOffsetsResponse,
)
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import NO_NODE, LeaderEpoch, NodeId, Offset, PartitionIndex, TimestampMs, TopicId

Targets = Mapping[TopicPartition, TimestampMs]
Found = dict[TopicPartition, ListOffsetsPartitionResponse]
type Row[Target] = tuple[TopicId, PartitionIndex, LeaderEpoch, Target]
"""One partition's entry in a request."""
type _Part[Target] = dict[TopicPartition, Row[Target]]

ROWS_MAX: Final = 1_000
"""Encoding a larger request would hold the event loop for long."""


class PartitionAnswer(Protocol):
    @property
    def error_code(self) -> ErrorCode: ...


async def list_offsets(router: Router, targets: Targets, *, timeout_s: float, isolation_level: int = 0) -> Found:
    """The answer for each partition; `targets` gives its timestamp (or LATEST, EARLIEST, MAX_TIMESTAMP).

    With `isolation_level` 1 (read_committed) LATEST is the last stable offset.

    Retries while leadership moves, for at most `timeout_s` seconds.

    Raises:
        ApiError: refused, or REQUEST_TIMED_OUT.
    """

    def request(rows: Sequence[Row[TimestampMs]]) -> ListOffsets:
        return ListOffsets(
            isolation_level=isolation_level,
            partitions=tuple(
                ListOffsetsPartition(
                    topic_id=topic_id, partition=partition, current_leader_epoch=epoch, timestamp=timestamp
                )
                for topic_id, partition, epoch, timestamp in rows
            ),
        )

    def answers(response: ListOffsetsResponse) -> tuple[ListOffsetsPartitionResponse, ...]:
        return response.partitions

    return await ask_leaders(router, targets, request, answers, timeout_s=timeout_s)


async def delete_records(
    router: Router, targets: Mapping[TopicPartition, Offset], *, timeout_s: float, only: TopicId | None = None
) -> dict[TopicPartition, DeleteRecordsPartitionResponse]:
    """Delete the records below each offset. This is idempotent, so it retries like `list_offsets`.

    `only` is the id of the targets' one topic. With it, no attempt reaches a newer topic of the same name.

    Raises:
        ApiError: the request is refused, or REQUEST_TIMED_OUT.
    """
    now = asyncio.get_running_loop().time
    # The leaders give up shortly before this client does, so that they can say which replica is late.
    deadline = now() + max(0.9 * timeout_s, timeout_s - 1)

    def request(rows: Sequence[Row[Offset]]) -> DeleteRecords:
        return DeleteRecords(
            partitions=tuple(
                DeleteRecordsPartition(topic_id=only or topic_id, partition=partition, offset=offset)
                for topic_id, partition, _, offset in rows
            ),
            timeout_ms=max(0, int((deadline - now()) * 1000)) + 1,
        )

    def answers(response: DeleteRecordsResponse) -> tuple[DeleteRecordsPartitionResponse, ...]:
        for each in response.partitions:
            if each.error_code is ErrorCode.REQUEST_TIMED_OUT and now() >= deadline:
                raise ApiError(each.error_code, f"partition {each.partition}: {each.error_message}")
        return response.partitions

    return await ask_leaders(router, targets, request, answers, timeout_s=timeout_s)


async def fetch_once(
    router: Router, place: TopicPartition, offset: int, *, max_bytes: int, timeout_s: float, level: int = 0
) -> FetchPartitionResponse:
    """What the leader has at `offset` now, at the isolation `level`. Raises ApiError."""

    def request(rows: Sequence[Row[Offset]]) -> Fetch:
        ((topic_id, index, epoch, start),) = rows
        wanted = FetchPartition(
            topic_id=topic_id, partition=index, current_leader_epoch=epoch, fetch_offset=start, max_bytes=max_bytes
        )
        return Fetch(max_wait_ms=0, max_bytes=max_bytes, isolation_level=level, partitions=(wanted,))

    def answers(response: FetchResponse) -> tuple[FetchPartitionResponse, ...]:
        if response.error_code is not ErrorCode.NONE:
            raise ApiError(response.error_code)
        return response.partitions

    return (await ask_leaders(router, {place: Offset(offset)}, request, answers, timeout_s=timeout_s))[place]


async def ask_leaders[Reply: Response, Target: int, Answer: PartitionAnswer](
    router: Router,
    targets: Mapping[TopicPartition, Target],
    request: Callable[[Sequence[Row[Target]]], Request[Reply]],
    answers: Callable[[Reply], tuple[Answer, ...]],
    *,
    timeout_s: float,
    broker: NodeId | None = None,
    may_repeat: bool = True,
) -> dict[TopicPartition, Answer]:
    """Return each partition's result from its leader, or from `broker`. `targets` holds the arguments for `request`.

    Retries for up to `timeout_s` while leadership moves. Unless `may_repeat`, a lost response is an error.

    Raises:
        ApiError: the request is refused, or REQUEST_TIMED_OUT.
    """
    targets = dict(targets)  # the caller may change its mapping while this call waits
    found: dict[TopicPartition, Answer] = {}
    reason = "no leader is known"
    silent: set[NodeId] = set()  # the leaders whose answers are outstanding

    async def ask(leader: NodeId, part: _Part[Target]) -> tuple[dict[TopicPartition, Answer], str]:
        """Return this leader's results, and the reason for any that are missing."""
        rows = list(part.values())
        try:
            channel = await router.channel(leader)
        except ApiError:
            raise
        except RaftKafkaError as error:
            return {}, str(error)
        silent.add(leader)
        answered: list[Answer] = []
        try:
            for at in range(0, len(rows), ROWS_MAX):
                answered += answers(await channel.request(request(rows[at : at + ROWS_MAX]), timeout_s=timeout_s))
        except ApiError:
            raise
        except RaftKafkaError as error:
            if not may_repeat:
                raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"no answer, the outcome is unknown: {error}") from error
            silent.discard(leader)
            return {}, str(error)
        silent.discard(leader)
        for place, each in zip(part, answered, strict=True):
            if each.error_code is ErrorCode.KAFKA_STORAGE_ERROR:
                router.unreadable.refused(channel, place)
        return _sort(part, answered)

    try:
        async with asyncio.timeout(timeout_s):
            while len(found) < len(targets):
                router.track({topic for topic, _ in targets})  # an assignment may have untracked them meanwhile
                missing = (each for each in targets.items() if each[0] not in found)
                by_leader = await _by_leader(router, missing, broker)
                for answered, error in await asyncio.gather(*(ask(*each) for each in by_leader.items())):
                    found.update(answered)
                    reason = error or reason
                if len(found) < len(targets):
                    await router.updated()  # includes the backoff
    except TimeoutError:
        if silent:
            reason = f"broker {min(silent)} does not answer"
        missing_names = ", ".join(str(tp) for tp in targets if tp not in found)
        why = next(filter(None, [router.unreadable.why(tp.topic) for tp in targets if tp not in found]), None)
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, why or f"{missing_names}: {reason}") from None
    return found


async def _by_leader[Target: int](
    router: Router, targets: Iterable[tuple[TopicPartition, Target]], broker: NodeId | None
) -> dict[NodeId, _Part[Target]]:
    """Group the partitions by leader. Leaderless partitions wait for the next round.

    Raises:
        ApiError: a topic or partition does not exist, or every node refuses it.
    """
    by_leader: dict[NodeId, _Part[Target]] = {}
    for count, (tp, target) in enumerate(targets, 1):
        if count % ROWS_MAX == 0:
            await sleep(0)
        code = router.view.error(tp.topic)
        if code is not ErrorCode.NONE and not code.retriable:
            raise ApiError(code, f"topic {tp.topic!r}")
        leadership = router.view.leadership(*tp)
        if leadership is None and (refusal := router.why_missing(*tp)) is not None:
            raise refusal
        if leadership is not None and (broker is not None or leadership.leader != NO_NODE):
            by_leader.setdefault(leadership.leader if broker is None else broker, {})[tp] = _row(router, tp, target)
    return by_leader


def _row[Target: int](router: Router, tp: TopicPartition, target: Target) -> Row[Target]:
    topic = router.view.topic(tp.topic)
    assert topic is not None, "a leader was found for it"
    return topic.topic_id, PartitionIndex(tp.partition), topic.partitions[tp.partition].leader_epoch, target


def _sort[Target: int, Answer: PartitionAnswer](
    asked: _Part[Target], answers: Sequence[Answer]
) -> tuple[dict[TopicPartition, Answer], str]:
    found: dict[TopicPartition, Answer] = {}
    reason = ""
    for tp, answer in zip(asked, answers, strict=True):
        if answer.error_code is ErrorCode.NONE:
            found[tp] = answer
        elif answer.error_code.retriable:
            reason = answer.error_code.name
        else:
            raise ApiError(answer.error_code, getattr(answer, "error_message", None) or str(tp))
    return found, reason
