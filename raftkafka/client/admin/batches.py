"""Reads the batches of a log as they are stored, with markers and with aborted or open transactions. Layer 3."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import AsyncIterator, Sequence
from functools import partial
from typing import Final, NamedTuple

from raftkafka.client.admin.admin import Admin
from raftkafka.client.offsets import Row, ask_leaders, list_offsets
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.fetch import Fetch, FetchPartition, FetchPartitionResponse, FetchResponse
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import Offset
from raftkafka.record.header import BatchHeader, iter_headers

FETCH_BYTES: Final = 4 << 20
_RETRY_S: Final = 0.1


class StoredBatch(NamedTuple):
    """The batch at `position` of `buffer`."""

    header: BatchHeader
    buffer: bytes | memoryview
    position: int


class Batches:
    """The logs of one cluster. Methods raise ApiError."""

    def __init__(self, admin: Admin) -> None:
        self._router = admin._router
        self._timeout_s = admin._timeout_s

    async def bounds(self, place: TopicPartition) -> range:
        """From the log start to the high watermark."""
        start, end = [
            (await list_offsets(self._router, {place: each}, timeout_s=self._timeout_s))[place].offset
            for each in (EARLIEST, LATEST)
        ]
        return range(start, end)

    async def at(self, place: TopicPartition, offset: int) -> BatchHeader | None:
        """The header of the batch that covers `offset`. None if compaction has removed it."""
        found = [each.header async for each in self.between(place, offset, offset + 1, max_bytes=1)]
        return found[0] if found else None

    async def between(
        self, place: TopicPartition, start: int, end: int, *, max_bytes: int = FETCH_BYTES
    ) -> AsyncIterator[StoredBatch]:
        """The batches that have an offset from `start` to before `end`."""
        while start < end:
            fetched = await self._fetch(place, start, max_bytes)
            for position, header in iter_headers(fetched):
                if header.base_offset >= end:
                    return
                if header.next_offset > start:
                    start = header.next_offset
                    yield StoredBatch(header, fetched, position)

    async def _fetch(self, place: TopicPartition, offset: int, max_bytes: int) -> bytes | memoryview:
        now = asyncio.get_running_loop().time
        deadline, request = now() + self._timeout_s, partial(_request, max_bytes)
        while now() < deadline:
            found = await ask_leaders(
                self._router, {place: Offset(offset)}, request, _answers, timeout_s=self._timeout_s
            )
            if len(found[place].records):
                return found[place].records
            await sleep(_RETRY_S)  # a broker that throttles, or lacks memory, responds without records
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the leader of {place} does not send offset {offset}")


def _request(max_bytes: int, rows: Sequence[Row[Offset]]) -> Fetch:
    wanted = [
        FetchPartition(
            topic_id=topic_id, partition=index, current_leader_epoch=epoch, fetch_offset=offset, max_bytes=max_bytes
        )
        for topic_id, index, epoch, offset in rows
    ]
    return Fetch(max_wait_ms=0, max_bytes=max_bytes, partitions=tuple(wanted))


def _answers(response: object) -> tuple[FetchPartitionResponse, ...]:
    assert isinstance(response, FetchResponse)
    if response.error_code is not ErrorCode.NONE:
        raise ApiError(response.error_code)
    return response.partitions
