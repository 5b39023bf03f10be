"""Deliberate bugs in backups and restores, at least one for each of O9 to O13."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

from raftkafka.broker.partitions.partition import Partition
from raftkafka.coordinators.transactions.backup_hold import CommitHold
from raftkafka.model.ids import NO_EPOCH
from raftkafka.services.backup.controller.backup_rounds import Rounds
from raftkafka.services.backup.controller.live_objects import LiveObjects
from raftkafka.services.backup.controller.upload import Uploads
from raftkafka.services.backup.leader import upload as saving
from raftkafka.services.backup.leader.compaction_brake import Brake
from raftkafka.services.backup.leader.consistent_cut import Cutter
from raftkafka.services.object_store.ownership import Owner
from raftkafka.storage.cleanup.log_cleanup import LogCleanup
from tests.simulation.backup.scenario import SCENARIO
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.tiers.archive import UNCLEAN_EVERY


def cut_without_a_hold() -> Bug:
    """Commits go on during a cut."""
    return _replaced(CommitHold, "defers", lambda original: lambda *_: False)


def cut_the_offsets_last() -> Bug:
    """The ends of `__consumer_offsets` are noted after the others."""

    def make(original: Any) -> Any:
        return lambda self, logs, *, of_offsets: original(self, logs, of_offsets=not of_offsets)

    return _replaced(Cutter, "_note_ends", make)


def forget_committing_producers() -> Bug:
    """A point does not list the commits that lack markers."""
    return _replaced(Cutter, "_release", lambda original: lambda self: replace(original(self), committing=()))


def restore_without_commit_markers() -> Bug:
    """A restore aborts every transaction that is open at the end of a log."""

    def make(original: Any) -> Any:
        return lambda *given, **named: original(*given, **named | {"commits": False})

    return _replaced(Partition, "end_copied", make)


@contextmanager
def compact_what_is_not_saved() -> Iterator[None]:
    """Compaction has no brake, and an upload does not notice that tombstones may be gone."""
    with (
        _replaced(Brake, "__call__", lambda original: lambda self: 1 << 62),
        _replaced(LogCleanup, "reach", lambda original: property(lambda self: 0)),
    ):
        yield


def continue_another_leaders_trail() -> Bug:
    """An upload does not compare the epoch of the last saved batch."""
    return _replaced(Uploads, "_job", lambda original: lambda *given: replace(original(*given), epoch=NO_EPOCH))


def sweep_by_the_newest_point() -> Bug:
    """The garbage collection ignores what the oldest point needs."""

    def make(original: Any) -> Any:
        return lambda *given, **named: original(*given, **named | {"oldest": named["newest"]})

    return _replaced(LiveObjects, "__init__", make)


def sweep_the_tier_of_points() -> Bug:
    """The garbage collection takes only the current heads into account."""
    return _replaced(LiveObjects, "heads", lambda original: lambda self, key: [])


@contextmanager
def write_points_without_the_prefix() -> Iterator[None]:
    """A round goes on although another cluster owns the objects."""

    def make(original: Any) -> Any:
        async def confirm(self: Owner, **_: bool) -> None:
            if not self._metadata.image.claim.previous:
                await original(self)

        return confirm

    with _replaced(Owner, "confirm", make):
        yield


def put_an_object_for_each_partition() -> Bug:
    """Small extents share no object."""
    return _replaced(saving._ObjectWriter, "add_shared", lambda original: saving._ObjectWriter.add_own)


def hide_a_failed_round() -> Bug:
    """A round without a complete point is no problem."""
    return _replaced(Rounds, "_report", lambda original: lambda *_, **__: None)


HUNTS = Hunts(
    SCENARIO,
    Hunt(cut_without_a_hold, "O11", ("reset",)),
    Hunt(cut_the_offsets_last, "O11", ("reset",)),
    Hunt(forget_committing_producers, "O11", ("reset",)),
    Hunt(restore_without_commit_markers, "O11", ("reset",)),
    Hunt(compact_what_is_not_saved, "O11", ("store_down", "store_slow")),
    Hunt(continue_another_leaders_trail, "O11", ("reset",), seed_step=UNCLEAN_EVERY),
    Hunt(sweep_by_the_newest_point, "O9"),
    Hunt(sweep_the_tier_of_points, "O9"),
    Hunt(write_points_without_the_prefix, "O10", ("rival",)),
    Hunt(put_an_object_for_each_partition, "O12"),
    Hunt(hide_a_failed_round, "O13", ("store_down",)),
    seeds_max=100,
)
