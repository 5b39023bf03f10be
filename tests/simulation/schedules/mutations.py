"""A deliberate bug for each rule of delayed delivery."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

from raftkafka.broker.partitions.partition import Partition
from raftkafka.coordinators.rules.schedules.notes import Cancelled, Delivered
from raftkafka.coordinators.rules.schedules.state import Schedule
from raftkafka.coordinators.schedules import receiving
from raftkafka.coordinators.schedules.clocks import Clocks, Now
from raftkafka.coordinators.schedules.delivery import Delivery
from raftkafka.coordinators.schedules.replay import Replay
from raftkafka.coordinators.schedules.table import Schedules
from raftkafka.handlers.authorization.rules import Access
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record import produced
from raftkafka.services.backup.leader.consistent_cut import Cutter
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.schedules import checks, stories
from tests.simulation.schedules.scenario import SCENARIO


def never_resend_a_batch() -> Bug:
    """A new leader takes its predecessor's batch for delivered."""

    def make(original: Any) -> Any:
        async def send(self: Delivery, target: Any, taken: Any, now_ms: int) -> None:
            if self._last is None:
                self._append(Delivered())
            else:
                await original(self, target, taken, now_ms)

        return send

    return _replaced(Delivery, "_send", make)


def resend_under_a_new_id() -> Bug:
    """A new leader sends its predecessor's batch with a producer id of its own."""

    def make(original: Any) -> Any:
        async def send(self: Delivery, target: Any, taken: Any, now_ms: int) -> None:
            if self._last is None:
                taken = replace(taken, producer_id=await self._parts.new_producer_id(), sequence=0)
            await original(self, target, taken, now_ms)

        return send

    return _replaced(Delivery, "_send", make)


def trust_the_table_of_producers() -> Bug:
    """The target does not search its log for the batch of an expired producer."""
    return _replaced(receiving, "_is_expected", lambda original: lambda partition, header: True)


def retain_no_waiting_record() -> Bug:
    """The leader's retention ignores the waiting records."""
    return _ignoring_waiting_records(on_leader=True)


def retain_only_on_the_leader() -> Bug:
    """A follower's retention ignores the waiting records."""
    return _ignoring_waiting_records(on_leader=False)


def _ignoring_waiting_records(*, on_leader: bool) -> Bug:
    def make(original: Any) -> Any:
        return lambda self: self.schedule.position if self.partition.is_leader == on_leader else original(self)

    return _replaced(Replay, "_kept_from", make)


def deliver_aborted_records() -> Bug:
    """Every marker counts as a commit."""

    def make(original: Any) -> Any:
        return lambda self, producer_id, *, commits: original(self, producer_id, commits=True)

    return _replaced(Schedule, "end_transaction", make)


def check_only_the_schedules_acls() -> Bug:
    """A write to a schedule needs no right on its target."""
    return _replaced(Access, "_reached", lambda original: lambda *given: "")


def accept_malformed_times() -> Bug:
    """A write is not checked for due times."""
    return _replaced(produced, "check_due_times", lambda original: lambda section, count: None)


def trust_the_own_clock() -> Bug:
    """A leader ignores the clocks of the other nodes."""
    return _replaced(Clocks, "estimate", lambda original: lambda self: Now(self._clock.now_ms(), self._clock.now_ms()))


def cancel_a_taken_record() -> Bug:
    """A cancellation does not wait for the note of a batch that is being committed."""

    async def cancel(self: Delivery, offset: int) -> None:
        entry = await self._contents.entry_at(offset)
        if entry not in self.replay.schedule.waiting:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        self._append(Cancelled(entry=entry))
        await self._settle()

    return _replaced(Delivery, "cancel", lambda original: cancel)


def take_a_cancelled_record() -> Bug:
    """The leader does not look whether a record was cancelled while the target checked it."""
    return _replaced(Delivery, "_all_wait", lambda original: lambda self, entries: True)


def drop_records_without_a_target() -> Bug:
    """The next record is given up while the target does not exist."""

    def make(original: Any) -> Any:
        async def deliver_next(self: Delivery) -> None:
            try:
                await original(self)
            except ApiError as error:
                first = next(iter(self.replay.schedule.waiting), None)
                if error.code is not ErrorCode.UNKNOWN_TOPIC_OR_PARTITION or first is None:
                    raise
                self._append(Cancelled(entry=first))

        return deliver_next

    return _replaced(Delivery, "_deliver_next", make)


def drop_refused_records() -> Bug:
    """A record that the target refuses is given up."""

    def make(original: Any) -> Any:
        async def take(self: Delivery, *given: Any) -> None:
            await original(self, *given)
            for entry in self.refused:
                self._append(Cancelled(entry=entry))

        return take

    return _replaced(Delivery, "_take", make)


def wait_behind_a_refused_record() -> Bug:
    """The leader forgets which records the target refuses, so it tries the first one for ever."""

    def make(original: Any) -> Any:
        async def take(self: Delivery, *given: Any) -> None:
            self.refused = {}
            await original(self, *given)

        return take

    return _replaced(Delivery, "_take", make)


def wait_behind_an_open_transaction() -> Bug:
    """Nothing is taken while a transaction is open in the schedule."""

    def make(original: Any) -> Any:
        async def take(self: Delivery, *given: Any) -> None:
            if self._partition.last_stable_offset < self._partition.high_watermark:
                raise ApiError(ErrorCode.CONCURRENT_TRANSACTIONS)
            await original(self, *given)

        return take

    return _replaced(Delivery, "_take", make)


def deliver_on_a_standby() -> Bug:
    """The leader of a mirrored schedule delivers."""
    return _ignoring_mirror_states()


def deliver_during_a_restore() -> Bug:
    """The leader of a schedule delivers before its restore has ended."""
    return _ignoring_mirror_states()


@contextmanager
def _ignoring_mirror_states() -> Iterator[None]:
    """Two guards keep a closed schedule still: it starts no delivery, and its log takes no notes."""

    def starting(original: Any) -> Any:
        def role_changed(self: Schedules, partition: Partition) -> None:
            original(self, partition)
            if partition.is_leader and partition in self._by_partition:
                self._by_partition[partition].deliver(self._parts)

        return role_changed

    def appending(original: Any) -> Any:
        return lambda self, epoch, **named: original(self, epoch, **{"mirror": self.mirror} | named)

    with _replaced(Schedules, "role_changed", starting), _replaced(Partition, "_check_append", appending):
        yield


def cut_a_schedule_with_its_target() -> Bug:
    """A cut notes the ends of schedules in the same step as those of their targets."""

    def make(original: Any) -> Any:
        return lambda self, logs, *, of_offsets: (
            of_offsets or [original(self, logs, of_offsets=each) for each in (True, False)]
        )

    return _replaced(Cutter, "_note_ends", make)


HUNTS = Hunts(
    SCENARIO,
    Hunt(never_resend_a_batch, "D2"),
    Hunt(resend_under_a_new_id, "D2"),
    Hunt(trust_the_table_of_producers, "D2"),
    Hunt(retain_no_waiting_record, "D4"),
    Hunt(retain_only_on_the_leader, "D4"),
    Hunt(deliver_aborted_records, "D1"),
    Hunt(check_only_the_schedules_acls, "D5"),
    Hunt(accept_malformed_times, "D6"),
    Hunt(trust_the_own_clock, "D7"),
    Hunt(cancel_a_taken_record, "D3"),
    Hunt(take_a_cancelled_record, "D3"),
    Hunt(drop_records_without_a_target, "D2"),
    Hunt(drop_refused_records, "D2"),
    Hunt(wait_behind_a_refused_record, checks.HELD_UP),
    Hunt(wait_behind_an_open_transaction, checks.HELD_UP),
    Hunt(deliver_on_a_standby, "D8", story=stories.STANDBY),
    Hunt(deliver_during_a_restore, "D8", story=stories.UNFINISHED_RESTORE),
    Hunt(cut_a_schedule_with_its_target, "D2", story=stories.DELIVERY_WITHIN_CUT),
    seeds_max=60,
)
