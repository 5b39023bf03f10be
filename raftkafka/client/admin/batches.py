"""Reads the batches of a log as they are stored, with markers and with aborted or open transactions."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import AsyncIterator
from typing import Final, NamedTuple

from raftkafka.client.admin.admin import Admin
from raftkafka.client.offsets import fetch_once, list_offsets
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.errors import ApiError, ErrorCode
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
        deadline = now() + self._timeout_s
        while now() < deadline:
            found = await fetch_once(self._router, place, offset, max_bytes=max_bytes, timeout_s=self._timeout_s)
            if len(found.records):
                return found.records
            await sleep(_RETRY_S)  # a broker that throttles, or lacks memory, responds without records
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the leader of {place} does not send offset {offset}")
