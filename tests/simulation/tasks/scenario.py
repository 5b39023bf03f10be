"""One seed: workers run tasks through a night in which the clocks change, while they and the nodes are killed.

`python -m tests.simulation --scenario tasks` runs many seeds.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import aclosing
from random import Random
from typing import Final

from raftkafka.client import Admin
from raftkafka.client.jobs.calls import DEFAULT_GROUP, call_in
from raftkafka.client.jobs.finding import find
from raftkafka.client.jobs.logs import EVERYTHING, matches, partitions_of, searches_from
from raftkafka.settings.values import ShareGroupSettings
from raftkafka.tasks import JobState
from tests.simulation.health import FORM_S
from tests.simulation.queues.scenario import StormWithRightClocks
from tests.simulation.run import Feature, Run, Scenario, Tally, configure, until_none
from tests.simulation.schedules.site import Site
from tests.simulation.shares import scenario as shares
from tests.simulation.tasks import checks
from tests.simulation.tasks.application import TOPIC, Application
from tests.simulation.tasks.fleet import Fleet
from tests.simulation.tasks.history import Fate
from tests.simulation.tasks.night import AUTUMN, CRONS, MINUTE_S, SPRING
from tests.simulation.tasks.users import Users
from tests.simulation.world import World

END_WITHIN_S: Final = 120.0
"""A request from the time of the faults may take its whole timeout, and a ticker then backs off."""


def make_world(seed: int, random: Random) -> World:
    world = shares.make_world(seed, random)
    share = ShareGroupSettings(session_timeout_ms=1_500, record_lock_duration_ms=1_000, delivery_count_limit=3)
    configure(world.nodes.values(), "groups", share=share)
    return world


class Tasks(Feature):
    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self._site = Site(self.world, self.new_random(), self.actions)
        self._night = run.choices.choice([SPRING, AUTUMN])
        self._calendar = self._site.calendar
        self._calendar.epoch_ms += self._night.start * 1000 - self._calendar.now_ms()
        application = Application(self._site, has_rules=run.seed % 3 == 0)
        self.history = application.history
        self._fleet = Fleet(application)
        self._users = Users(application)
        run.observers.append(application.installed())

    async def set_up(self) -> None:
        """The workers create everything. The calendar waits for them, since a new task has no earlier ticks."""
        self.run.background(self._fleet.supervise())
        await until_none(
            self.world,
            lambda: not any(each.ticker._reached for each in self._fleet.workers),
            "no ticker has begun",
            timeout_s=FORM_S,
        )

    async def start(self) -> None:
        self._using = [self.run.client(self._users.enqueue()), self.run.client(self._users.tend_dead_jobs())]
        self._disturbing = [self.run.client(self._fleet.disturb()), self.run.background(self._pass_the_night())]

    async def _pass_the_night(self) -> None:
        while self._calendar.now_ms() < self._night.end * 1000:
            await asyncio.sleep(self.random.uniform(0.2, 1.0))
            self._move_to(self._calendar.now_ms() + self.random.randint(5, 25) * MINUTE_S * 1000)

    def _move_to(self, time_ms: int) -> None:
        if (ahead_ms := time_ms - self._calendar.now_ms()) > 0:
            self._calendar.advance(ahead_ms)
            self.world.tell(
                f"the clocks are {(time_ms / 1000 - self._night.change) / MINUTE_S:+.1f} min from the change"
            )

    async def calm(self) -> None:
        self._users.are_active = False
        for task in self._disturbing:
            task.cancel()

    async def finish(self) -> None:
        await asyncio.gather(*self._using)
        self._move_to(self._night.end * 1000)
        await self.run.client(self._finish())

    async def _finish(self) -> None:
        """The last redrive would bring back a job that was wrongly reported as discarded."""
        administer = self._site.administer
        await administer(self._users.redrive)
        deadline, pause_s = self.world.loop.now + END_WITHIN_S, 1.0
        while self.world.loop.now < deadline:
            await asyncio.sleep(pause_s)
            pause_s *= 1.3
            if await administer(self._have_jobs_ended) and await administer(self._have_ticks_come):
                break
        await administer(self._note_letters)

    async def _have_jobs_ended(self, admin: Admin) -> bool:
        """It moves the calendar to the jobs that wait in a schedule."""
        ended, due_ms = (JobState.DONE, JobState.CANCELLED, JobState.DEAD), 0
        jobs = {name: fate for name, fate in self.history.jobs.items() if fate.is_confirmed and fate.state not in ended}
        for job_id, fate in jobs.items():
            trail = await find(admin, job_id, [TOPIC])
            fate.state = JobState.UNKNOWN if trail is None else trail.job.state
            due_ms = max([due_ms, *[each.due_ms or 0 for each in (trail.unfinished if trail else ())]])
        self._move_to(due_ms)
        return all(each.state in ended for each in jobs.values())

    async def _have_ticks_come(self, admin: Admin) -> bool:
        """A tick's job counts as confirmed once it is in the queue."""
        history = self.history
        searches = await searches_from(admin, await partitions_of(admin, [TOPIC]), 0)
        async with aclosing(matches(searches, *EVERYTHING)) as records:
            calls = [call_in(record.value) async for _, record in records]
        history.enqueued_ticks = Counter(each.id for each in calls if each.task in CRONS)
        history.due_ticks = self._night.ticks(until=self._calendar.now_ms() / 1000)
        for tick in history.enqueued_ticks:
            history.jobs.setdefault(tick, Fate()).is_confirmed = True
        return history.due_ticks <= history.enqueued_ticks.keys() and await self._have_jobs_ended(admin)

    async def _note_letters(self, admin: Admin) -> None:
        self.history.letters = {call_in(each.value).id for each in await admin.list_dead_letters(DEFAULT_GROUP)}

    async def inspect(self) -> None:
        self.actions.update(f"jobs that end {each.state}" for each in self.history.jobs.values() if each.state)
        self.actions["ticks"] = self.history.enqueued_ticks.total()

    def violations(self) -> list[str]:
        return checks.violations(self.history)

    def tally(self) -> Tally:
        fates = self.history.jobs.values()
        confirmed = sum(each.is_confirmed for each in fates)
        return Tally(confirmed, len(fates) - confirmed, sum(len(each.starts) for each in fates))


SCENARIO = Scenario(
    shape=make_world, features=(Tasks, StormWithRightClocks), faults_s=3.0, salt=0x7A5C, invariants=("I17",)
)
