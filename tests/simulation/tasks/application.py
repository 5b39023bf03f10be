"""The tasks that the workers run. They note what happens to each job."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from inspect import signature
from random import Random
from typing import Any, Final
from unittest.mock import patch
from weakref import WeakKeyDictionary

from raftkafka.cli.commands.worker import preparation, retry_options
from raftkafka.client import Producer
from raftkafka.client.jobs.calls import Call, topic_of
from raftkafka.client.jobs.ids import new_id
from raftkafka.client.outputs import Outputs, outputs_here
from raftkafka.client.types import Headers, WallClock
from raftkafka.tasks import RejectRecord, RetryLater, current_job, gate, queues, running, ticker
from raftkafka.tasks.cron import Cron
from raftkafka.tasks.limits import Limits
from raftkafka.tasks.registry import Entry, Registry
from raftkafka.tasks.rules import Rules
from tests.simulation.schedules.site import Site
from tests.simulation.tasks.history import Fate, TaskHistory
from tests.simulation.tasks.night import CRONS, ZONE
from tests.support.simulated.loop import OWNER

NAME: Final = "simulation"
QUEUE: Final = "simulated"
TOPIC: Final = topic_of(QUEUE)
LONG_S: Final = 900.0
"""Such a wait ends only when the calendar moves."""
_OUTCOMES: Final = ("returns", "returns", "retries later", "retries much later", "fails", "is rejected")


class JobError(Exception):
    """A failing task raises it."""


class Application:
    """With `has_rules`, a task is serial and the queue has a rate, so copies return from the retry topic to the queue."""

    def __init__(self, site: Site, *, has_rules: bool) -> None:
        self.site = site
        self.history = TaskHistory()
        self.registry = Registry()
        self._add("plain", Limits())
        self._add("patient", Limits(retries=2, backoff_s=0.2))
        if has_rules:
            self._add("serial", Limits()).rules = Rules(serial="work_ms", rate="100/s")
        for name, expression in CRONS.items():
            self._add(name, Limits(), Cron(expression, ZONE))

    def _add(self, name: str, limits: Limits, cron: Cron | None = None) -> Entry:
        entry = Entry(name, self._work, queue=QUEUE, module=__name__, limits=limits, cron=cron)
        entry._application = NAME
        self.registry.add(entry)
        return entry

    def some_call(self, random: Random) -> Call:
        now_ms = self.site.calendar.now_ms()
        arguments = (random.choice([0, 20, 400]), random.choice(_OUTCOMES), random.choice([1, 1, 2, 4]))
        task = random.choice([each.name for each in self.registry if each.cron is None])
        return Call(new_id(now_ms, random.randbytes(10)), task, arguments, {}, NAME, now_ms)

    def key_and_headers(self, call: Call) -> tuple[bytes | None, Headers]:
        """Those that `enqueue` gives the job's record."""
        rules = next(each.rules for each in self.registry if each.name == call.task)
        return rules.key_in(signature(self._work).bind(*call.args)), rules.headers()

    async def _work(self, work_ms: int = 0, outcome: str = "returns", bad_starts: int = 0) -> None:
        job, site = current_job(), self.site
        fate = self.history.jobs.setdefault(job.id, Fate())
        fate.starts.append(site.world.loop.now)
        if len(fate.starts) > bad_starts:
            outcome = "returns"
        site.did(f"a task {outcome}", f"in {work_ms} ms: {job}")
        await asyncio.sleep(work_ms / 1000)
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
        """Replaces what the product takes from its process: the tasks, the terminal, the wall clock, chance and the
        jobs at work.
        """
        site, create, begin = self.site, Producer.__init__, Outputs.begin_work
        processes: WeakKeyDictionary[Outputs, object] = WeakKeyDictionary()

        def begin_work(outputs: Outputs) -> None:
            processes[outputs] = OWNER.get()
            begin(outputs)

        def own_outputs() -> tuple[Outputs, ...]:
            """Otherwise a job would wait for the sends of another process, and for ever if that one is killed."""
            return tuple([each for each in outputs_here() if processes.get(each) is OWNER.get()])

        def create_producer(producer: Producer, *given: Any, **named: Any) -> None:
            create(producer, *given, **{"random": site.new_random(), "clock": site.calendar, **named})

        with (
            patch.object(running, "REGISTRY", self.registry),
            patch.object(queues, "REGISTRY", self.registry),
            patch.object(preparation, "REGISTRY", self.registry),
            patch.object(preparation, "say", site.world.tell),
            patch.object(retry_options, "say", site.world.tell),
            patch.object(WallClock, "now_ms", lambda _: site.calendar.now_ms()),
            patch.object(ticker, "LOOK_WITHIN_S", 0.3),  # the calendar moves in leaps
            patch.object(running, "_random", site.new_random()),
            patch.object(gate, "Random", site.new_random),
            patch.object(Producer, "__init__", create_producer),
            patch("raftkafka.client.producer.producer.outputs_here", own_outputs),
            patch.object(Outputs, "begin_work", begin_work),
        ):
            yield
