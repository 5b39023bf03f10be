"""Tenants come and go. Each has a new topic, a new group, an application and some visitors."""

from __future__ import annotations

import asyncio
import itertools
import multiprocessing
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from random import Random
from typing import Any, Final

from benchmarks.crowd import tls_context
from benchmarks.nodes import NodeProcess, bootstrap
from benchmarks.soak.applications import CONSUMERS, LIBRARIES, PARTITIONS, PRODUCERS, Application
from benchmarks.soak.visitors import BACKLOG, BACKLOG_MEGABYTES, ENDINGS, NEEDS_BACKLOG, POINTS, Target, visit
from raftkafka.client import Admin, Producer
from raftkafka.model.errors import ApiError, ErrorCode

PREFIX: Final = "tenant-"
LANES: Final = 6
"""So many tenants exist at once, which bounds the use of the disk."""
TENANT_MIN_S: Final = 6.0
"""A lane starts a tenant at most this often, which bounds the use of the processor."""
VISITORS: Final = 24
PATIENCE_S: Final = 180
_BOTH: Final = (False, True)


class Churn:
    """The load of the soak. `counts` says how many of each thing have come and gone."""

    def __init__(self, nodes: list[NodeProcess], authority: Path, seed: int) -> None:
        self.counts = Counter[str]()
        self._nodes = nodes
        self._authority = authority
        self._context = tls_context(authority)
        self._numbers = itertools.count()
        self._applications = _combinations(Random(seed), _BOTH, LIBRARIES, CONSUMERS, _BOTH)
        self._producers = _combinations(Random(seed), PRODUCERS)
        self._visitors = _combinations(Random(seed), _BOTH, POINTS, ENDINGS, range(PARTITIONS))
        # A fork costs far less than the imports of a new interpreter.
        self._processes = multiprocessing.get_context("forkserver")
        self._processes.set_forkserver_preload([Application.__module__])

    async def prepare(self) -> None:
        """Create what stays for the whole run."""
        async with Admin(bootstrap(self._nodes)) as admin, Producer(bootstrap(self._nodes)) as producer:
            await admin.create_topic(BACKLOG, num_partitions=PARTITIONS, replication_factor=len(self._nodes))
            for partition in [*range(PARTITIONS)] * BACKLOG_MEGABYTES:
                await producer.send_and_wait(BACKLOG, bytes(1_000_000), partition=partition)

    async def run(self, goes_on: Callable[[], bool], *, with_crashes: bool = True) -> None:
        """Return when the last tenant's group is deleted. After a crash, that takes a session timeout."""

        async def lane(number: int) -> None:
            await asyncio.sleep(TENANT_MIN_S * number / LANES)
            while goes_on():
                began, application = time.monotonic(), self._next_application(number, with_crashes)
                await self._tenant(admin, application)
                tasks.create_task(self._delete_group(admin, application.name))
                await asyncio.sleep(began + TENANT_MIN_S - time.monotonic())

        async with Admin(bootstrap(self._nodes)) as admin, asyncio.TaskGroup() as tasks:
            for number in range(LANES):
                tasks.create_task(lane(number))

    def _next_application(self, lane: int, with_crashes: bool) -> Application:
        (tls, library, consumer, crashes), (producer,) = next(self._applications), next(self._producers)
        self.counts["tenants"] += 1
        return Application(
            name=f"{PREFIX}{next(self._numbers)}",
            bootstrap=",".join(f"127.0.0.1:{each.tls_port if tls else each.port}" for each in self._nodes),
            authority=self._authority if tls else None,
            library=library,
            producer=producer,
            consumer=consumer,
            transactional_id=f"lane-{lane}",  # a coordinator must remember each id for a week
            crashes=crashes and with_crashes,
        )

    async def _tenant(self, admin: Admin, application: Application) -> None:
        await admin.create_topic(application.name, num_partitions=PARTITIONS, replication_factor=len(self._nodes))
        await self._run_application(application)
        topics = {each.name: each for each in await admin.describe_topics([application.name, BACKLOG])}
        visits = []
        for tls, point, ending, partition in itertools.islice(self._visitors, VISITORS):
            topic = topics[BACKLOG if point == NEEDS_BACKLOG else application.name]
            node = self._nodes[topic.partitions[partition].leader_id - 1]
            listener = (node.tls_port, self._context) if tls else (node.port, None)
            visits.append(asyncio.to_thread(visit, Target(*listener, topic.name, partition), point, ending))
        reached = await asyncio.gather(*visits)
        self.counts.update({"visitors": len(reached), "refused visitors": reached.count(False)})
        await admin.delete_topics([application.name])

    async def _run_application(self, application: Application) -> None:
        process, deadline = self._processes.Process(target=application.run), time.monotonic() + PATIENCE_S
        process.start()
        try:
            while process.is_alive() and time.monotonic() < deadline:
                await asyncio.sleep(0.1)
            if process.exitcode != 0:
                raise RuntimeError(f"{application} {'hangs' if process.exitcode is None else 'has failed'}")
        finally:
            process.kill()
            process.join()
            process.close()
        self.counts["crashes"] += application.crashes

    async def _delete_group(self, admin: Admin, name: str) -> None:
        async with asyncio.timeout(PATIENCE_S):
            while True:
                try:
                    return await admin.delete_groups([name])
                except ApiError as error:
                    if error.code is ErrorCode.GROUP_ID_NOT_FOUND:  # an empty group can go with its last offsets
                        return None
                    if error.code is not ErrorCode.NON_EMPTY_GROUP:
                        raise
                await asyncio.sleep(3)


def _combinations(random: Random, *choices: Iterable[Any]) -> Iterator[tuple[Any, ...]]:
    """An endless sequence in which every combination occurs before any is repeated."""
    every = list(itertools.product(*choices))
    while True:
        yield from random.sample(every, len(every))
