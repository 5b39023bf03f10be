"""ListOffsets and OffsetForLeaderEpoch: offset lookups in the logs that this broker leads."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.apis.offset_lookup import OffsetLookup
from raftkafka.handlers.apis.offset_searches import RemoteSearchError, refusal, row_of, search_remote
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api import offsets as api
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import (
    LeaderEpoch,
    PartitionIndex,
    TopicId,
    TopicIdPartition,
)
from raftkafka.model.slices import sliced
from raftkafka.storage.read.lookup import Finished, HeavySearchError, only_light

SEARCHES_AT_ONCE: Final = 32
"""In the object store, for one request."""
DOWNLOAD_S: Final = 0.25
"""The wait for leader epochs that only the store has. librdkafka repeats a refused request at once."""
_TIMED_OUT: Final = ErrorCode.REQUEST_TIMED_OUT


class OffsetsHandler:
    def __init__(self, *, replicas: ReplicaTable, store: MetadataStore) -> None:
        self._replicas = replicas
        self._store = store
        self._decompressing = asyncio.Lock()
        """One batch at a time, because each may take 64 MiB."""

    def list_offsets(
        self, context: RequestContext, request: api.ListOffsets
    ) -> api.ListOffsetsResponse | Awaitable[api.ListOffsetsResponse]:
        lookup = OffsetLookup(self._replicas.targets, self._why_absent, context, request)
        rows: list[api.ListOffsetsPartitionResponse] = []
        try:
            with only_light({}):
                lookup.find_all(request.partitions, rows)
        except HeavySearchError, RemoteSearchError:
            return self._list_rest(request, lookup.find, rows)
        return api.ListOffsetsResponse(partitions=tuple(rows))

    async def _list_rest(
        self,
        request: api.ListOffsets,
        find: Callable[[api.ListOffsetsPartition], api.ListOffsetsPartitionResponse],
        rows: list[api.ListOffsetsPartitionResponse],
    ) -> api.ListOffsetsResponse:
        """Go on after `rows`, and decompress large batches in a thread. The searches in the object store run side by side."""
        finished: Finished = {}
        remote: dict[int, RemoteSearchError] = {}

        def go_on() -> None:
            with only_light(finished):
                for at in sliced(range(len(rows), len(request.partitions))):
                    try:
                        rows.append(find(request.partitions[at]))
                    except RemoteSearchError as search:
                        remote[at] = search.with_traceback(None)
                        rows.append(row_of(request.partitions[at], search.local))
                    finished.clear()

        while len(rows) < len(request.partitions):
            async with self._decompressing:
                try:
                    await in_slices(go_on)
                except HeavySearchError as heavy:
                    finished.update(await asyncio.get_running_loop().run_in_executor(None, heavy.finish))
        waiting = iter(remote.items())

        async def search_on() -> None:
            is_late = False  # after one timeout, the other rows must not add theirs
            for at, search in waiting:
                wanted = request.partitions[at]
                row = refusal(wanted, _TIMED_OUT) if is_late else await search_remote(wanted, search)
                if row is None:
                    (row,) = (await self._list_rest(replace(request, partitions=(wanted,)), find, [])).partitions
                rows[at] = row
                is_late = rows[at].error_code is _TIMED_OUT
                await sleep(0)

        await asyncio.gather(*[search_on() for _ in range(min(len(remote), SEARCHES_AT_ONCE))])
        return api.ListOffsetsResponse(partitions=tuple(rows))

    def offset_for_leader_epoch(
        self, context: RequestContext, request: api.OffsetForLeaderEpoch
    ) -> api.OffsetForLeaderEpochResponse | Awaitable[api.OffsetForLeaderEpochResponse]:
        downloading: set[Partition] = set()

        def answer() -> api.OffsetForLeaderEpochResponse:
            rows = [self._epoch_end(context, wanted, downloading) for wanted in sliced(request.partitions)]
            return api.OffsetForLeaderEpochResponse(partitions=tuple(rows))

        async def answer_later() -> api.OffsetForLeaderEpochResponse:
            await sleep(DOWNLOAD_S)
            return await in_slices(answer)

        response = answer()
        return answer_later() if downloading else response

    def _epoch_end(
        self, context: RequestContext, wanted: api.OffsetForLeaderEpochPartition, downloading: set[Partition]
    ) -> api.OffsetForLeaderEpochPartitionResponse:
        try:
            partition = self._leading(wanted.topic_id, wanted.partition, wanted.current_leader_epoch)
        except ApiError as error:
            return api.OffsetForLeaderEpochPartitionResponse(
                topic_id=wanted.topic_id, partition=wanted.partition, error_code=error.code
            )
        if context.kafka_version >= 0 and wanted.leader_epoch > partition.leader_epoch:
            return self._foreign_epoch_end(wanted, partition)
        log = partition.log
        epoch, end_offset = log.epochs.end_offset_for(wanted.leader_epoch, log.log_end_offset)
        is_older = 0 <= wanted.leader_epoch < log.epochs.span_at(log.log_start_offset)[0]
        if is_older and partition.remote is not None:
            if (older := partition.remote.epochs(partition)) is not None:
                epoch, end_offset = older.end_offset_for(wanted.leader_epoch, partition.head.end)
                end_offset = end_offset if end_offset < 0 else max(end_offset, partition.earliest_offset)
            elif wanted.leader_epoch < partition.head.last_epoch and partition.is_remote(end_offset - 1):
                downloading.add(partition)  # the local start would hide a truncation
                return api.OffsetForLeaderEpochPartitionResponse(
                    topic_id=wanted.topic_id, partition=wanted.partition, error_code=ErrorCode.KAFKA_STORAGE_ERROR
                )
        return api.OffsetForLeaderEpochPartitionResponse(
            topic_id=wanted.topic_id, partition=wanted.partition, leader_epoch=epoch, end_offset=end_offset
        )

    def _foreign_epoch_end(
        self, wanted: api.OffsetForLeaderEpochPartition, partition: Partition
    ) -> api.OffsetForLeaderEpochPartitionResponse:
        """The answer to a Kafka client about an epoch that this partition has not reached.

        If a restore or a link has filled the topic, the epoch is one of the original, whose offsets end with the copy. The
        client then goes on. Without an end it would reset its position, and with `latest` skip records.
        """
        unknown = api.OffsetForLeaderEpochPartitionResponse(topic_id=wanted.topic_id, partition=wanted.partition)
        topic = self._store.image.topics.get(wanted.topic_id)
        ends = () if topic is None or topic.mirror is None else topic.mirror.end_offsets
        if wanted.partition >= len(ends):
            return unknown
        return replace(unknown, leader_epoch=partition.leader_epoch, end_offset=ends[wanted.partition])

    def _leading(self, topic_id: TopicId, index: PartitionIndex, epoch: LeaderEpoch) -> Partition:
        partition = self._replicas.find((topic_id, index))
        if partition is None:
            raise ApiError(self._why_absent(topic_id, index))
        partition.check_leader(epoch)
        return partition

    def _why_absent(self, topic_id: TopicId, index: PartitionIndex) -> ErrorCode:
        is_known = self._store.image.partition(TopicIdPartition(topic_id, index)) is not None
        return ErrorCode.NOT_LEADER_OR_FOLLOWER if is_known else ErrorCode.UNKNOWN_TOPIC_ID


def routes(services: Services) -> Routes:
    handler = OffsetsHandler(replicas=services.replicas, store=services.store)
    return {api.ListOffsets: handler.list_offsets, api.OffsetForLeaderEpoch: handler.offset_for_leader_epoch}
