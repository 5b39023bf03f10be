"""Starts newly assigned partitions at their committed offset, or else by the reset policy."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable

from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.fetcher import Fetcher
from raftkafka.client.consumer.group.commits import Commits
from raftkafka.client.types import TopicPartition
from raftkafka.model.errors import ApiError, ErrorCode

_log = logging.getLogger("raftkafka.client")


class Starts:
    """A concurrent seek or rebalance takes precedence: results for an older generation are dropped."""

    def __init__(self, *, fetcher: Fetcher, commits: Commits, timeout_s: float) -> None:
        self._fetcher = fetcher
        self._commits = commits
        self._timeout_s = timeout_s
        self._tasks: set[asyncio.Task[None]] = set()

    def begin(self, partitions: Iterable[TopicPartition]) -> None:
        """Start a background lookup for assigned partitions that have no position."""
        asked = [(state, state.generation) for each in partitions for state in (self._fetcher.states[each],)]
        if asked:
            task = asyncio.get_running_loop().create_task(self._look_up(asked))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def stop(self) -> None:
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def _look_up(self, asked: list[tuple[PartitionFetch, int]]) -> None:
        while wanting := [(state, number) for state, number in asked if state.generation == number]:
            try:
                found = await self._commits.committed(
                    [state.topic_partition for state, _ in wanting], timeout_s=self._timeout_s
                )
            except ApiError as error:
                if error.code is ErrorCode.REQUEST_TIMED_OUT:
                    _log.warning("the start offsets are not known yet: %s", error)
                    continue
                for state, number in wanting:
                    if state.generation == number:
                        self._fetcher.fail(state, error)
                return
            for state, number in wanting:
                if state.generation != number:
                    continue
                place = found[state.topic_partition]
                if place is None:
                    self._fetcher.resets.start_without_commit(state)
                else:
                    state.seek(place.offset)
                    state.buffered.epoch = place.leader_epoch
            self._fetcher.found()
            return
