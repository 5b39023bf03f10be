"""Deliberate bugs in share groups."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import Any

from raftkafka.coordinators.rules.groups.share.states import ShareStates
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.rules.shares.spans import State
from raftkafka.coordinators.shares.acknowledging import Acknowledging
from raftkafka.coordinators.shares.batches import Batches
from raftkafka.coordinators.shares.dead_letters import DeadLetters
from raftkafka.coordinators.shares.sessions import Sessions
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.model.errors import ApiError
from tests.simulation.detection import Bug, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.shares.scenario import SCENARIO


def store_records_in_flight_as_finished() -> Bug:
    """A snapshot leaves out the records that are locked."""

    def make(original: Any) -> Any:
        def encode(next_offset: int, spans: Any = (), *given: Any) -> Any:
            return original(next_offset, [each for each in spans if each.state is not State.ACQUIRED], *given)

        return encode

    return _replaced(snapshot, "encode", make)


def start_added_partitions_at_their_end() -> Bug:
    """The reset policy also applies to a partition that is newer than the subscription."""
    return _replaced(ShareStates, "is_added", lambda _: lambda *given: False)


def take_acknowledgements_of_any_member() -> Bug:
    """An acknowledgement counts as that of the record's holder."""

    def make(original: Any) -> Any:
        def acknowledge(self: Deliveries, member_id: Any, batches: Any, *given: Any) -> Any:
            holders = [each.holder for each in self.spans.touching(batches[0].first_offset, batches[0].first_offset)]
            return original(self, holders[0] if holders else member_id, batches, *given)

        return acknowledge

    return _replaced(Deliveries, "acknowledge", make)


def release_the_records_of_all_members() -> Bug:
    """The end of one session ends every lock in its partitions."""

    def make(original: Any) -> Any:
        def release_all(self: Deliveries, member_id: Any, *given: Any, **named: Any) -> None:
            for holder in dict.fromkeys(each.holder for each in self.spans if each.holder):
                original(self, holder, *given, **named)

        return release_all

    return _replaced(Deliveries, "release_all", make)


def ignore_renewals() -> Bug:
    """A renewal is confirmed, and the lock keeps its end."""

    def make(original: Any) -> Any:
        def acknowledge(self: Deliveries, *given: Any) -> Any:
            before = [(each.first, each.last, each.due_s) for each in self.spans if each.state is State.ACQUIRED]
            ended = original(self, *given)
            for first, last, due_s in before:
                for span in self.spans.touching(first, last):
                    span.due_s = due_s if span.state is State.ACQUIRED else span.due_s
            return ended

        return acknowledge

    return _replaced(Deliveries, "acknowledge", make)


def confirm_before_it_is_stored() -> Bug:
    """The leader responds at once, and stores the acknowledgements afterwards."""

    def make(original: Any) -> Any:
        def init(self: Acknowledging, *given: Any, **named: Any) -> None:
            original(self, *given, **named)
            for share in self.unstored:
                share.stored.store_changes()
            self.unstored = []

        return init

    return _replaced(Acknowledging, "__init__", make)


def load_only_the_start_offset() -> Bug:
    """A new leader delivers everything from the start offset on."""

    def make(original: Any) -> Any:
        def init(self: Deliveries, next_offset: int, spans: Any = (), *given: Any) -> None:
            original(self, min((each.first for each in spans), default=next_offset), (), *given)

        return init

    return _replaced(Deliveries, "__init__", make)


def forget_delivery_counts() -> Bug:
    """A new leader counts from zero."""

    def make(original: Any) -> Any:
        return lambda stored: [replace(each, deliveries=0) for each in original(stored)]

    return _replaced(snapshot, "spans_of", make)


def deliver_undecided_records() -> Bug:
    """With `read_committed`, the leader reads up to the high watermark."""
    return _replaced(SharePartition, "end_offset", lambda _: lambda self, settings: self.partition.high_watermark)


def deliver_aborted_records() -> Bug:
    """The leader leaves aborted batches to the client, as in a Fetch."""

    def make(original: Any) -> Any:
        return lambda self, records, first, aborted: original(self, records, first, ())

    return _replaced(Batches, "__init__", make)


def take_any_claim() -> Bug:
    """The coordinator serves a deposed leader, and one with the state from before a reset."""

    def make(original: Any) -> Any:
        def exchange(self: ShareStates, row: Any, *given: Any) -> Any:
            state = self.get(row.topic_id, row.partition)
            if row.claim and state is not None and state.claim != row.claim:
                self.by_topic[row.topic_id][row.partition] = replace(state, claim=row.claim, number=0)
            return original(self, row, *given)

        return exchange

    return _replaced(ShareStates, "exchange", make)


def keep_the_session_of_a_lost_connection() -> Bug:
    return _replaced(Sessions, "_lose", lambda _: lambda self, session: None)


def deliver_beyond_the_lock_limit() -> Bug:
    """Only records that are locked count towards the limit."""

    def room(self: Deliveries, settings: Any) -> int:
        return int(settings.partition_max_record_locks - self.spans.count(State.ACQUIRED))

    return _replaced(Deliveries, "room", lambda _: room)


def archive_when_a_letter_fails() -> Bug:
    """The leader gives up on a letter that it cannot write."""

    def make(original: Any) -> Any:
        async def step(self: DeadLetters, share: Any, failed: Any) -> int:
            try:
                return int(await original(self, share, failed))
            except ApiError:
                await asyncio.sleep(0.1)
                return int(failed[-1].last)

        return step

    return _replaced(DeadLetters, "_step", make)


def count_finished_records_as_lag() -> Bug:
    """The lag is the distance from the start offset to the end."""

    def lag(stored: bytes, log_start_offset: int, end_offset: int) -> int:
        return max(0, end_offset - max(log_start_offset, snapshot.summary(stored).start_offset))

    return _replaced(snapshot, "lag", lambda _: lag)


HUNTS = Hunts(
    SCENARIO,
    store_records_in_flight_as_finished,
    start_added_partitions_at_their_end,
    take_acknowledgements_of_any_member,
    release_the_records_of_all_members,
    ignore_renewals,
    confirm_before_it_is_stored,
    load_only_the_start_offset,
    forget_delivery_counts,
    deliver_undecided_records,
    deliver_aborted_records,
    take_any_claim,
    keep_the_session_of_a_lost_connection,
    deliver_beyond_the_lock_limit,
    archive_when_a_letter_fails,
    count_finished_records_as_lag,
)
