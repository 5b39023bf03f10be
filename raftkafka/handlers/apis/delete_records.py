"""DeleteRecords: raise the log start of partitions that this broker leads (KIP-107).

The new log start is on the leader's disk before any segment is deleted and before the response. Followers
adopt it with their next fetch. The response waits until it is on the disk of every follower that is live or could
be elected (I13).
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from operator import eq
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.metadata.links import read_only
from raftkafka.model.api import delete_records as api
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode, StorageError
from raftkafka.model.ids import NO_EPOCH, Offset, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.model.topics import INTERNAL_TOPICS
from raftkafka.storage.replica.waiters import WAIT_MAX_S

_log: Final = logging.getLogger("raftkafka.broker")

POLL_S: Final = 0.1
"""Polling interval. No event signals that a replica went down and need not be waited for."""
COMMIT_S: Final = 1.0
HEADS_AT_ONCE: Final = 200


class DeleteRecordsHandler:
    """Handles DeleteRecords. `save` makes the log starts of partitions durable and removes whole segments below."""

    def __init__(
        self,
        *,
        replicas: ReplicaTable,
        store: MetadataStore,
        save: Callable[[Iterable[Partition]], Awaitable[None]],
        has_lease: Callable[[], bool],
    ) -> None:
        self._replicas = replicas
        self._store = store
        self._save = save
        self._has_lease = has_lease

    async def __call__(self, context: RequestContext, request: api.DeleteRecords) -> api.DeleteRecordsResponse:
        loop = asyncio.get_running_loop()
        deadline = loop.time() + min(max(0, request.timeout_ms) / 1000, WAIT_MAX_S)
        answers: list[api.DeleteRecordsPartitionResponse | None] = [None] * len(request.partitions)
        raised: dict[int, tuple[Partition, Offset]] = {}
        tiered: list[int] = []

        def raise_all() -> None:
            for at, wanted in enumerate(sliced(request.partitions)):
                try:
                    partition, _ = raised[at] = self._raise(wanted)
                except ApiError as error:
                    answers[at] = _refusal(wanted, error)
                else:
                    if partition.log.config.is_tiered:
                        tiered.append(at)

        async def raise_heads(until: float) -> None:
            while tiered:
                if (refusal := await _raise_head(*raised[at := tiered.pop()], until)) is not None:
                    answers[at] = _refusal(request.partitions[at], refusal)
                    del raised[at]
                await sleep(0)

        def answer_from(first: int, failure: ApiError | None) -> int | None:
            """Answer the rows in order. Return the first one that has to wait."""
            for at in sliced(range(first, len(answers))):
                if at in raised:
                    wanted = request.partitions[at]
                    answers[at] = _refusal(wanted, failure) if failure else self._answer(wanted, *raised[at], deadline)
                    if answers[at] is None:
                        return at
            return None

        await in_slices(raise_all)
        # A client that does not want to wait for the followers still expects the leader to delete.
        until = max(deadline, loop.time() + COMMIT_S)
        await asyncio.gather(*[raise_heads(until) for _ in range(min(len(tiered), HEADS_AT_ONCE))])
        failure = None
        try:
            await self._save(dict.fromkeys([partition for partition, _ in raised.values()]))
        except StorageError as error:
            # The log start moved but may not be durable; a retry settles it. The error may name another topic's file.
            _log.warning("the new log start offsets are not durable: %s", error)
            failure = ApiError(ErrorCode.KAFKA_STORAGE_ERROR, "not durable; the log of the broker has the cause")
        waiting = await in_slices(answer_from, 0, failure)
        while waiting is not None:
            await raised[waiting][0].follower_starts.moved(timeout_s=max(0.0, min(POLL_S, deadline - loop.time())))
            waiting = await in_slices(answer_from, waiting, None)
        return api.DeleteRecordsResponse(partitions=tuple([answer for answer in answers if answer is not None]))

    def _raise(self, wanted: api.DeleteRecordsPartition) -> tuple[Partition, Offset]:
        """Raise the log start in memory.

        Raises:
            ApiError: refused, nothing has changed.
        """
        key = TopicIdPartition(wanted.topic_id, wanted.partition)
        partition = self._replicas.get(key)
        if partition is None:
            known = self._store.image.partition(key) is not None
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER if known else ErrorCode.UNKNOWN_TOPIC_ID)
        if not self._has_lease():
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "this broker has lost touch with the controller")
        if partition.topic in INTERNAL_TOPICS:
            raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"{partition.topic} is an internal topic")
        return partition, delete_records_before(
            partition, None if wanted.offset == api.TO_HIGH_WATERMARK else wanted.offset
        )

    def _answer(
        self, wanted: api.DeleteRecordsPartition, partition: Partition, offset: Offset, deadline: float
    ) -> api.DeleteRecordsPartitionResponse | None:
        """None until every live or electable replica begins at `offset` or later, or the deadline has passed."""
        try:
            partition.check_leader(NO_EPOCH)
        except ApiError as error:
            return _refusal(wanted, error)
        leader, is_active = partition.leader, self._store.image.is_active
        assert leader is not None
        electable = {*leader.isr, *leader.elr, *(leader.proposed_isr or ())}
        low_watermark = partition.low_watermark(lambda each: each in electable or is_active(each))
        if low_watermark >= offset:
            return api.DeleteRecordsPartitionResponse(
                topic_id=wanted.topic_id, partition=wanted.partition, low_watermark=low_watermark
            )
        if asyncio.get_running_loop().time() >= deadline:
            awaited = [each for each in leader.replicas if each in electable or is_active(each)]
            late = [str(each) for each in awaited if partition.low_watermark(partial(eq, each)) < offset]
            text = (
                f"the leader has deleted the records, but not yet broker {', '.join(late)}, which may be down or full"
            )
            return _refusal(wanted, ApiError(ErrorCode.REQUEST_TIMED_OUT, text))
        return None


async def _raise_head(partition: Partition, offset: Offset, deadline: float) -> ApiError | None:
    """The start of a tiered partition is in the metadata. The leader's log follows it."""
    try:
        async with asyncio.timeout_at(deadline):
            await partition.remote_tier().raise_start(partition, offset)
        partition.check_leader(NO_EPOCH)
    except TimeoutError:
        return ApiError(ErrorCode.REQUEST_TIMED_OUT, "the controller has not confirmed the deletion yet")
    except ApiError as error:
        return error
    partition.raise_log_start(min(offset, partition.high_watermark))  # tiering may have been switched off
    return None


def _refusal(wanted: api.DeleteRecordsPartition, error: ApiError) -> api.DeleteRecordsPartitionResponse:
    return api.DeleteRecordsPartitionResponse(
        topic_id=wanted.topic_id, partition=wanted.partition, error_code=error.code, error_message=error.message
    )


def routes(services: Services) -> Routes:
    handler = DeleteRecordsHandler(
        replicas=services.replicas,
        store=services.store,
        save=services.log_dirs.save_log_starts,
        has_lease=services.has_lease,
    )
    return {api.DeleteRecords: handler}


def delete_records_before(partition: Partition, offset: Offset | None) -> Offset:
    """Raise the log start to `offset`, or to the high watermark, and return that offset (KIP-107).

    The change is in memory only. The caller makes it durable before responding (`LogDirs.save_log_starts`). A
    tiered partition is only checked.

    Raises:
        ApiError: as `check_leader`, POLICY_VIOLATION, OFFSET_OUT_OF_RANGE.
    """
    partition.check_leader(NO_EPOCH)
    if partition.mirror is not None:
        raise read_only(partition.topic, partition.mirror)
    if (refusal := partition.appender.read_only) is not None:
        raise ApiError(refusal.code, refusal.message)
    if partition.log.config.compacts and not partition.log.config.deletes:
        raise ApiError(ErrorCode.POLICY_VIOLATION, f"cleanup.policy of {partition} does not include delete")
    wanted = partition.high_watermark if offset is None else offset
    if not 0 <= wanted <= partition.high_watermark:
        raise ApiError(
            ErrorCode.OFFSET_OUT_OF_RANGE, f"{wanted} is not in [0, {partition.high_watermark}] of {partition}"
        )
    if not partition.log.config.is_tiered:
        partition.raise_log_start(wanted)
    return wanted
