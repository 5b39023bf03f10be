"""Which snapshots and abort indexes a log keeps, trusts and makes durable."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from crc32c import crc32c

from raftkafka.model.errors import CorruptionError, DiskFullError
from raftkafka.model.slices import PAUSE
from raftkafka.record.markers import Marker, encode_marker
from raftkafka.storage.producers import abort_index
from raftkafka.storage.producers.state import ProducerState, decode, encode, snapshot_offsets
from raftkafka.storage.replica import producers
from raftkafka.storage.replica.aborted import Aborted, AbortedTransactions
from raftkafka.storage.replica.producers import ProducerTable

ABORTED = Aborted(producer_id=7, first_offset=1, last_offset=2, stable_offset=3)
INDEX = f"{0:020d}.txnindex"


@pytest.fixture
def state(disk):
    return ProducerState(disk, "/data", ProducerTable(0), [])


def path(offset):
    return f"/data/{offset:020d}.snapshot"


def stored(disk):
    return snapshot_offsets(disk.list_dir("/data"))


def take(state, end, bases=range(100)):
    """Producer `end` writes the last record, and the log takes a snapshot."""
    state.table.note(end, 0, 0, end - 1, end - 1, 1_000)
    state.take_snapshot([SimpleNamespace(base_offset=each) for each in bases])


def test_a_snapshot_keeps_markers_and_open_transactions():
    table = ProducerTable(0)
    table.note_marker(5, 2, 0, 111, commits=True, coordinator_epoch=9)
    table.note(6, 1, 0, 1, 1, 222, True)
    after = decode(encode(table), 2)
    assert (after.packed, after.open_producers()) == (table.packed, [6])


def test_another_version_or_count_is_no_snapshot_even_with_a_right_checksum():
    def sealed(version, count):
        rest = count.to_bytes(4, "big") + bytes(46)
        return version.to_bytes(2, "big") + crc32c(rest).to_bytes(4, "big") + rest

    is_read = [decode(sealed(*each), 1) is not None for each in ((1, 1), (2, 1), (0, 1), (1, 0), (1, 2))]
    assert is_read == [True, False, False, False, False]


def test_the_live_table_is_encoded_and_decoded_without_a_pause_unless_the_caller_allows_it(state):
    take(state, 1)
    pauses = []
    token = PAUSE.set(lambda: pauses.append(None))
    try:
        for may_pause in (False, True):
            content = encode(state.table, may_pause=may_pause)
            decode(content, 1, may_pause=may_pause)
            assert len(pauses) == 2 * may_pause
    finally:
        PAUSE.reset(token)


async def test_batches_without_a_producer_only_move_the_end(logs):
    log = await logs.open(logs.disk())
    marker = encode_marker(Marker(False, 0), producer_id=-1, producer_epoch=0, timestamp_ms=1)
    log.append_as_follower(bytes(marker) + logs.fetched(1, 0, b"a", b"b"), now_ms=1_000)
    assert (log.producers.end, log.producers.packed, list(log.aborted)) == (3, {}, [])


def test_only_the_newest_snapshot_and_those_at_segments_stay(state, disk):
    for end in (1, 2, 3, 4):
        take(state, end, bases=[0, 2])
    assert stored(disk) == [each for each in range(5) if state.has_snapshot(each)] == [2, 4]


def test_a_snapshot_replaces_a_leftover_file_of_its_name(state, disk):
    disk.write_atomic(path(1), b"torn")
    take(state, 1)
    assert state.snapshot_at(1) == encode(state.table)


def test_a_full_disk_costs_only_the_new_snapshot(state, disk):
    take(state, 3)
    state.table.clear(0)
    disk.append_error = DiskFullError("no space")
    take(state, 1, bases=[])
    assert stored(disk) == [each for each in range(5) if state.has_snapshot(each)] == [3]


def test_only_a_known_and_whole_snapshot_is_handed_out(state, disk):
    for end in (1, 2):
        take(state, end)
    disk.write_atomic(path(3), disk.read_file(path(2)))
    disk.flip(path(1), 20)
    assert [state.snapshot_at(each) for each in (1, 2, 3)] == [None, encode(state.table), None]


def test_snapshots_above_a_truncation_are_gone_after_a_crash(state, disk):
    for end in (1, 2, 3):
        take(state, end)
    disk.sync_all()
    steps = []
    disk.on_step = lambda step, _: steps.append(step)
    state.drop_above(3)
    assert not steps, "an ordinary truncation costs no sync"
    state.drop_above(1)
    disk.crash()
    assert stored(disk) == [1]


def test_a_snapshot_counts_as_synced_only_after_a_sync_that_covered_it(state, disk):
    def synced():
        return [each for each in range(6) if state.has_snapshot(each, synced=True)]

    for end in (1, 2):
        take(state, end)
    state.begin_sync()  # it fails
    first, _ = state.begin_sync()
    take(state, 3)
    assert (synced(), state.has_snapshot(3), disk.process.open_files) == ([], True, 2)
    for _ in range(2):
        state.end_sync([first])
    assert synced() == [1]
    state.save(state.table)
    assert synced() == [1, 3]
    files = state.begin_sync()
    assert [each.path for each in files] == [path(2)]
    state.close()
    state.end_sync(files)
    assert (synced(), disk.process.open_files) == ([1, 3], 0)


def test_a_replay_starts_from_the_newest_snapshot_or_checkpoint_below_its_end(disk, monkeypatch):
    monkeypatch.setattr(producers, "CHECKPOINT_BATCHES_MIN", 4)
    state = ProducerState(disk, "/data", ProducerTable(0), [])
    for end in range(1, 8):
        take(state, end, bases=[2])
    assert [state.newest_table(upto).end for upto in range(1, 8)] == [0, 2, 2, 4, 4, 4, 7]


def test_a_log_that_starts_again_keeps_only_the_producers_that_it_was_given(disk):
    aborted = AbortedTransactions()
    aborted.add(ABORTED)
    state = ProducerState(disk, "/data", ProducerTable(0), [], aborted)
    take(state, 3)
    assert list(state.aborted) == [ABORTED]
    given = ProducerTable(9, [(77, state.table.packed[3])])
    state.save(given)
    state.clear(9, given)
    assert (stored(disk), list(state.table.packed), state.table.end, list(state.aborted)) == ([9], [77], 9, [])


def test_an_abort_index_is_durably_corrected_and_a_right_one_is_left_alone(disk):
    some, none, steps = AbortedTransactions(), AbortedTransactions(), []
    some.add(ABORTED)
    disk.on_step = lambda step, _: steps.append(step)
    for aborted, changes in ((none, False), (some, True), (some, False), (none, True)):
        steps.clear()
        abort_index.correct(disk, "/data", aborted, SimpleNamespace(base_offset=0, next_offset=3))
        disk.crash()
        content = abort_index.read(disk, "/data", disk.list_dir("/data"), 0)
        assert (list(abort_index.decode(INDEX, content)), bool(steps)) == (list(aborted), changes)


def test_an_abort_index_with_a_partial_row_or_another_version_is_damaged(disk):
    row = bytes(34)
    for content in (row + b"\0", row + b"\1" + row[1:], row + b"\0\1" + row[2:]):
        disk.write_atomic(f"/data/{INDEX}", content)
        with pytest.raises(CorruptionError):
            abort_index.read(disk, "/data", [INDEX], 0)
        with pytest.raises(CorruptionError):
            list(abort_index.decode(INDEX, content))
