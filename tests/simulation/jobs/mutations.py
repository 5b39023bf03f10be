"""Deliberate bugs in the broker and the worker that a user of a queue would notice."""

from __future__ import annotations

from math import inf
from typing import Any

from raftkafka.client.share.jobs import Jobs
from raftkafka.client.share.prefetch import Prefetch
from raftkafka.coordinators.rules.groups.share.membership import Team
from raftkafka.coordinators.rules.groups.share.states import ShareStates
from raftkafka.coordinators.rules.shares import deliveries
from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.rules.shares.losses import Loss
from raftkafka.model.api.consumer_groups import NamedPartitions
from raftkafka.model.api.share_fetch import Caution
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.jobs.scenario import SCENARIO
from tests.simulation.mutations import _replaced


def assign_as_kafka_does() -> Bug:
    """Each partition has only as many workers as it takes to give every worker one."""

    def assignment_of(self: Team, member_id: Any) -> tuple[NamedPartitions, ...]:
        rank, members, rows = self.member_ids.index(member_id), len(self.member_ids), []
        for name, topic_id, count in self.topics:
            own = {seat % count for seat in range(rank, count * -(-members // count), members)}
            rows.append(NamedPartitions(topic_id=topic_id, topic_name=name, partitions=tuple(sorted(own))))
        return tuple(rows)

    return _replaced(Team, "assignment_of", lambda _: assignment_of)


def keep_jobs_that_cannot_start() -> Bug:
    """A busy worker keeps what it has fetched ahead."""
    return _replaced(Prefetch, "trim", lambda _: lambda *given: inf)


def skip_the_first_jobs_of_a_new_topic() -> Bug:
    """The reset policy also applies to a topic that is newer than the subscription."""

    def make(original: Any) -> Any:
        return lambda self, topic_id, partition_count: original(self, topic_id, partition_count or 4)

    return _replaced(ShareStates, "know", make)


def _ignore(*ignored: Loss) -> Bug:
    def make(original: Any) -> Any:
        return lambda self, loss, span: original(self, None if loss in ignored else loss, span)

    return _replaced(Deliveries, "_lose", make)


def leave_expired_jobs_uncounted() -> Bug:
    return _ignore(Loss.DELETED)


def leave_exhausted_jobs_uncounted() -> Bug:
    return _ignore(Loss.EXHAUSTED)


def run_a_redelivered_job_again() -> Bug:
    """A worker starts a second handler for a record that it gets again."""
    return _replaced(Jobs, "_adopt", lambda _: lambda *given: None)


def start_a_suspect_at_once() -> Bug:
    """A suspect does not wait for the running handlers."""

    def make(original: Any) -> Any:
        def isolate(self: Jobs[Any], *given: Any) -> Any:
            running, self.running = self.running, self.running if self._has_suspect_started else {}
            try:
                return original(self, *given)
            finally:
                self.running = running

        return isolate

    return _replaced(Jobs, "_isolate", make)


def count_a_returned_job_as_delivered() -> Bug:
    """A record that the worker has not started uses up an attempt."""

    def make(original: Any) -> Any:
        def undeliver(self: Deliveries, span: Any) -> None:
            original(self, span)
            span.deliveries += 1

        return undeliver

    return _replaced(Deliveries, "_undeliver", make)


def suspect_no_record() -> Bug:
    """Records that have crashed a worker get no caution."""
    return _replaced(deliveries, "caution_of", lambda _: lambda span, limit: Caution.NONE)


HUNTS = Hunts(
    SCENARIO,
    Hunt(assign_as_kafka_does, "J1"),
    Hunt(keep_jobs_that_cannot_start, "J1"),
    Hunt(skip_the_first_jobs_of_a_new_topic, "J2"),
    Hunt(leave_expired_jobs_uncounted, "J3"),
    Hunt(leave_exhausted_jobs_uncounted, "J3"),
    Hunt(run_a_redelivered_job_again, "J4"),
    Hunt(start_a_suspect_at_once, "J4"),
    Hunt(count_a_returned_job_as_delivered, "J5"),
    Hunt(suspect_no_record, "J6"),
)
