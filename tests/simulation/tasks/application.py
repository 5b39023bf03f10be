"""The tasks that the workers run. They note what happens to each job."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from random import Random
from typing import Any, Final
from unittest.mock import patch

from raftkafka.cli.commands.worker import preparation, retry_options
from raftkafka.client import Producer
from raftkafka.client.jobs.calls import Call, topic_of
from raftkafka.client.jobs.ids import new_id
from raftkafka.client.types import WallClock
from raftkafka.tasks import RejectRecord, RetryLater, current_job, gate, running, ticker
from raftkafka.tasks.cron import Cron
from raftkafka.tasks.limits import Limits
from raftkafka.tasks.registry import Entry, Registry
from tests.simulation.schedules.site import Site
from tests.simulation.tasks.history import Fate, TaskHistory
from tests.simulation.tasks.night import CRONS, ZONE

NAME: Final = "simulation"
QUEUE: Final = "simulated"
TOPIC: Final = topic_of(QUEUE)
LONG_S: Final = 900.0
"""Such a wait ends only when the calendar moves."""
_OUTCOMES: Final = ("returns", "returns", "retries later", "retries much later", "fails", "is rejected")


class JobError(Exception):
    """A failing task raises it."""


class Application:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.history = TaskHistory()
        self.registry = Registry()
        self._add("plain", Limits())
        self._add("patient", Limits(retries=2, backoff_s=0.2))
        for name, expression in CRONS.items():
            self._add(name, Limits(), Cron(expression, ZONE))

    def _add(self, name: str, limits: Limits, cron: Cron | None = None) -> None:
        entry = Entry(name, self._work, queue=QUEUE, module=__name__, limits=limits, cron=cron)
        entry._application = NAME
        self.registry.add(entry)

    def some_call(self, random: Random) -> Call:
        now_ms = self.site.calendar.now_ms()
        arguments = (random.choice([0, 0.02, 0.4]), random.choice(_OUTCOMES), random.choice([1, 1, 2, 4]))
        task = random.choice(["plain", "patient"])
        return Call(new_id(now_ms, random.randbytes(10)), task, arguments, {}, NAME, now_ms)

    async def _work(self, seconds: float = 0, outcome: str = "returns", bad_starts: int = 0) -> None:
        job, site = current_job(), self.site
        fate = self.history.jobs.setdefault(job.id, Fate())
        fate.starts.append(site.world.loop.now)
        if len(fate.starts) > bad_starts:
            outcome = "returns"
        site.did(f"a task {outcome}", f"in {seconds} s: {job}")
        await asyncio.sleep(seconds)
        match outcome:
            case "retries later":
                raise RetryLater(0.2, attempts=3)
            case "retries much later":
                raise RetryLater(LONG_S, attempts=2)
            case "fails":
                raise JobError
            case "is rejected":
                raise RejectRecord("the job is invalid")
        fate.has_returned = True

    @contextmanager
    def installed(self) -> Iterator[None]:
        """Replaces what the product takes from its process: the tasks, the terminal, the wall clock and chance."""
        site, create = self.site, Producer.__init__

        def create_producer(producer: Producer, *given: Any, **named: Any) -> None:
            create(producer, *given, **{"random": site.new_random(), "clock": site.calendar, **named})

        with (
            patch.object(running, "REGISTRY", self.registry),
            patch.object(preparation, "REGISTRY", self.registry),
            patch.object(preparation, "say", site.world.tell),
            patch.object(retry_options, "say", site.world.tell),
            patch.object(WallClock, "now_ms", lambda _: site.calendar.now_ms()),
            patch.object(ticker, "LOOK_WITHIN_S", 0.3),  # the calendar moves in leaps
            patch.object(running, "_random", site.new_random()),
            patch.object(gate, "Random", site.new_random),
            patch.object(Producer, "__init__", create_producer),
        ):
            yield
