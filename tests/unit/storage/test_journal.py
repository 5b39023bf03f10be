"""The journal's file, its voids and its replay. The simulator's scenario `journal` has the crashes at every step."""

from __future__ import annotations

from contextlib import closing

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.model.errors import CorruptionError
from raftkafka.storage.journal import entries
from raftkafka.storage.journal.layout import COMMIT, ENTRY, PAGE_BYTES, Head, decode_head, encode_head, entries_of
from raftkafka.storage.journal.replay import Piece, read_journal, replay
from raftkafka.storage.journal.ring import Journal
from raftkafka.storage.journal.voids import VOIDS_FILE, Void, add_void
from raftkafka.storage.segment.segment import file_name
from tests.support.partitions.logs import Logs

ID = b"the journal's id"
SEGMENT = f"{Logs.PATH}/{file_name(0)}"


@pytest.fixture
async def journal(disk):
    disk.make_dir(Logs.PATH)
    made = Journal(disk, "/data", size_max_bytes=64 << 10)
    await made.create(ID)
    return made


def commit(journal, position, content, *, unsynced_from=None):
    """Write a commit with one entry for the first segment. False if the journal is full."""
    room = journal.room(is_syncing=False)
    if room is not None:
        entry = ENTRY.pack(*Logs.KEY, 0, position, len(content)) + content
        room[: len(entry)] = entry
        journal.write(len(entry), unsynced_from=unsynced_from or journal.next_sequence)
    return room is not None


def release(journal, mark):
    journal.write_head(mark)
    journal.release(mark)


def read(disk):
    """The pieces of the log, and whether the journal is damaged."""
    found = read_journal(disk, "/data", {Logs.KEY: Logs.PATH})
    return found.pieces.get(Logs.KEY, []), found.damage is not None


def test_either_copy_of_the_head_is_enough():
    old, new, half = encode_head(Head(ID, 1)), encode_head(Head(ID, 9)), PAGE_BYTES // 2
    assert decode_head(old[:half] + new[half:], "path") == Head(ID, 9)
    assert decode_head(new[:31] + old[31:], "path") == Head(ID, 1)
    assert decode_head(bytes(PAGE_BYTES), "path") is None


async def test_a_full_ring_reuses_only_released_commits(disk, journal):
    size, start, end = 3_000, 0, 0
    for _ in range(4):
        marks = []
        while commit(journal, end, bytes([end // size]) * size):
            end += size
            marks.append((journal.mark(), end))
        live = b"".join(bytes([at]) * size for at in range(start // size, end // size))
        assert read(disk) == ([Piece(0, start, live)], False)
        mark, start = marks[-2]
        release(journal, mark)
    assert disk.file_size(journal.path) <= 64 << 10 < end


@pytest.mark.parametrize(("unsynced_from", "is_damaged"), [(2, False), (3, True)])
async def test_a_missing_commit_is_damage_only_if_a_later_one_knew_it_durable(disk, journal, unsynced_from, is_damaged):
    commit(journal, 0, b"one")
    commit(journal, 3, b"two")
    commit(journal, 6, b"three", unsynced_from=unsynced_from)
    journal.file.write_at(PAGE_BYTES + 2 * (COMMIT.size + ENTRY.size) + 3, b"?")
    assert read(disk) == ([Piece(0, 0, b"one"), *[Piece(0, 6, b"three")] * is_damaged], is_damaged)


async def test_a_void_cuts_only_earlier_commits(disk, journal):
    commit(journal, 0, b"kept, cut")
    add_void(disk, Logs.PATH, journal.head, Void(journal.next_sequence, 0, 6, 1))
    commit(journal, 6, b"new")
    assert read(disk) == ([Piece(0, 0, b"kept, new")], False)


async def test_nothing_is_replayed_into_a_log_with_damaged_voids(disk, journal):
    commit(journal, 0, b"one")
    disk.write_atomic(f"{Logs.PATH}/{VOIDS_FILE}", b"0\nnonsense\n")
    assert read(disk) == ([], True)


@pytest.mark.usefixtures("journal")
async def test_a_replay_is_durable_and_keeps_the_bytes_after_a_gap(disk):
    disk.write_atomic(SEGMENT, b"one\0")
    disk.sync_all()
    pieces = [Piece(0, 3, bytearray(b"two"))]
    assert [await replay(disk, Logs.PATH, pieces) for _ in range(2)] == [3, 0]
    with pytest.raises(CorruptionError, match="continues it at 9"):
        await replay(disk, Logs.PATH, [Piece(0, 9, bytearray(b"late"))])
    with pytest.raises(CorruptionError, match="is missing"):
        await replay(disk, Logs.PATH, [Piece(7, 0, bytearray(b"lost"))])
    disk.crash()
    assert disk.list_dir(Logs.PATH) == [file_name(0)]
    assert disk.read_file(SEGMENT) == b"onetwo\0\0\0late"


@pytest.mark.usefixtures("journal")
async def test_a_segment_that_a_replay_skips_cannot_return_without_its_bytes(disk):
    disk.write_atomic(SEGMENT, b"")
    disk.write_atomic(f"{Logs.PATH}/{file_name(7)}", b"")
    disk.sync_all()
    disk.remove(SEGMENT)  # by retention, just before a SIGKILL
    await replay(disk, Logs.PATH, [Piece(0, 0, bytearray(b"acknowledged"))])
    disk.crash()
    assert not disk.exists(SEGMENT)


async def test_the_sync_of_a_head_may_end_after_the_removal(journal):
    commit(journal, 0, b"one")
    journal.write_head(mark := journal.mark())
    await journal.remove()
    journal.release(mark)
    assert not journal.is_live(1)


async def test_a_commit_has_the_bytes_of_real_files_within_its_limits(logs, tmp_path):
    with closing(OsDisk()) as disk:
        order, stored = [], []
        for at, size in enumerate([10, 0, 900, 20, 30, 40]):  # small, none, too large, small, and beyond `logs_max`
            order.append(log := await logs.open(disk, str(tmp_path / str(at))))
            stored.append(logs.append(log, bytes([at]) * size) if size else b"")
            log.appender.segment.takes_journal = True
        unsaved, room = {}, memoryview(bytearray(2_000))
        size, taken, declined = entries.gather([(log, log.appender) for log in order], unsaved, 3, 7, 500, room)
        assert ([*map(order.index, unsaved)], [*map(order.index, declined)]) == ([0, 3, 4], [1, 2, 5])
        assert [bytes(each[3]) for each in entries_of(room[:size])] == [stored[at] for at in (0, 3, 4)]
        assert entries.end_commit(taken) == []
        assert [log.flushed_offset for log in order] == [1, 0, 0, 1, 1, 0]
        for log in order:
            log.close(to_be_deleted=True)
