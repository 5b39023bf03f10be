"""The tasks of this process, by name.

Invariants: a record can name only a function that is registered here, and no name from a record is ever imported. If two
functions have claimed one name, the earlier one enqueues nothing, and no worker starts.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Iterator
from itertools import chain
from typing import Final

from raftkafka.client.jobs.calls import Call, topic_of
from raftkafka.client.jobs.ids import tick_id
from raftkafka.model.errors import ConfigurationError
from raftkafka.tasks.application import application_of, import_name
from raftkafka.tasks.cron import Cron
from raftkafka.tasks.limits import Limits
from raftkafka.tasks.rules import NO_RULES, configs_for


class Entry:
    """One definition of a task. `module` names its application, and `run` replaces the plain call of its `function`.

    `run` gets the job, and the topic of the queue that it was in.

    Raises:
        TypeError, ValueError: the queue's name does not fit a topic.
    """

    def __init__(
        self,
        name: str,
        function: Callable[..., object],
        *,
        queue: str,
        module: str,
        run: Callable[[Call, str], object] | None = None,
        limits: Limits | None = None,
        cron: Cron | None = None,
    ) -> None:
        self.name = name
        self.function = function
        self.queue = queue
        self.topic = topic_of(queue)
        self.run = run or (lambda call, _: function(*call.args, **call.kwargs))
        self.limits = limits or Limits()
        self.cron = cron
        self.rules = NO_RULES
        self.stores_results = False
        self.is_named = True
        """Whether the name means this function in every process."""
        self.is_replaced = False
        loaded = sys.modules.get(function.__module__)
        self.load = getattr(loaded, "__spec__", None) or loaded
        """Another object for each time that the function's module is loaded."""
        self._module = module
        self._application: str | None = None

    @property
    def application(self) -> str:
        """Found on first use, when the program has set its environment. Raises ConfigurationError."""
        if self._application is None:
            self._application = application_of(self._module)
        return self._application

    def call_at(self, tick: int) -> Call:
        """The job for a tick of `cron`, in seconds since the epoch."""
        return Call(tick_id(self.name, tick), self.name, (), {}, self.application)

    def check_name(self, *, stays_here: bool) -> None:
        """Raises ValueError if a job might run another function. That of a test `stays_here`, in this process."""
        if self.is_replaced:
            raise ValueError(_shared_name(self.name))
        if not (self.is_named or stays_here):
            raise ValueError(
                f"{self.name} would name every task that this decorator or factory makes: "
                "give the wrapper functools.wraps, or the task a name with @task(name=...)"
            )


class Registry:
    """A test may define its task again for each run, so a second definition is no error by itself."""

    def __init__(self) -> None:
        self._entries: dict[str, list[Entry]] = {}
        """Those of a name have the same function, in different queues."""
        self._shared_names: set[str] = set()
        self._is_in_worker = False

    def __len__(self) -> int:
        return len(self._entries)

    def __iter__(self) -> Iterator[Entry]:
        return chain.from_iterable(list(self._entries.values()))

    def add(self, entry: Entry) -> None:
        """Raises ValueError if a function with another path has the name."""
        known = self._entries.setdefault(entry.name, [])
        if known and known[0].function is not entry.function:
            if (earlier := path_of(known[0].function)) != (path := path_of(entry.function)):
                raise ValueError(f"{earlier} and {path} cannot both be the task {entry.name!r}")
            if known[0].load is entry.load:
                self._shared_names.add(entry.name)
                for each in known:
                    each.is_replaced = True
            known.clear()
        known.append(entry)

    def find(self, name: str) -> Entry | None:
        """In a worker, a task is unknown once a late import has defined it again."""
        known = self._entries.get(name)
        return known[-1] if known and not (self._is_in_worker and name in self._shared_names) else None

    def queues(self) -> dict[str, set[str]]:
        """The applications that use each queue's topic. Raises ConfigurationError."""
        found: dict[str, set[str]] = {}
        for each in self:
            found.setdefault(each.topic, set()).add(each.application)
        return found

    def periodic(self, topic: str | None = None) -> dict[Entry, Cron]:
        """Those of one queue's topic, or of all."""
        return {each: each.cron for each in self if each.cron is not None and topic in (None, each.topic)}

    def rate_of(self, topic: str) -> str | None:
        """The rate of a queue's topic. Raises ConfigurationError if its tasks disagree."""
        rates = {each.rules.rate: each.name for each in self if each.topic == topic and each.rules.rate is not None}
        if len(rates) > 1:
            given = " and ".join([f"{name} has {rate}" for rate, name in rates.items()])
            raise ConfigurationError(f"the tasks of {topic} share one rate, but {given}")
        return next(iter(rates), None)

    def configs_of(self, topic: str) -> dict[str, str]:
        """What the tasks of a queue need of its topic. Raises as `rate_of`."""
        self.rate_of(topic)
        return configs_for([each.rules for each in self if each.topic == topic])

    def longest_timeout_s(self, topics: Collection[str]) -> float:
        return max([each.limits.timeout_s or 0 for each in self if each.topic in topics], default=0)

    def check(self) -> None:
        """A worker calls it at its start. Raises ConfigurationError if a job's name would not tell its function."""
        self._is_in_worker = True
        try:
            for each in self.periodic():
                each.check_name(stays_here=False)
        except ValueError as error:
            raise ConfigurationError(str(error)) from None
        if self._shared_names:
            raise ConfigurationError(_shared_name(min(self._shared_names)))


REGISTRY: Final = Registry()


def path_of(function: Callable[..., object]) -> str:
    """MODULE.FUNCTION."""
    return f"{import_name(function.__module__)}.{function.__qualname__}"


def _shared_name(name: str) -> str:
    return f"several functions are defined as the task {name!r}: give each its own with @task(name=...)"
