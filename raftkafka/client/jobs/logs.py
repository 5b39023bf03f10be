"""Searches logs for the few records that contain given bytes.

Only a batch that has these bytes, or is compressed, is decoded. Invariant: a search sees each committed record once, and
no record of a transaction that is aborted or still open.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import AsyncGenerator, Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from raftkafka.client.admin.dead_letters import LAST_HEADERS
from raftkafka.client.admin.refusals import check
from raftkafka.client.offsets import fetch_once
from raftkafka.client.portions import Portions
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced_rows
from raftkafka.record.cursor import Cursor, Wanted
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import Record
from raftkafka.record.large import HeaderLimit

if TYPE_CHECKING:
    from raftkafka.client.admin.admin_calls import AdminCalls

FIRST_BYTES: Final = 64 << 10
FETCH_MAX_BYTES: Final = 4 << 20
"""Fetches grow up to this size, because most searches end in the first one."""
EVERYTHING: Final = (b"",)
_WANTED: Final = Wanted(1_000, headers=HeaderLimit(LAST_HEADERS, from_end=True))
_RETRY_S: Final = 0.1
_MISSING: Final = (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.INVALID_TOPIC_EXCEPTION)


async def partitions_of(admin: AdminCalls, topics: Iterable[str]) -> list[TopicPartition]:
    """A missing topic has none. Raises ApiError for one that this user may not see, because it may have the job."""
    places = []
    for topic in (await admin._read(Metadata(topics=tuple(topics)))).topics:
        if topic.error_code not in _MISSING:
            check(topic.error_code, f"topic {topic.name!r}")
            places += [TopicPartition(topic.name, each.partition) for each in topic.partitions]
    return places


async def searches_from(admin: AdminCalls, places: Sequence[TopicPartition], time_ms: int) -> list[Search]:
    """Each begins at the first record with this timestamp or a later one. Raises ApiError."""
    if not places:
        return []
    if time_ms <= 0:
        return [Search(admin, place, 0) for place in places]
    ends = await admin.list_offsets(dict.fromkeys(places, LATEST))
    found = await admin.list_offsets(dict.fromkeys(places, time_ms))
    return [Search(admin, at, ends[at].offset if found[at].offset < 0 else found[at].offset) for at in places]


async def matches(searches: Iterable[Search], *needles: bytes) -> AsyncGenerator[tuple[TopicPartition, Record]]:
    """The searches take turns up to the ends of their logs, so a long log does not delay a match in another."""
    left = list(searches)
    while left:
        for search in left:
            async for record in search.step(needles):
                yield search.place, record
        left = [each for each in left if not each.is_at_end]


class Search:
    """In one partition, from `offset` on, and below `end` if that is given. It can go on when the log has grown."""

    def __init__(self, admin: AdminCalls, place: TopicPartition, offset: int, end: int | None = None) -> None:
        self.place = place
        self.offset = offset
        self.is_at_end = False
        self._admin = admin
        self._portions = admin._portions or Portions()
        self._end = end
        self._fetch_bytes = FIRST_BYTES

    async def step(self, needles: Sequence[bytes]) -> AsyncGenerator[Record]:
        """The records of the next fetch that may have a needle. Raises ApiError or CorruptionError."""
        fetched, is_decided, log_end = await self._fetch()
        batches, after = await self._portions.run(partial(_sift, fetched, needles, is_decided=is_decided))
        for batch in batches:
            cursor = Cursor(batch, self.offset, check_crcs=True)
            while cursor.batch is not None:
                async with self._portions.next(self.place, cursor, _WANTED) as portion:
                    records = portion.records
                for record in records:
                    if record.headers or any(each in (record.value or b"") or each == record.key for each in needles):
                        yield record
        self.offset = max(self.offset, after)
        self.is_at_end = self.offset >= (log_end if self._end is None else min(log_end, self._end))

    async def _fetch(self) -> tuple[bytes, bool, int]:
        """The batches, whether their transactions have ended, and the log's high watermark."""
        admin, now = self._admin, asyncio.get_running_loop().time
        deadline = now() + admin._timeout_s
        fetch = partial(fetch_once, admin._router, self.place, max_bytes=self._fetch_bytes, timeout_s=admin._timeout_s)
        self._fetch_bytes = min(4 * self._fetch_bytes, FETCH_MAX_BYTES)
        while now() < deadline:
            try:
                row, is_decided = await fetch(self.offset, level=1), True
                if not len(row.records) and row.last_stable_offset <= self.offset < row.high_watermark:
                    row, is_decided = await fetch(self.offset), False  # an open transaction must not hide other jobs
            except ApiError as error:
                if error.code is not ErrorCode.OFFSET_OUT_OF_RANGE:
                    raise
                first = (await admin.list_offsets({self.place: EARLIEST}))[self.place].offset
                if first <= self.offset:
                    raise
                self.offset = first
                continue
            if len(row.records) or self.offset >= row.high_watermark:
                return bytes(row.records), is_decided, row.high_watermark
            await sleep(_RETRY_S)  # a broker that throttles, or lacks memory, responds without records
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the leader of {self.place} does not send offset {self.offset}")


def _sift(fetched: bytes, needles: Sequence[bytes], *, is_decided: bool) -> tuple[list[memoryview], int]:
    """The batches that may have a needle, and the offset after all of them. May pause."""
    present = [each for each in needles if each in fetched]
    batches, header = [], None
    for start, header in sliced_rows(list(iter_headers(fetched))):
        if present or header.compression:
            end = start + header.batch_size
            may_match = header.compression or any(fetched.find(each, start, end) >= 0 for each in present)
            if may_match and (is_decided or not header.is_transactional):
                batches.append(memoryview(fetched)[start:end])
    return batches, 0 if header is None else header.next_offset
