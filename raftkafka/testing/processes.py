"""Nodes as processes, which SIGKILL ends as it does in production.

They run `rk broker` and end with this process (see `cli.commands.broker.parent_death`). Blocking calls run in a worker thread.
Nodes are started from the loop's thread, because the kernel ends them when the thread that started them ends.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from raftkafka.operations.local.layout import NodePlace
from raftkafka.operations.local.processes import Children, last_words, readiness
from raftkafka.testing.errors import ClusterError
from raftkafka.testing.faults.plan import FaultPlan
from raftkafka.testing.story import Story

_POLL_S: Final = 0.01


class ProcessNodes:
    """Implements `nodes.Nodes`."""

    def __init__(self, places: Mapping[int, NodePlace]) -> None:
        self._places = places
        self._story = Story()
        self._children = Children()
        self._thread = ThreadPoolExecutor(max_workers=1, thread_name_prefix="cluster-under-test")

    async def launch(self, node_id: int) -> None:
        self._children.start(self._places[node_id])

    async def ready(self, node_id: int, *, timeout_s: float) -> None:
        place = self._places[node_id]
        reason = "not asked"
        try:
            async with asyncio.timeout(timeout_s):
                while (reason := await self._run(lambda: readiness(place))) != "ready":
                    if (failure := self.failures().get(node_id)) is not None:
                        raise ClusterError(f"node {node_id} ended: {failure}")
                    await sleep(_POLL_S)
        except TimeoutError:
            raise ClusterError(f"node {node_id} was not ready within {timeout_s:g} s: {reason}") from None

    async def stop(self, node_id: int) -> None:
        await self._run(lambda: self._children.stop(self._places[node_id]))

    async def kill(self, node_id: int) -> None:
        await self._run(lambda: self._children.kill(self._places[node_id]))

    async def advance(self, seconds: float) -> None:
        raise ClusterError("advance needs nodes in this process; leave out processes=True")

    def faults(self) -> FaultPlan:
        raise ClusterError("fail, delay and hold need nodes in this process; leave out processes=True")

    def fates(self) -> None:
        return None

    def story(self) -> Story:
        return self._story

    def failures(self) -> Mapping[int, str]:
        return {each.node_id: last_words(each) for each in self._children.all_dead()}

    def logs(self) -> Mapping[int, str]:
        return {
            node_id: place.log.read_text(encoding="utf-8", errors="replace")
            for node_id, place in self._places.items()
            if place.log.exists()
        }

    async def close(self) -> None:
        await self._run(self._children.stop_all)
        self._thread.shutdown()

    async def _run[T](self, call: Callable[[], T]) -> T:
        return await asyncio.get_running_loop().run_in_executor(self._thread, call)
