"""Copies the partitions that this node leads for one link: finds their leaders at the source, and hands them to fetchers.

A copy that fails comes back here, and is verified again when it is handed out (L7). Its problem stays with the
copy: the controller collects those of all nodes, and enters them into its table as one problem of the link.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.background import Tasks
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.replication.log_starts import LogStarts, SaveStarts
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.offsets import EARLIEST
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.slices import sliced
from raftkafka.ports.source import SourceCluster, TopicPartitionTuple
from raftkafka.record.header import read_header
from raftkafka.services.links.leader.broker_copies import Pace
from raftkafka.services.links.leader.fetcher import SourceFetcher
from raftkafka.services.links.leader.log_ends import LogEnd, log_ends
from raftkafka.services.links.leader.partition_copy import Copy
from raftkafka.services.links.leader.standstill import NAMED_AFTER_S, TURN_MAX_S, Standstill, reason
from raftkafka.services.links.source_cluster import Remote
from raftkafka.storage.replica.throttle import Throttle

_log = logging.getLogger("raftkafka.links")

ROUTE_INTERVAL_S: Final = 0.05
"""The least time between two requests for metadata."""
LOOK_S: Final = 1.0
"""How often the copies are checked for a standstill."""
HELD_LOOK_S: Final = 2.0
"""How often the source is asked for the log starts of copies that wait for their replicas."""
METADATA_MAX_AGE_S: Final = 15.0
"""A leader that is cut off from the source answers fetches without an error, so newer leaders must be looked for."""

_Starts = Mapping[TopicPartitionTuple, int | ApiError]


class _History(NamedTuple):
    """What is known about a copy across its fetchers."""

    pace: Pace
    standstill: Standstill


class LinkCopier:
    """The copies of one link on this node, and their fetchers. It runs from its creation until `stop`."""

    def __init__(self, remote: Remote, *, save_starts: SaveStarts) -> None:
        self.remote = remote
        self.copies: dict[TopicPartitionTuple, Copy] = {}
        self._name = remote.link.name
        self._log_starts = LogStarts(save_starts, on_saved=lambda _: None)
        self._throttle: Throttle | None = None
        self._waiting: dict[Copy, None] = {}
        """The copies that need a fetcher."""
        self._has_waiting = asyncio.Event()
        self._fetchers: dict[int, SourceFetcher] = {}
        """By the id of the source's broker."""
        self._histories: dict[Copy, _History] = {}
        self._held: list[Copy] = []
        """The copies that have waited for their replicas since the look before the last."""
        self._now = asyncio.get_running_loop().time
        self._advanced_at = self._now()
        """When any copy has last advanced."""
        self._tasks = Tasks()
        self._tasks.start(TaskKind.LINK_COPIER, self._route_forever, of=self._name, on_failure=self._routing_failed)
        self._start_rounds(self._look_for_standstills, every_s=LOOK_S)
        self._start_rounds(self._follow_starts_of_held, every_s=HELD_LOOK_S)

    def _start_rounds(self, work: Callable[[], Awaitable[None]], *, every_s: float) -> None:
        self._tasks.start(TaskKind.LINK_COPIER, partial(runner.repeat, work, every_s=every_s), of=self._name)

    def stop(self) -> None:
        for copy in self.copies.values():
            copy.is_over = True
        self._tasks.cancel()
        self._log_starts.stop()
        self.remote.close()

    def set_rate(self, bytes_per_s: int) -> None:
        """Limit the fetches of all copies together. 0 lifts the limit."""
        if not bytes_per_s:
            self._throttle = None
        elif self._throttle is None:
            self._throttle = Throttle(rate=bytes_per_s, now=self._now())
        else:
            self._throttle.record(0, self._now())  # The time so far counts at the old rate.
            self._throttle.rate = bytes_per_s

    def add(self, copy: Copy) -> None:
        self.copies[copy.source_partition] = copy
        self._histories[copy] = _History(pace=Pace(), standstill=Standstill())
        self._await_fetcher(copy)

    def remove(self, copy: Copy) -> None:
        copy.is_over = True
        if self.copies.get(copy.source_partition) is copy:
            del self.copies[copy.source_partition]
        self._waiting.pop(copy, None)
        self._histories.pop(copy, None)
        for fetcher in self._fetchers.values():
            fetcher.remove(copy)

    def _await_fetcher(self, copy: Copy) -> None:
        self._waiting[copy] = None
        self._has_waiting.set()

    def _give_back(self, copy: Copy, problem: str) -> None:
        if not copy.is_over:
            _log.debug("link %s: %s: %s", self._name, copy.partition, problem)
            copy.failed(problem, self._now())
            self._await_fetcher(copy)

    def _give_all_back(self, copies: Iterable[Copy], problem: str) -> None:
        for copy in sliced(copies):
            self._give_back(copy, problem)

    # Routing

    async def _route_forever(self) -> None:
        """Hand out each waiting copy when its retry is due. Copies set the times, so this is not a `runner.repeat`."""
        checked_at = self._now()
        while True:
            self._has_waiting.clear()
            now = self._now()
            due = [each for each in self._waiting if each.retry_at <= now]
            if due:
                await self._route(due)
            if now - checked_at >= METADATA_MAX_AGE_S:
                checked_at = now
                await self._look_for_newer_leaders()

            await runner.pause(ROUTE_INTERVAL_S)
            wake_at = min([checked_at + METADATA_MAX_AGE_S, *[each.retry_at for each in self._waiting]])
            with suppress(TimeoutError):
                async with asyncio.timeout_at(wake_at):
                    await runner.idle(self._has_waiting.wait())

    def _routing_failed(self, problem: str) -> None:
        for copy in self._waiting:
            copy.problem = problem

    async def _route(self, due: list[Copy]) -> None:
        try:
            cluster, starts = await self._read_source_starts(due)
        except ApiError as error:
            await in_slices(self._give_all_back, due, error.message)
            return
        ends = await log_ends([each.partition for each in due if not each.is_over])

        def hand_out_all() -> None:
            for copy in sliced(due):
                try:
                    if not copy.is_over:
                        self._hand_out(copy, cluster, starts[copy.source_partition], ends.get(copy.partition))
                except ApiError as error:
                    self._give_back(copy, error.message)
                except Exception as error:  # noqa: BLE001 - the other copies continue
                    self._give_back(copy, background.report(TaskKind.LINK_COPY, error, of=copy.partition))

        await in_slices(hand_out_all)
        if any(each in self._waiting for each in due):
            self.remote.prefer_another_broker()

    async def _read_source_starts(self, copies: list[Copy]) -> tuple[SourceCluster, _Starts]:
        cluster = await self.remote.metadata(_topics_of(copies))
        starts = await self.remote.source.offsets(cluster, [each.source_partition for each in copies], EARLIEST)
        return cluster, starts

    def _hand_out(self, copy: Copy, cluster: SourceCluster, start: int | ApiError, end: LogEnd | None) -> None:
        """Give the copy to the fetcher of its leader at the source, if that leader can be trusted. Raises ApiError."""
        if isinstance(start, ApiError):
            raise start
        leader = cluster.leader_of(copy.source_partition)
        assert leader is not None  # It has told the start.
        if copy.mirror.source_topic_id not in (NO_TOPIC_ID, cluster.topics[copy.topic].topic_id):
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
        last_batch = read_header(end.header) if end.header else None
        copy.begin(last_batch, source_epoch=leader.epoch, source_start=start)
        fetcher.add(copy, self._histories[copy].pace)

    async def _look_for_newer_leaders(self) -> None:
        with suppress(ApiError):  # The fetchers report a source that is away.
            self.remote.prefer_another_broker()
            cluster = await self.remote.metadata(_topics_of(self.copies.values()))
            await in_slices(self._leave_old_leaders, cluster)

    def _leave_old_leaders(self, cluster: SourceCluster) -> None:
        for fetcher in list(self._fetchers.values()):
            for copy in sliced(list(fetcher.copies.values())):
                leader = cluster.leader_of(copy.source_partition)
                if leader is not None and leader.epoch > copy.source_epoch and fetcher.remove(copy):
                    self._give_back(copy, "the source has a new leader")

    # Fetchers

    def _new_fetcher(self, node_id: int) -> SourceFetcher:
        fetcher = SourceFetcher(
            partial(self.remote.source.stream, node_id),
            link_name=self._name,
            throttle=lambda: self._throttle,
            give_back=self._give_back,
            start_moved=self._start_moved,
        )
        self._fetchers[node_id] = fetcher
        self._tasks.start(
            TaskKind.LINK_FETCHER,
            partial(self._fetch, node_id, fetcher),
            of=self._name,
            on_failure=partial(self._fetcher_ended, node_id),
        )
        return fetcher

    async def _fetch(self, node_id: int, fetcher: SourceFetcher) -> None:
        await fetcher.run()
        # A copy may have been added since the fetcher gave the others back.
        self._fetcher_ended(node_id, "the connection to the source was lost")

    def _fetcher_ended(self, node_id: int, problem: str) -> None:
        self._give_all_back(self._fetchers.pop(node_id).copies.values(), problem)

    def _start_moved(self, copy: Copy) -> None:
        self._log_starts.durable(copy.partition)
        if copy.partition.log.config.is_tiered and not copy.is_raising:
            self._tasks.start(TaskKind.LINK_COPY, copy.raise_head, of=copy.partition)

    # Copies that stand still

    async def _look_for_standstills(self) -> None:
        self._held = await in_slices(self._name_standstills)

    def _name_standstills(self) -> list[Copy]:
        """Give each copy that has long stood still a problem. Return the copies that wait for their replicas."""
        now = self._now()
        is_throttled = self._throttle is not None and self._throttle.is_exceeded(now)
        all_stand_still = now - self._advanced_at >= NAMED_AFTER_S
        held = []
        for fetcher in list(self._fetchers.values()):
            for copy in sliced(list(fetcher.copies.values())):
                if copy.is_over:
                    continue
                pace, standstill = self._histories[copy]
                still_s = standstill.look(copy, now)
                self._advanced_at = max(self._advanced_at, standstill.advanced_at)
                if still_s and not copy.is_ready:
                    held.append(copy)
                if still_s >= NAMED_AFTER_S:
                    # Under a limit, the copies take turns. The limit is to blame only if a turn is overdue.
                    is_late = all_stand_still or still_s >= TURN_MAX_S
                    by_throttle = is_late and is_throttled
                    by_quota = is_late and fetcher.is_throttled
                    copy.problem = reason(copy, pace, by_throttle=by_throttle, by_quota=by_quota) or copy.problem
        return held

    async def _follow_starts_of_held(self) -> None:
        """A copy that waits for its replicas gets no answers. They may be waiting for the space that a deletion frees."""
        held = self._held
        if not held:
            return
        with suppress(ApiError):  # The controller reports a source that is away.
            _, starts = await self._read_source_starts(held)
            await in_slices(self._route_again, held, starts)

    def _route_again(self, held: list[Copy], starts: _Starts) -> None:
        """The new log start counts only once the copy has been verified again (L7)."""
        for copy in sliced(held):
            start = starts[copy.source_partition]
            if isinstance(start, ApiError) or start <= copy.source_start or copy.is_ready:
                continue
            if any(fetcher.remove(copy) for fetcher in self._fetchers.values()):
                self._await_fetcher(copy)


def _topics_of(copies: Iterable[Copy]) -> list[str]:
    return list(dict.fromkeys([each.topic for each in copies]))
