"""A program that enqueues and cancels jobs, and an operator who sends dead ones back."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from raftkafka.client import Admin, Producer
from raftkafka.client.jobs.calls import DEFAULT_GROUP, call_in
from raftkafka.client.jobs.cancelling import cancel
from raftkafka.client.jobs.dead_jobs import retry
from raftkafka.client.jobs.finding import find
from raftkafka.model.errors import RaftKafkaError
from tests.simulation.tasks.application import LONG_S, TOPIC, Application
from tests.simulation.tasks.history import Fate
from tests.simulation.tasks.worker import TIMEOUT_MS


class Users:
    """Once `are_active` is false, the loops end after their current calls."""

    def __init__(self, application: Application) -> None:
        self.are_active = True
        self._application = application
        self._jobs = application.history.jobs
        self._site = application.site
        self._world = self._site.world
        self._random = self._site.new_random()

    async def enqueue(self) -> None:
        random = self._random
        producer = Producer(
            self._world.bootstrap, delivery_timeout_ms=TIMEOUT_MS, request_timeout_ms=1_000, busy_poll_us=0
        )
        async with producer, asyncio.TaskGroup() as jobs:
            while self.are_active:
                for _ in range(random.choice([1, 2, 4])):
                    jobs.create_task(self._follow_one(producer))
                await asyncio.sleep(random.uniform(0.2, 1.0))

    async def _follow_one(self, producer: Producer) -> None:
        call, random = self._application.some_call(self._random), self._random
        fate = self._jobs[call.id] = Fate()
        delay = random.choice([None, None, None, 0.3, LONG_S])
        key, headers = self._application.key_and_headers(call)
        try:
            await producer.send_and_wait(
                TOPIC, call.encoded(), key=key, headers=headers, timestamp_ms=call.enqueued_ms, delay=delay
            )
        except RaftKafkaError:
            return
        fate.is_confirmed = True
        self._site.did("jobs confirmed", f"{call.id} {call.task}{call.args}, delay {delay}")
        if random.random() < 0.4:
            await asyncio.sleep(random.choice([0, 0.3, 1.5]) * random.random())
            await self._cancel(call.id)

    async def _cancel(self, job_id: str) -> None:
        fate = self._jobs[job_id]
        async with self._admin("cancellations") as admin:
            if (trail := await find(admin, job_id, [TOPIC])) is None:
                return
            fate.is_asked_to_cancel, state = True, trail.job.state
            self._world.tell(f"cancelling {job_id}, which is {state}")
            outcome = (await cancel(trail)).cancellation
            self._site.did(f"cancel of a {state} job: {outcome}", job_id)
            if outcome:
                fate.cancelled_at = min(fate.cancelled_at, self._world.loop.now)

    async def tend_dead_jobs(self) -> None:
        """A job is either retried or discarded at one time, because a retry rightly overrides a cancellation."""
        while self.are_active:
            await asyncio.sleep(self._random.uniform(0.3, 1.5))
            async with self._admin("looks at dead jobs") as admin:
                for letter in (await admin.list_dead_letters(DEFAULT_GROUP))[-1:]:
                    await self._tend(admin, call_in(letter.value).id)

    async def _tend(self, admin: Admin, job_id: str) -> None:
        match self._random.choice(["redrive", "retry", "discard"]):
            case "redrive":
                await self.redrive(admin)
            case "retry" if not self._jobs[job_id].is_asked_to_cancel:
                if (trail := await find(admin, job_id, [TOPIC])) is not None:
                    await retry(trail)
                    self._site.did("dead jobs retried", job_id)
            case "discard":
                await self._cancel(job_id)

    async def redrive(self, admin: Admin) -> None:
        if sent := (await admin.redrive_dead_letters(DEFAULT_GROUP)).sent:
            self._site.did("redrives", sent)

    @asynccontextmanager
    async def _admin(self, calls: str) -> AsyncIterator[Admin]:
        """The user does not repeat a call that fails."""
        try:
            random = self._site.new_random()
            async with Admin(self._world.bootstrap, default_api_timeout_ms=TIMEOUT_MS, random=random) as admin:
                yield admin
        except RaftKafkaError as error:
            self._site.did(f"{calls} that fail", error)
