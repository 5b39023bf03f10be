"""A process with the parts of `rk worker MODULE --processes N`. A job's child process is a coroutine here."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import partial
from typing import Any, Final

from raftkafka.cli.commands.worker.preparation import prepare, prepare_jobs
from raftkafka.client import Admin, ShareConsumer, ShareRecord
from raftkafka.client.jobs.calls import DEFAULT_GROUP, call_in
from raftkafka.client.jobs.marks import READER_RACK
from raftkafka.client.share.rules import BACKOFF
from raftkafka.model.errors import RaftKafkaError
from raftkafka.tasks.gate import Gate
from raftkafka.tasks.running import describe_job, run_isolated, run_job
from raftkafka.tasks.ticker import Ticker
from tests.simulation.tasks.application import TOPIC, Application
from tests.simulation.tasks.history import Fate
from tests.simulation.world import CLIENTS
from tests.support.simulated.loop import Incarnation

TIMEOUT_MS: Final = 3_000


class Worker:
    """It starts at once. As `rk worker` does, it exits if the cluster does not respond while it prepares."""

    def __init__(self, application: Application, name: str, *, concurrency: int) -> None:
        self.name = name
        self.process = Incarnation(CLIENTS)
        self.is_draining = False
        self._application = application
        self._site = site = application.site
        self._world = world = site.world
        self._concurrency = concurrency
        self._consumer = ShareConsumer(
            world.bootstrap,
            group_id=DEFAULT_GROUP,
            request_timeout_ms=1_000,
            retry_backoff_max_ms=200,
            allow_auto_create_topics=False,
            set_up_group=False,
            busy_poll_us=0,
            random=site.new_random(),
        )
        self.ticker = Ticker(
            application.registry.periodic(),
            {"bootstrap_servers": world.bootstrap, "connect_timeout_ms": 500},
            clock=lambda: site.calendar.now_ms() / 1000,
            random=site.new_random(),
        )
        site.did("workers started", name)
        world.loop.create_task(self._main(), context=self.process.context)

    def drain(self) -> None:
        self._site.did("workers drained", self.name)
        self.is_draining = True
        self._world.loop.call_soon(self._consumer.drain, context=self.process.context)

    def kill(self) -> None:
        self._site.did("workers killed", self.name)
        self._end()

    def _end(self) -> None:
        self.process.alive = False
        self._world.network.exited(self.process)

    async def _main(self) -> None:
        try:
            if (gate := await self._prepared()) is not None:
                await self._work(gate)
        except Exception as error:  # noqa: BLE001 - a real process ends with a traceback
            if self.process.alive:  # the loop closes the coroutines of dead processes in the end
                self._world.history.unexpected.append(f"{self.name} at {self._world.loop.now - 1_000:.4f}: {error!r}")
        if self.process.alive:
            self._end()

    async def _prepared(self) -> Gate | None:
        admin = Admin(self._world.bootstrap, default_api_timeout_ms=TIMEOUT_MS, random=self._site.new_random())
        gate = Gate(admin, admin._producer_of_copies(), DEFAULT_GROUP, self._world.loop.time)
        try:
            await admin.start()
            await prepare(admin, DEFAULT_GROUP, [TOPIC], self._application.registry.queues(), {BACKOFF: "50"})
            if await prepare_jobs(admin, gate, [TOPIC]):
                self._consumer._settings = replace(self._consumer._settings, client_rack=READER_RACK)
        except RaftKafkaError as error:
            self._site.did("workers that cannot start", f"{self.name}: {error}")
            return None
        return gate

    async def _work(self, gate: Gate) -> None:
        await self._consumer.start()
        self._consumer.subscribe([TOPIC])
        self._chores = [asyncio.create_task(each) for each in (self.ticker.run(), gate.keep_sweeping())]
        handler = partial(self._handle, gate)
        await self._consumer.run(handler, concurrency=self._concurrency, describe=describe_job)
        await self._consumer.stop()

    async def _handle(self, gate: Gate, record: ShareRecord) -> None:
        await run_isolated(record, partial(self._in_child, self._world.loop.now), gate)

    async def _in_child(self, called_at: float, record: ShareRecord, timeout_s: float | None) -> None:
        fate = self._application.history.jobs.setdefault(call_in(record.value).id, Fate())
        fate.admissions.append(self._world.loop.now if self._has_lock() else called_at)
        work: Any = run_job(record)
        await work

    def _has_lock(self) -> bool:
        """Whether the leader takes this worker for the holder of the calling handler's record."""
        job = next(job for job, task in self._consumer._handlers.tasks.items() if task is asyncio.current_task())
        state = self._world.newest_image.partition(job.lot.key)
        leader = None if state is None else self._world.nodes.get(state.leader)
        if leader is None or leader.node is None or not any(leader.partitions()):
            return False
        return any(
            share.stored.deliveries.is_held_by(self._consumer._member._member_id, job.record.offset)
            for share in leader.node.parts.shares.table
            if share.partition.topic_partition == job.lot.key and share.stored.deliveries is not None
        )
