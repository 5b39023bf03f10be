"""Deliberate bugs of the write journal and the write cache, one for each of its traps."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any

from raftkafka.broker.logs import directory_opener, journal_checkpointer
from raftkafka.broker.logs.journal_checkpointer import JournalCheckpointer
from raftkafka.broker.logs.journal_writer import JournalWriter
from raftkafka.model.errors import DiskFullError, SyncFailedError
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.directory.log_directory import LogDirectory
from raftkafka.storage.journal import replay
from raftkafka.storage.segment.segment import Segment, file_name
from raftkafka.storage.segment.segments import Segments
from raftkafka.storage.segment.write_cache import Tail, WriteCache
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.journal.scenario import SCENARIO
from tests.simulation.mutations import _do_not_wait, _replaced


def _skipped(owner: type, name: str) -> Bug:
    return _replaced(owner, name, lambda _: lambda *given: None)


def replay_what_was_truncated() -> Bug:
    """A truncation writes no void."""
    return _skipped(Segments, "void_from")


def replay_what_was_compacted() -> Bug:
    """A compaction writes no void."""
    return _skipped(Segments, "void_closed")


def replay_what_was_deleted() -> Bug:
    """A replay creates the segments that it misses."""

    def creating(original: Any) -> Any:
        def replaying(disk: Any, directory: str, pieces: list[replay.Piece]) -> Any:
            for each in pieces:
                disk.open(f"{directory}/{file_name(each.base_offset)}", create=True).close()
            return original(disk, directory, pieces)

        return replaying

    return _replaced(journal_checkpointer, "replay", creating)


def replay_into_a_new_topic() -> Bug:
    """An entry finds its log by name. In this scenario, the first half of a topic id stands for the name."""

    def by_name(original: Any) -> Any:
        def reading(disk: Any, directory: str, paths: Any, state: Any) -> Any:
            keys, entries_of = {key.topic_id[:8]: key for key in paths}, replay.entries_of

            def renamed(commit: memoryview) -> Any:
                return [(keys.get(key[0][:8], key), *rest) for key, *rest in entries_of(commit)]

            with _replaced(replay, "entries_of", lambda _: renamed):
                return original(disk, directory, paths, state)

        return reading

    return _replaced(directory_opener, "read_journal", by_name)


@contextmanager
def replay_into_a_new_replica() -> Iterator[None]:
    """A partition that returns to the node gets its log without a checkpoint or a void for the old log's entries."""

    async def unnoted(self: JournalCheckpointer, partition: Any) -> None:
        await self._writer.forget(partition)

    with _skipped(JournalCheckpointer, "may_name"), _replaced(JournalCheckpointer, "before_removal", lambda _: unnoted):
        yield


def replay_released_commits() -> Bug:
    """Every commit in the file that has a valid checksum is replayed."""

    def with_old(original: Any) -> Any:
        def searching(content: bytes, head: Any) -> Any:
            commits, durable_below = original(content, head)
            every, _ = original(content, head._replace(first_live=0))
            if old := [every[each] for each in sorted(every) if each <= head.first_live]:
                commits[head.first_live] = memoryview(b"".join(old))
            return commits, durable_below

        return searching

    return _replaced(replay, "live_commits", with_old)


def take_a_torn_tail_for_damage() -> Bug:
    """Any commit that is missing before a valid one counts as damage, although their syncs may have overlapped."""

    def strictly(original: Any) -> Any:
        def searching(content: bytes, head: Any) -> Any:
            commits, durable_below = original(content, head)
            return commits, max([durable_below, *commits])

        return searching

    return _replaced(replay, "live_commits", strictly)


def take_damage_for_a_torn_tail() -> Bug:
    """A start does not report that acknowledged records may be missing."""
    return _skipped(LogDirectory, "admit_loss")


def retry_a_failed_sync() -> Bug:
    """The second sync succeeds, because the kernel has dropped the dirty pages."""

    def retrying(original: Any) -> Any:
        def synced(self: JournalWriter, commit: Any, began: float, failure: BaseException | None) -> None:
            if isinstance(failure, SyncFailedError):
                self._disk.sync_then(self._journal.handles[:1], partial(synced, self, commit, began))
            else:
                original(self, commit, began, failure)

        return synced

    return _replaced(JournalWriter, "_synced", retrying)


@contextmanager
def stall_writes_for_a_checkpoint() -> Iterator[None]:
    """No commit begins while a checkpoint syncs the segments."""
    stalled: set[JournalWriter] = set()

    def stalling(original: Any) -> Any:
        async def save(self: JournalCheckpointer) -> None:
            stalled.add(self._writer)
            await original(self)
            stalled.remove(self._writer)
            self._writer._go_on()

        return save

    with (
        _replaced(JournalCheckpointer, "_save", stalling),
        _replaced(JournalWriter, "_go_on", lambda original: lambda self: self in stalled or original(self)),
    ):
        yield


def skip_the_replay_on_a_full_disk() -> Bug:
    """A log opens with as much as the disk had space for, and the journal is removed.

    The log's state has its durable end, so the loss shows as damage on a sound disk.
    """

    def skipping(original: Any) -> Any:
        async def replaying(*given: Any) -> int:
            with suppress(DiskFullError):
                await original(*given)
            return 0

        return replaying

    return _replaced(journal_checkpointer, "replay", skipping)


def release_before_the_segments_are_synced() -> Bug:
    """A checkpoint only moves the head."""
    return _replaced(JournalCheckpointer, "_save", lambda _: _do_not_wait)


def cache_what_is_acknowledged_at_once() -> Bug:
    """A batch with acks=1 stays in memory."""

    def always(original: Any) -> Any:
        return lambda self, *given: original(self, *given[:-1], True)

    return _replaced(Appender, "append_checked", always)


def ignore_a_failed_write_of_cached_bytes() -> Bug:
    """A checkpoint goes on without the bytes that it could not write."""

    def ignoring(original: Any) -> Any:
        def close(self: Tail) -> None:
            try:
                original(self)
            except SyncFailedError:
                self._failure, self._written = None, self._size
                original(self)

        return close

    return _replaced(Tail, "close", ignoring)


def read_the_file_without_its_tail() -> Bug:
    """Only a sync, a roll or a sweep writes the cached bytes, and a reader does not."""
    return _replaced(Segment, "opened", lambda original: lambda self: self.file or original(self))


def cache_without_a_limit() -> Bug:
    """Each log may have a whole piece."""

    def unlimited(original: Any) -> Any:
        def grow(self: Tail, cache: WriteCache, needed: int) -> bool:
            cache.limit_bytes = 1 << 40
            return bool(original(self, cache, needed))

        return grow

    return _replaced(Tail, "_grow", unlimited)


HUNTS = Hunts(
    SCENARIO,
    Hunt(replay_what_was_truncated, "W2"),
    Hunt(replay_what_was_compacted),
    Hunt(replay_what_was_deleted, "W2", ("kill",)),
    Hunt(replay_into_a_new_topic, "W2"),
    Hunt(replay_into_a_new_replica, "W2"),
    Hunt(replay_released_commits, "W2"),
    Hunt(take_a_torn_tail_for_damage, "W3", ("power", "slow_disk")),
    Hunt(take_damage_for_a_torn_tail, "W3", ("power", "bit_flip")),
    Hunt(retry_a_failed_sync, "W1", ("power", "failing_sync")),
    Hunt(stall_writes_for_a_checkpoint, "W4"),
    Hunt(skip_the_replay_on_a_full_disk, "W3", ("power", "disk_full")),
    Hunt(release_before_the_segments_are_synced, "W1"),
    Hunt(cache_what_is_acknowledged_at_once, "W1", ("kill",)),
    Hunt(ignore_a_failed_write_of_cached_bytes, "W3", ("kill", "failing_write")),
    Hunt(read_the_file_without_its_tail, "W6"),
    Hunt(cache_without_a_limit, "W7"),
    seeds_max=1_000,
)
