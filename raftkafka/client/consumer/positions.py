"""Where a consumer reads: seeking, pausing, and looking offsets up."""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from math import inf

from raftkafka.client.connection.router import Router
from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.fetcher import Fetcher
from raftkafka.client.offsets import Found, list_offsets
from raftkafka.client.types import OffsetAndTimestamp, TopicPartition
from raftkafka.client.validation import checked_topic
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TimestampMs


class Positions(ABC):
    """The `Consumer` methods for positions, with both manual and group assignment."""

    _router: Router
    _fetcher: Fetcher
    _api_timeout_s: float
    _isolation_level: int

    @abstractmethod
    async def _wait(self) -> None:
        """Wait for records, positions or errors from the fetcher."""

    def seek(self, partition: TopicPartition, offset: int) -> None:
        """Continue reading at `offset`. If it is out of range, the next fetch applies `auto_offset_reset`."""
        if offset < 0:
            raise ValueError(f"offset {offset} is negative")
        state = self._state(partition)
        state.unsettle(offset)
        state.began_at = offset
        state.seek(offset)
        state.is_sought = True
        self._fetcher.wake()

    def seek_to_beginning(self, *partitions: TopicPartition) -> None:
        """Seek these partitions (default: all assigned) to the log start, which is resolved at the next fetch."""
        self._reset(partitions, EARLIEST)

    def seek_to_end(self, *partitions: TopicPartition) -> None:
        """Seek these partitions (default: all assigned) to their `end_offsets`, resolved at the next fetch."""
        self._reset(partitions, LATEST)

    def _reset(self, partitions: Sequence[TopicPartition], timestamp: TimestampMs) -> None:
        self._router.thread.check()
        for state in [self._state(partition) for partition in partitions] or self._fetcher.states.values():
            state.unsettle(inf if timestamp == LATEST else -1)
            state.began_at = -1
            state.reset(timestamp)
        self._fetcher.wake()

    async def position(self, partition: TopicPartition) -> int:
        """Return the offset of the next record to read, waiting for a pending lookup.

        Raises:
            ApiError: the lookup failed or timed out.
        """
        state = self._state(partition)
        try:
            async with asyncio.timeout(self._api_timeout_s):
                while state.fetch_offset < 0 and state.error is None:
                    await self._wait()
        except TimeoutError:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the position of {partition} is not known") from None
        if state.fetch_offset < 0 and state.error is not None:
            raise state.error
        return state.buffered.position

    def high_watermark(self, partition: TopicPartition) -> int | None:
        """The readable end offset reported by the last fetch; None before the first. See `end_offsets`."""
        known = self._state(partition).high_watermark
        return None if known < 0 else known

    def pause(self, *partitions: TopicPartition) -> None:
        """Stop fetching and returning these partitions until `resume`. Positions and buffered records are kept."""
        for partition in partitions:
            state = self._state(partition)
            state.paused = True
            state.buffered.end_run()

    def resume(self, *partitions: TopicPartition) -> None:
        """Fetch and return these paused partitions again."""
        for partition in partitions:
            self._fetcher.resume(self._state(partition))
        self._fetcher.found()

    def paused(self) -> list[TopicPartition]:
        return [tp for tp, state in self._fetcher.states.items() if state.paused]

    async def beginning_offsets(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """The first offset of each log; the partitions need not be assigned. Raises ApiError."""
        found = await self._list(dict.fromkeys(partitions, EARLIEST))
        return {tp: answer.offset for tp, answer in found.items()}

    async def end_offsets(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """Return each high watermark or, with `read_committed`, each last stable offset.

        The partitions need not be assigned. Raises ApiError.
        """
        found = await self._list(dict.fromkeys(partitions, LATEST))
        return {tp: answer.offset for tp, answer in found.items()}

    async def offsets_for_times(
        self, timestamps_ms: Mapping[TopicPartition, int]
    ) -> dict[TopicPartition, OffsetAndTimestamp | None]:
        """Return the first offset at or after each timestamp (milliseconds since the epoch, UTC), or None."""
        if any(timestamp < 0 for timestamp in timestamps_ms.values()):
            raise ValueError("timestamps are milliseconds since the epoch and must not be negative")
        found = await self._list({tp: TimestampMs(timestamp) for tp, timestamp in timestamps_ms.items()})
        return {
            tp: None if answer.offset < 0 else OffsetAndTimestamp(answer.offset, answer.timestamp)
            for tp, answer in found.items()
        }

    async def _list(self, targets: Mapping[TopicPartition, TimestampMs]) -> Found:
        self._router.thread.check()
        return await list_offsets(
            self._router, targets, timeout_s=self._api_timeout_s, isolation_level=self._isolation_level
        )

    async def partitions_for(self, topic: str) -> list[TopicPartition]:
        """Return all partitions of a topic, for use with `assign`.

        Raises:
            ApiError: the topic is not available within `default_api_timeout_ms`.
        """
        self._router.thread.check()
        self._router.track((checked_topic(topic),))
        view = self._router.view

        def settled() -> bool:
            code = view.error(topic)
            return view.topic(topic) is not None or (code is not ErrorCode.NONE and not code.retriable)

        if not settled():
            await self._router.wait_until(settled, timeout_s=self._api_timeout_s)
        known = view.topic(topic)
        if known is None:
            code = view.error(topic)
            cause = self._router.last_failure
            raise ApiError(
                ErrorCode.REQUEST_TIMED_OUT if code is ErrorCode.NONE else code,
                f"topic {topic!r} cannot be used" + (f": {cause}" if cause else ""),
            )
        return [TopicPartition(topic, number) for number in range(len(known.partitions))]

    def _state(self, partition: TopicPartition) -> PartitionFetch:
        self._router.thread.check()
        state = self._fetcher.states.get(TopicPartition(*partition))
        if state is None:
            raise ValueError(f"{partition} is not assigned")
        return state
