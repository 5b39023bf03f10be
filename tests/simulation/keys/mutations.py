"""Deliberate bugs in serial jobs, unique jobs and rates."""

from __future__ import annotations

from math import inf
from typing import Any

from raftkafka.client.share.deadlines import Deadlines
from raftkafka.client.share.job import Job
from raftkafka.coordinators.rules.shares import deliveries
from raftkafka.coordinators.rules.shares.allowance import Allowance
from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.rules.shares.uniques import Uniques
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.keys.scenario import SCENARIO
from tests.simulation.mutations import _replaced


def free_a_key_with_its_connection() -> Bug:
    """The end of a session releases its serial records too."""

    def make(original: Any) -> Any:
        def release_all(self: Deliveries, *given: Any, **named: Any) -> None:
            keys, self.keys = self.keys, None
            original(self, *given, **named)
            self.keys = keys

        return release_all

    return _replaced(Deliveries, "release_all", make)


def ignore_the_locks_of_an_earlier_leader() -> Bug:
    """A new leader delivers serial records at once."""
    return _replaced(deliveries, "Doubt", lambda original: lambda *_: original(0, 0.0))


def run_beyond_the_lease() -> Bug:
    """A worker lets a serial job go on without its lock."""
    return _replaced(Deadlines, "_watch_lease", lambda _: lambda *_: inf)


def release_an_overdue_job_while_it_runs() -> Bug:
    """A worker does not wait for the end of the handler."""

    def make(original: Any) -> Any:
        def release(self: Job, *given: Any, **named: Any) -> None:
            original(self, *given, **named)
            if self.owes:
                self.owes = False
                self.send_release()

        return release

    return _replaced(Job, "release", make)


def merge_with_a_job_that_has_started() -> Bug:
    """A unique key that has run once never runs again."""
    return _replaced(Uniques, "delivered", lambda original: lambda self, offsets, _: original(self, offsets, inf))


def allow_one_record_more() -> Bug:
    """Each window of a rate has a further record."""

    def make(original: Any) -> Any:
        return property(lambda self: original.fget(self) + 1)

    return _replaced(Allowance, "left", make)


HUNTS = Hunts(
    SCENARIO,
    Hunt(free_a_key_with_its_connection, "S11"),
    Hunt(ignore_the_locks_of_an_earlier_leader, "S11"),
    Hunt(run_beyond_the_lease, "S11"),
    Hunt(release_an_overdue_job_while_it_runs, "S11"),
    Hunt(merge_with_a_job_that_has_started, "S13"),
    Hunt(allow_one_record_more, "S12"),
    seeds_max=40,
)
