"""Copies the partitions that this node leads for one link: finds their leaders at the source, and hands them to fetchers.

Layer 3. A copy that fails comes back here, and is verified again when it is handed out (L7).
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable
from contextlib import suppress
from functools import partial
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.background import Tasks
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.links.leader.broker_copies import Pace
from raftkafka.broker.links.leader.copy import Copy
from raftkafka.broker.links.leader.fetcher import SourceFetcher
from raftkafka.broker.links.leader.log_ends import LogEnd, log_ends
from raftkafka.broker.links.leader.standstill import NAMED_AFTER_S, TURN_MAX_S, Standstill, reason
from raftkafka.broker.links.remote import Remote
from raftkafka.broker.replication.log_starts import LogStarts, SaveStarts
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.offsets import EARLIEST
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.slices import sliced
from raftkafka.ports.source import SourceCluster, TopicPartitionTuple
from raftkafka.record.header import read_header
from raftkafka.replica.throttle import Throttle

_log = logging.getLogger("raftkafka.links")

ROUTE_INTERVAL_S: Final = 0.05
"""The least time between two requests for metadata."""
LOOK_S: Final = 1.0
HELD_LOOK_S: Final = 2.0
"""How often the source is asked for the log starts of copies that wait for their replicas."""
METADATA_MAX_AGE_S: Final = 15.0
"""A leader that is cut off from the source answers fetches without an error, so newer leaders must be looked for."""


class LinkCopier:
    """It runs from its creation until `stop`."""

    def __init__(self, remote: Remote, *, save_starts: SaveStarts) -> None:
        self.remote = remote
        self.copies: dict[TopicPartitionTuple, Copy] = {}
        self._log_starts = LogStarts(save_starts, on_saved=lambda _: None)
        self._throttle: Throttle | None = None
        self._waiting: dict[Copy, None] = {}
        self._fetchers: dict[int, SourceFetcher] = {}
        self._watched: dict[Copy, tuple[Pace, Standstill]] = {}
        self._held: list[Copy] = []
        """The copies that have waited for their replicas since the look before the last."""
        self._work = asyncio.Event()
        self._now = asyncio.get_running_loop().time
        self._advanced_at = self._now()
        self._tasks = Tasks()
        self._tasks.start(
            TaskKind.LINK_COPIER, self._route_forever, of=remote.link.name, on_failure=self._routing_failed
        )
        self._tasks.start(TaskKind.LINK_COPIER, self._watch_forever, of=remote.link.name)
        self._tasks.start(TaskKind.LINK_COPIER, self._follow_held_forever, of=remote.link.name)

    def stop(self) -> None:
        for copy in self.copies.values():
            copy.is_over = True
        self._tasks.cancel()
        self._log_starts.stop()
        self.remote.close()

    def set_rate(self, bytes_per_s: int) -> None:
        """0 lifts the limit."""
        if not bytes_per_s:
            self._throttle = None
        elif self._throttle is None:
            self._throttle = Throttle(rate=bytes_per_s, now=self._now())
        else:
            self._throttle.record(0, self._now())
            self._throttle.rate = bytes_per_s

    def add(self, copy: Copy) -> None:
        self.copies[copy.place] = copy
        self._watched[copy] = Pace(), Standstill()
        self._waiting[copy] = None
        self._work.set()

    def remove(self, copy: Copy) -> None:
        copy.is_over = True
        if self.copies.get(copy.place) is copy:
            del self.copies[copy.place]
        self._waiting.pop(copy, None)
        self._watched.pop(copy, None)
        for fetcher in self._fetchers.values():
            fetcher.remove(copy)

    def _give_back(self, copy: Copy, problem: str) -> None:
        if not copy.is_over:
            _log.debug("link %s: %s: %s", self.remote.link.name, copy.partition, problem)
            copy.failed(problem, self._now())
            self._waiting[copy] = None
            self._work.set()

    def _routing_failed(self, problem: str) -> None:
        for copy in self._waiting:
            copy.problem = problem

    async def _route_forever(self) -> None:
        checked_at = self._now()
        while True:
            self._work.clear()
            now = self._now()
            if due := [each for each in self._waiting if each.retry_at <= now]:
                await self._route(due)
            if now - checked_at >= METADATA_MAX_AGE_S:
                checked_at = now
                await self._look_for_newer_leaders()
            await runner.pause(ROUTE_INTERVAL_S)
            next_at = min([each.retry_at for each in self._waiting], default=now + METADATA_MAX_AGE_S)
            with suppress(TimeoutError):
                async with asyncio.timeout_at(min(next_at, checked_at + METADATA_MAX_AGE_S)):
                    await runner.idle(self._work.wait())

    async def _route(self, due: list[Copy]) -> None:
        try:
            cluster = await self.remote.metadata(list(dict.fromkeys([each.place[0] for each in due])))
            starts = await self.remote.source.offsets(cluster, [each.place for each in due], EARLIEST)
        except ApiError as error:
            await in_slices(self._give_all_back, due, error.message)
            return
        ends = await log_ends([each.partition for each in due if not each.is_over])

        def hand_out_all() -> None:
            for copy in sliced(due):
                try:
                    if not copy.is_over:
                        self._hand_out(copy, cluster, starts[copy.place], ends.get(copy.partition))
                except ApiError as error:
                    self._give_back(copy, error.message)
                except Exception as error:  # noqa: BLE001 - the other copies continue
                    self._give_back(copy, background.report(TaskKind.LINK_COPY, error, of=copy.partition))

        await in_slices(hand_out_all)
        if any(each in self._waiting for each in due):
            self.remote.prefer_another_broker()

    def _give_all_back(self, copies: Iterable[Copy], problem: str) -> None:
        for copy in sliced(copies):
            self._give_back(copy, problem)

    def _hand_out(self, copy: Copy, cluster: SourceCluster, start: int | ApiError, end: LogEnd | None) -> None:
        if isinstance(start, ApiError):
            raise start
        leader, topic = cluster.leader_of(copy.place), cluster.topics[copy.place[0]]
        assert leader is not None
        if copy.mirror.source_topic_id not in (NO_TOPIC_ID, topic.topic_id):
            self._give_back(copy, "the topic has another id at the source")
            return
        # Only with an id is it certain that the epochs are those of one topic.
        if leader.epoch < copy.source_epoch and copy.mirror.source_topic_id != NO_TOPIC_ID:
            self._give_back(copy, "the source's metadata is out of date")
            return
        if end is None:
            self._give_back(copy, "its log here cannot be read; check its disk, or the object store if it is tiered")
            return
        fetcher = self._fetchers.get(leader.node_id) or self._new_fetcher(leader.node_id)
        del self._waiting[copy]
        copy.begin(read_header(end.header) if end.header else None, source_epoch=leader.epoch, source_start=start)
        fetcher.add(copy, self._watched[copy][0])

    def _new_fetcher(self, node_id: int) -> SourceFetcher:
        fetcher = self._fetchers[node_id] = SourceFetcher(
            partial(self.remote.source.stream, node_id),
            link_name=self.remote.link.name,
            throttle=lambda: self._throttle,
            give_back=self._give_back,
            start_moved=self._start_moved,
        )
        fetch, ended = partial(self._fetch, node_id, fetcher), partial(self._fetcher_ended, node_id)
        self._tasks.start(TaskKind.LINK_FETCHER, fetch, of=self.remote.link.name, on_failure=ended)
        return fetcher

    def _start_moved(self, copy: Copy) -> None:
        self._log_starts.durable(copy.partition)
        if copy.partition.log.config.is_tiered and not copy.is_raising:
            self._tasks.start(TaskKind.LINK_COPY, copy.raise_head, of=copy.partition)

    async def _fetch(self, node_id: int, fetcher: SourceFetcher) -> None:
        await fetcher.run()
        # A copy may have been added since the fetcher gave the others back.
        self._fetcher_ended(node_id, "the connection to the source was lost")

    def _fetcher_ended(self, node_id: int, problem: str) -> None:
        self._give_all_back(self._fetchers.pop(node_id).copies.values(), problem)

    async def _look_for_newer_leaders(self) -> None:
        with suppress(ApiError):  # the fetchers report a source that is away
            self.remote.prefer_another_broker()
            cluster = await self.remote.metadata(list(dict.fromkeys([name for name, _ in self.copies])))
            await in_slices(partial(self._leave_old_leaders, cluster))

    def _leave_old_leaders(self, cluster: SourceCluster) -> None:
        for fetcher in list(self._fetchers.values()):
            for copy in sliced(list(fetcher.copies.values())):
                leader = cluster.leader_of(copy.place)
                if leader is not None and leader.epoch > copy.source_epoch and fetcher.remove(copy):
                    self._give_back(copy, "the source has a new leader")

    async def _watch_forever(self) -> None:
        while True:
            await runner.pause(LOOK_S)
            self._held = await in_slices(self._name_standstills)

    def _name_standstills(self) -> list[Copy]:
        """Returns the copies that wait for their replicas."""
        now, held = self._now(), []
        by_throttle = self._throttle is not None and self._throttle.is_exceeded(now)
        all_stand_still = now - self._advanced_at >= NAMED_AFTER_S
        for fetcher in list(self._fetchers.values()):
            for copy in sliced(list(fetcher.copies.values())):
                if copy.is_over:
                    continue
                pace, standstill = self._watched[copy]
                still_s = standstill.look(copy, now)
                self._advanced_at = max(self._advanced_at, standstill.advanced_at)
                if still_s and not copy.is_ready:
                    held.append(copy)
                if still_s >= NAMED_AFTER_S:
                    is_late = all_stand_still or still_s >= TURN_MAX_S
                    why = reason(
                        copy, pace, by_throttle=is_late and by_throttle, by_quota=is_late and fetcher.is_throttled
                    )
                    copy.problem = why or copy.problem
        return held

    async def _follow_held_forever(self) -> None:
        """A copy that waits for its replicas gets no answers. They may be waiting for the space that a deletion frees."""
        while True:
            await runner.pause(HELD_LOOK_S)
            if held := self._held:
                with suppress(ApiError):  # the controller reports a source that is away
                    cluster = await self.remote.metadata(list(dict.fromkeys([each.place[0] for each in held])))
                    starts = await self.remote.source.offsets(cluster, [each.place for each in held], EARLIEST)
                    await in_slices(self._route_again, held, starts)

    def _route_again(self, held: list[Copy], starts: dict[TopicPartitionTuple, int | ApiError]) -> None:
        """The new log start counts only once the copy has been verified again (L7)."""
        for copy in sliced(held):
            has_risen = isinstance(start := starts[copy.place], int) and start > copy.source_start
            if has_risen and not copy.is_ready and any(each.remove(copy) for each in self._fetchers.values()):
                self._waiting[copy] = None
                self._work.set()
