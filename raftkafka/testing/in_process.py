"""Nodes on the running event loop: real brokers and Raft, real sockets on loopback, real files without syncs.

They share the loop with the test, or have one of their own in a thread (`blocking`). Invariant: an ended node leaves no
task, no thread, no descriptor.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from raftkafka.model.api.share_fetch import ShareFetch
from raftkafka.node.descriptors import raise_limit
from raftkafka.node.lifecycle import Node
from raftkafka.settings.values import Settings
from raftkafka.testing.clock import MovableClock
from raftkafka.testing.disk import UnsyncedDisk
from raftkafka.testing.due_records import deliver_due
from raftkafka.testing.errors import ClusterError
from raftkafka.testing.faults.plan import FaultPlan, Rule
from raftkafka.testing.interceptor import NodeInterceptor
from raftkafka.testing.new_topics import NewTopics
from raftkafka.testing.share_records import Fates
from raftkafka.testing.story import Story

_POLL_S: Final = 0.002


@dataclass(slots=True, eq=False)
class _Running:
    node: Node
    disk: UnsyncedDisk
    interceptor: NodeInterceptor
    watch: asyncio.Task[None]


class InProcessNodes:
    """Implements `nodes.Nodes`."""

    def __init__(self, settings: Mapping[int, Settings]) -> None:
        raise_limit()
        self._settings = settings
        self._clock = MovableClock()
        self._faults = FaultPlan(self._end_share_fetches)
        self._fates = Fates()
        self._story = Story()
        self._running: dict[int, _Running] = {}
        self._new_topics = NewTopics(lambda: [each.node for each in self._running.values()])
        self._failures: dict[int, str] = {}

    async def launch(self, node_id: int) -> None:
        disk = UnsyncedDisk(moved_ms=lambda: self._clock.moved_ms)
        interceptor = NodeInterceptor(self._faults, self._story, self._new_topics, self._fates)
        node = Node(self._settings[node_id], disk=disk, clock=self._clock, interceptor=interceptor)
        try:
            await node.start()
        except BaseException:
            disk.close()
            raise
        watch = asyncio.create_task(self._watch(node_id, node), name=f"node {node_id} under test")
        self._running[node_id] = _Running(node, disk, interceptor, watch)

    async def _watch(self, node_id: int, node: Node) -> None:
        try:
            await node.failure()
        except Exception as error:  # noqa: BLE001 - every failure is reported to the test
            self._failures[node_id] = str(error)

    async def ready(self, node_id: int, *, timeout_s: float) -> None:
        node = self._running[node_id].node
        reason = "not started"
        try:
            async with asyncio.timeout(timeout_s):
                while reason:
                    if node_id in self._failures:
                        raise ClusterError(f"node {node_id} ended: {self._failures[node_id]}")
                    ready, reason = node.ready()
                    if ready:
                        reason = ""
                    elif node.parts.consensus.waiting_for is None:
                        node.parts.registration.report_soon()  # skips the pauses between its attempts
                    await sleep(_POLL_S if reason else 0)
        except TimeoutError:
            raise ClusterError(f"node {node_id} was not ready within {timeout_s:g} s: {reason}") from None

    async def stop(self, node_id: int) -> None:
        running = self._running.pop(node_id)
        await running.node.stop()
        await self._let_go(running)

    async def kill(self, node_id: int) -> None:
        running = self._running.pop(node_id)
        await running.node.crash()
        await self._let_go(running)

    @staticmethod
    async def _let_go(running: _Running) -> None:
        await running.interceptor.stop()
        running.watch.cancel()
        await asyncio.wait([running.watch])
        running.disk.close()

    async def advance(self, seconds: float) -> None:
        self._clock.advance(seconds)
        for running in self._running.values():
            running.node.parts.shares.table.advance(max(0, seconds))  # a lock never grows longer
        for running in list(self._running.values()):
            await running.node.parts.housekeeping.run_now()
        await deliver_due([each.node.parts.schedules for each in self._running.values()], self._clock.now_ms())

    def faults(self) -> FaultPlan:
        return self._faults

    def _end_share_fetches(self, rule: Rule) -> None:
        """A share fetch meets these faults when it begins, so those that are waiting must begin again."""
        if rule.effect == "hold" or (rule.effect == "fail" and rule.api is ShareFetch):
            for running in self._running.values():
                running.node.parts.shares.sessions.hurry()

    def fates(self) -> Fates:
        return self._fates

    def story(self) -> Story:
        for running in self._running.values():
            running.interceptor.narrator.tell_rebalances()
            running.interceptor.narrator.shares.tell_obstacles()
        return self._story

    def failures(self) -> Mapping[int, str]:
        return self._failures

    def logs(self) -> Mapping[int, str]:
        return {}

    async def close(self) -> None:
        # Closed transports release their sockets in the next iteration of the loop.
        await sleep(0)
