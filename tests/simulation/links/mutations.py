"""Deliberate bugs in links."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api.links import MirrorState
from raftkafka.record.header import iter_headers
from raftkafka.services.links.controller.metadata.group_offsets import Groups
from raftkafka.services.links.controller.promotion import preconditions as verification
from raftkafka.services.links.controller.promotion.planned import PlannedPromotion
from raftkafka.services.links.leader.partition_copy import Copy
from raftkafka.services.links.leader.transactions_in_gaps import Sightings
from raftkafka.storage.replica.producers import ProducerTable
from tests.simulation.detection import Bug, Hunts
from tests.simulation.links.scenario import SCENARIO
from tests.simulation.mutations import _replaced


async def _skip(*given: Any) -> None:
    """Replaces a step of a promotion."""


def copy_no_markers() -> Bug:
    """The link leaves out control batches, as a consumer does."""

    def make(original: Any) -> Any:
        def append(self: Copy, records: Any) -> None:
            for position, header in iter_headers(records):
                if not header.is_control:
                    original(self, records[position : position + header.batch_size])

        return append

    return _replaced(Copy, "_append", make)


def continue_without_comparing() -> Bug:
    """A copy goes on at its end, and accepts whatever batch the source has there."""

    def after_overlap(self: Copy, piece: memoryview) -> memoryview:
        self.is_verified, end = True, self.partition.log.log_end_offset
        return piece[next((at for at, header in iter_headers(piece) if header.base_offset >= end), len(piece)) :]

    return _replaced(Copy, "_after_overlap", lambda _: after_overlap)


def take_writes_while_sealed() -> Bug:
    """A leader opens its partition when a promotion begins, not when it has succeeded."""

    def make(original: Any) -> Any:
        def set_mirror(self: Partition, mirror: Any) -> None:
            original(self, mirror)
            if mirror is not None and mirror.state is not MirrorState.COPYING:
                self.appender.read_only = None

        return set_mirror

    def check(original: Any) -> Any:
        def check_append(self: Partition, epoch: Any, *, needs_isr: bool, mirror: Any = None) -> None:
            original(self, epoch, needs_isr=needs_isr, mirror=mirror if self.appender.read_only else self.mirror)

        return check_append

    return _all(_replaced(Partition, "set_mirror", make), _replaced(Partition, "_check_append", check))


def promote_with_a_lag() -> Bug:
    """A promotion does not compare the ends of the logs."""

    async def only_ask(controller: Any, cluster: Any, topics: Any, quiet_ms: int) -> Any:
        return await controller.progress.ask_leaders(topics)

    return _all(
        _replaced(verification, "check_quiet", lambda _: only_ask),
        _replaced(verification, "check_same_ends", lambda _: _skip),
    )


def skip_the_last_offsets() -> Bug:
    """A promotion relies on the group offsets of the last round."""
    return _replaced(PlannedPromotion, "_copy_last_offsets", lambda _: _skip)


def copy_offsets_beyond_the_end() -> Bug:
    """A group's offset is stored before the records that it has read."""

    def make(original: Any) -> Any:
        def due(self: Groups, reading: Any, topics: Any, led: Any, **named: Any) -> Any:
            endless = {key: replace(row, high_watermark=1 << 60) for key, row in led.items()}
            return original(self, reading, topics, endless, **named)

        return due

    return _replaced(Groups, "_due", make)


def leave_transactions_open() -> Bug:
    """A promotion sees no open transaction, so force aborts none."""
    return _replaced(ProducerTable, "open_producers", lambda _: lambda self: [])


def remember_the_producers_of_the_source() -> Bug:
    """A producer of the target is taken for the source's producer with the same id."""
    return _replaced(ProducerTable, "forget_batches", lambda _: lambda self, **named: None)


def keep_the_log_start() -> Bug:
    """The target keeps the records that the source has deleted."""
    return _replaced(Copy, "follow_start", lambda _: lambda self: False)


def miss_compacted_markers() -> Bug:
    """A copy trusts that the marker of each open transaction is still to come."""
    return _replaced(Sightings, "overdue", lambda _: lambda self, now_ms: set())


@contextlib.contextmanager
def _all(*bugs: Bug) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for bug in bugs:
            stack.enter_context(bug)
        yield


HUNTS = Hunts(
    SCENARIO,
    copy_no_markers,
    continue_without_comparing,
    take_writes_while_sealed,
    promote_with_a_lag,
    skip_the_last_offsets,
    copy_offsets_beyond_the_end,
    leave_transactions_open,
    remember_the_producers_of_the_source,
    keep_the_log_start,
    miss_compacted_markers,
    seeds_max=400,
)
