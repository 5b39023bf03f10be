"""Deliberate bugs in tiered storage, at least one for each of O1 to O10."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from raftkafka.broker.partitions import head_rules
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.errors import ApiError
from raftkafka.ports.object_store import StoreError
from raftkafka.services.object_store.cache import Cache
from raftkafka.services.object_store.garbage_collection import GarbageCollector
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.object_store.ownership import Owner
from raftkafka.services.tiering.remote_tier import ObjectStoreTier
from raftkafka.storage.cleanup import local_retention as tiered
from raftkafka.storage.cleanup.log_cleanup import LogCleanup
from raftkafka.storage.replica.aborted import AbortedTransactions
from raftkafka.storage.replica.producers import ProducerTable
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.tiers.archive import UNCLEAN_EVERY
from tests.simulation.tiers.scenario import SCENARIO, WITH_ONE_LOCAL_SEGMENT


def upload_open_transactions() -> Bug:
    """A closed segment is uploaded as soon as it is committed."""

    def make(original: Any) -> Any:
        return lambda segments, state, stable, now_ms: original(
            segments, state, stable=state.high_watermark, now_ms=now_ms
        )

    return _replaced(tiered, "unsent", make)


def count_failed_uploads() -> Bug:
    """A put that has failed counts as done."""

    def make(original: Any) -> Any:
        async def put(self: Objects, name: str, content: Any) -> None:
            try:
                await self.store.put(name, content)
            except StoreError:
                return

        return put

    return _replaced(Objects, "put", make)


def lead_below_the_head() -> Bug:
    """An uncleanly elected leader goes on with its own log."""
    return _replaced(head_rules, "_continues", lambda original: lambda log, head: True)


def free_the_disk_before_the_upload() -> Bug:
    """Local retention takes every committed segment for uploaded, and does not look into the store."""

    def make(original: Any) -> Any:
        def apply(self: LogCleanup, now_ms: Any) -> None:
            state, ask = self._state, self.ask_removal
            end, state.tier_end = state.tier_end, state.high_watermark
            self.ask_removal = self._move_start  # type: ignore[assignment]
            try:
                original(self, now_ms)
            finally:
                state.tier_end, self.ask_removal = end, ask

        return apply

    return _replaced(LogCleanup, "_apply_local_retention", make)


def begin_at_the_local_start() -> Bug:
    """Clients are told where the leader's disk begins."""
    return _replaced(Partition, "earliest_offset", lambda original: property(lambda self: self.log.log_start_offset))


def forget_aborts_in_the_store() -> Bug:
    """An index has only the aborted transactions whose markers are in its remote segment."""
    return _replaced(AbortedTransactions, "overlapping", lambda original: AbortedTransactions.encode)


def start_without_producers() -> Bug:
    """A new replica begins after a remote segment, but without its producers."""

    def make(original: Any) -> Any:
        return lambda *given: None if (table := original(*given)) is None else ProducerTable(table.end)

    return _replaced(ObjectStoreTier, "producers_after", make)


def lose_producers_with_their_segments() -> Bug:
    """Local retention removes the snapshot at the new start, if records follow it."""

    def losing(self: LogCleanup, leaving: Any) -> None:
        if leaving.next_offset < self._state.log_end_offset:
            self._producers.drop_below(leaving.next_offset + 1)

    return _replaced(LogCleanup, "_keep_producers", lambda _: losing)


def take_a_failure_for_a_gap() -> Bug:
    """A read that the store fails goes on with the local log."""

    def make(original: Any) -> Any:
        def read(self: ObjectStoreTier, partition: Partition, offset: int, **named: Any) -> Any:
            try:
                return original(self, partition, offset, **named)
            except ApiError:
                return partition.log.reads.read(partition.log.log_start_offset, max_bytes=1 << 20, end=named["end"])

        return read

    return _replaced(ObjectStoreTier, "read", make)


def cache_without_a_limit() -> Bug:
    """The cache always has room."""
    return _replaced(Cache, "_free_bytes_for", lambda original: lambda self, size: True)


def delete_without_a_grace_period() -> Bug:
    """A list of garbage is carried out by the next garbage collection."""

    def make(original: Any) -> Any:
        return lambda self, **named: original(self, **named | {"grace_ms": 0})

    return _replaced(GarbageCollector, "__init__", make)


def ignore_another_owner() -> Bug:
    """The controller replaces whatever token it finds."""

    def make(original: Any) -> Any:
        async def finish_swap(self: Owner, claim: Any, epoch: int) -> object:
            token, _ = await self.read(claim)
            return await original(self, replace(claim, previous=token), epoch)

        return finish_swap

    return _replaced(Owner, "_finish_swap", make)


HUNTS = Hunts(
    SCENARIO,
    Hunt(upload_open_transactions, "O1"),
    Hunt(count_failed_uploads, "O2", ("store_errors", "store_down")),
    Hunt(lead_below_the_head, "O3", ("reset",), seed_step=UNCLEAN_EVERY),
    Hunt(free_the_disk_before_the_upload, "O4"),
    Hunt(begin_at_the_local_start, "O5"),
    Hunt(forget_aborts_in_the_store, "O6"),
    Hunt(start_without_producers, "O6", ("new_disk", "kill")),
    Hunt(lose_producers_with_their_segments, "O6", ("kill", "power"), story=WITH_ONE_LOCAL_SEGMENT),
    Hunt(take_a_failure_for_a_gap, "O7", ("missing_objects", "damaged_objects")),
    Hunt(cache_without_a_limit, "O8"),
    Hunt(delete_without_a_grace_period, "O9"),
    Hunt(ignore_another_owner, "O10", ("rival",)),
    seeds_max=100,
)
