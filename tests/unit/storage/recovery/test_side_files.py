"""The files beside a log's segments: which ones a start believes, derives again or removes."""

import pytest

from raftkafka.model.errors import FileError
from raftkafka.record.header import TRANSACTIONAL, set_attributes, stamp
from raftkafka.record.markers import Marker, encode_marker
from raftkafka.storage.epoch_file import EPOCHS_FILE
from raftkafka.storage.producers.state import encode
from raftkafka.storage.recovery.files import announce_deletion
from raftkafka.storage.replica.aborted import Aborted
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.segment.segment import file_name
from tests.support.partitions.logs import Logs
from tests.unit.storage.recovery.log_files import (
    BATCH_BYTES,
    LogFiles,
    batch,
    batches,
    damaged_at,
    flipped,
    outcome,
    three_segments,
)

FIRST = file_name(0)


def put_snapshot(files, offset, *, is_open=False):
    """Only this snapshot knows the producer `100 + offset`, whose batch is at offset 0."""
    table = ProducerTable(0)
    table.note(100 + offset, 0, 0, 0, 0, 1_000, is_open)
    files.put(file_name(offset, ".snapshot"), encode(table))


def produced(start, end):
    """The id of each batch's producer is its offset."""
    return b"".join(batch(at, producer_id=at, producer_epoch=0, base_sequence=0) for at in range(start, end))


def aborted_transaction(offset):
    records = bytearray(batch(offset, producer_id=7, producer_epoch=offset, base_sequence=0))
    set_attributes(records, 0, TRANSACTIONAL)
    marker = encode_marker(Marker(False, 0), producer_id=7, producer_epoch=offset, timestamp_ms=1_000)
    stamp(marker, 0, offset + 1, 0)
    return bytes(records + marker)


# The listing


async def test_a_start_removes_only_the_files_that_nothing_needs():
    always = [f"{file_name(9)}.deleted", "any.tmp", f"{FIRST}.cleaned", file_name(9, ".index.swap")]
    always += [file_name(9, suffix) for suffix in (".index", ".timeindex", ".txnindex")]
    with_state = [EPOCHS_FILE, f"{EPOCHS_FILE}.next", "journal-voids"]
    aside = [f"{FIRST}.7.aside"]
    never = [FIRST, file_name(0, ".index"), file_name(9, ".log.0-dropped"), "partition.metadata", "notes"]
    for clean, durable_end, kept in [(False, 0, aside), (True, 0, []), (False, None, aside + with_state[::2])]:
        files = LogFiles({})
        for name in always + with_state + aside + never:
            files.put(name)
        await files.open(clean=clean, durable_end=durable_end)
        assert files.names() == sorted(never + kept), (clean, durable_end)


def test_only_a_deletion_below_the_first_segment_announces_the_log_start():
    for row in [
        ([0], [3, 6], [3]),
        ([0, 9], [3, 6], [3]),
        ([3], [3, 6], []),
        ([6], [3], []),
        ([], [3], []),
        ([0], [], []),
    ]:
        renamed, segments, announced = row
        files = LogFiles(dict.fromkeys(segments, b""))
        for base_offset in renamed:
            files.put(file_name(base_offset, ".log.deleted"))
        names = announce_deletion(files.disk, Logs.PATH, files.names())
        files.disk.crash()
        assert (files.offsets(".start"), files.names()) == (announced, names), row


async def test_a_half_deleted_segment_excuses_a_missing_start_only_after_a_crash():
    for clean, damage in [(False, None), (True, 0)]:
        files = LogFiles({3: batch(3)})
        files.put(f"{FIRST}.deleted")
        assert damaged_at(await files.open(clean=clean, durable_end=4)) == damage


async def test_the_names_that_a_killed_process_has_left_become_durable_unless_a_sync_has_covered_them():
    for segments, point in [({0: batch(0)}, 0), ({0: batch(0), 1: batch(1)}, 2)]:
        files = LogFiles({})
        for base_offset, content in segments.items():
            files.put_unsynced(file_name(base_offset), content)
        await files.open(durable_end=point, recovery_point=point)
        files.disk.crash()
        assert files.offsets() == list(segments)


async def test_a_segment_was_last_written_when_its_file_was_and_ages_from_the_start_without_timestamps():
    files = LogFiles({}, segment_ms=100)
    files.put_unsynced(FIRST, batch(0, timestamp=-1))
    log = await files.open(now_ms=5_000)
    assert log.last_append_ms == files.disk.now_ms
    for offset, now_ms, count in [(1, 5_100, 1), (2, 5_101, 2)]:
        log.append_as_follower(batch(offset, timestamp=-1), now_ms=now_ms)
        assert log.segment_count == count


async def test_a_recovery_keeps_only_the_active_segment_open():
    files = three_segments()
    saved = await files.stop_cleanly()
    for clean in (True, False):
        if not clean:
            files.put(FIRST, b"damaged")
        before = files.disk.process.open_files
        await files.open(saved, clean=clean)
        assert files.disk.process.open_files == before + 1


# Closed segments


async def test_a_start_reads_the_segments_from_the_recovery_point_on_and_those_that_lack_side_files():
    """The segment at 3 has a bad batch, which shows whether it is read."""
    for row in [
        # has a state, clean, recovery point, a missing file: is read
        (True, False, 6, None, False),
        (True, False, 5, None, True),
        (True, True, 5, None, True),
        (True, False, 6, file_name(3, ".index"), True),
        (True, False, 6, file_name(0, ".index"), False),
        (False, False, 6, None, False),
        (False, False, 5, None, True),
        (False, True, 0, None, False),
        (False, True, 9, EPOCHS_FILE, True),
    ]:
        has_state, clean, point, missing, is_read = row
        files = three_segments()
        saved = await files.stop_cleanly(has_state=has_state)
        files.put(file_name(3), flipped(batches(3, 6)))
        if missing:
            files.remove(missing)
        log = await files.open(saved, clean=clean, recovery_point=point)
        assert outcome(log) == (9, 5 if is_read else None), row


async def test_a_closed_segment_without_its_index_must_be_whole_unless_its_records_are_deleted():
    for row in [
        # content, log start, the end that the state describes: damage
        (batches(0, 3), 0, 3, None),
        (flipped(batches(0, 3)), 2, 3, 2),
        (flipped(batches(0, 3)), 3, 3, None),
        (batches(0, 2), 0, None, 2),
        (batches(0, 3) + b"?", 0, None, 3),
        (batch(0, records=3), 0, 3, 0),  # an old copy
        (batch(0, records=3), 0, 2, None),
        (batch(0, records=3), 0, None, None),
    ]:
        content, start, described_end, damage = row
        files = three_segments()
        saved = await files.stop_cleanly()
        first, *others = saved.segments
        described = [] if described_end is None else [first._replace(next_offset=described_end)]
        files.put(FIRST, content)
        files.remove(index := file_name(0, ".index"))
        log = await files.open(saved, start=start, segments=(*described, *others))
        assert (outcome(log), log.size_bytes) == ((9, damage), len(content) + 6 * BATCH_BYTES), row
        assert (index in files.names()) == (damage is None), "an index would hide the damage from the next start"


async def test_a_scan_rewrites_the_indexes_of_closed_segments():
    files = LogFiles({0: aborted_transaction(0), 2: batches(2, 4), 4: batch(4)}, index_interval_bytes=1)
    await files.stop_cleanly()
    indexes = files.ending_in("index")
    assert files.offsets(".txnindex") == [0]
    assert len(indexes[file_name(2, ".index")]) == 8
    files.put(file_name(2, ".txnindex"), indexes[file_name(0, ".txnindex")])
    files.put(file_name(2, ".index"))
    await files.open()
    assert files.ending_in("index") == indexes


@pytest.mark.parametrize("is_unreadable", [False, True])
async def test_without_a_state_a_bad_index_of_aborted_transactions_is_derived_again(is_unreadable):
    files = LogFiles({0: aborted_transaction(0), 2: batch(2)})
    saved = await files.stop_cleanly(has_state=False)
    files.put(file_name(0, ".txnindex"), b"?")
    read_file = files.disk.read_file

    def refusing(path):
        if is_unreadable and path.endswith(".txnindex"):
            raise FileError("permission denied")
        return read_file(path)

    files.disk.read_file = refusing
    assert list((await files.open(saved, clean=True)).aborted) == [Aborted(7, 0, 1, 2)]


async def test_derived_transactions_start_from_an_earlier_snapshot_unless_compaction_may_have_outdated_it():
    """The snapshot at 1 has a transaction that is open since offset 0."""
    for is_sparse, stable_offsets in [(False, [0, 0]), (True, [3, 7])]:
        segments = {0: batch(0), 1: aborted_transaction(1), 3: aborted_transaction(3), 5: aborted_transaction(5)}
        files = LogFiles({**segments, 7: batch(7)})
        saved = await files.stop_cleanly()
        put_snapshot(files, 1, is_open=True)
        for base_offset in (1, 5):
            files.remove(file_name(base_offset, ".txnindex"))
        log = await files.open(saved, clean=True, is_sparse=is_sparse)
        first, last = stable_offsets
        assert list(log.aborted) == [Aborted(7, 1, 2, first), Aborted(7, 3, 4, 5), Aborted(7, 5, 6, last)]


async def test_a_transaction_that_began_in_a_trusted_segment_is_aborted_in_a_derived_one():
    transaction = aborted_transaction(1)
    files = LogFiles({0: batch(0), 1: transaction[:BATCH_BYTES], 2: transaction[BATCH_BYTES:], 3: batch(3)})
    saved = await files.stop_cleanly()
    for base_offset in (0, 2):
        files.remove(file_name(base_offset, ".index"))
    assert list((await files.open(saved)).aborted) == [Aborted(7, 1, 2, 3)]


async def test_an_interrupted_swap_is_completed_and_its_segment_is_no_old_copy():
    files = three_segments(cleanup_policy="compact")
    saved = await files.stop_cleanly()
    for content, segments in [(batch(2), [0, 3, 6]), (batch(2) + batch(5), [0, 6])]:
        files.put(f"{FIRST}.swap", content)
        log = await files.open(saved)
        assert (outcome(log), files.read(FIRST), files.offsets()) == ((9, None), content, segments)


async def test_without_a_state_a_damaged_swap_makes_a_start_look_for_missing_segments():
    for has_state, suffix, damage in [(False, ".swap", 3), (False, ".cleaned", None), (True, ".swap", None)]:
        files = three_segments()
        saved = await files.stop_cleanly(has_state=has_state)
        files.put(FIRST + suffix, flipped(batch(5)))
        files.put(file_name(3), b"?" * 3 * BATCH_BYTES)
        assert (damaged_at(await files.open(saved)), files.ending_in(suffix)) == (damage, {})


# The active segment


@pytest.mark.parametrize("has_state", [False, True])
async def test_after_a_clean_stop_the_scan_begins_at_the_last_indexed_batch(has_state):
    whole = batches(3, 7)
    for row in [
        # content, last entry of the index: outcome
        (whole, None, (7, None)),
        (flipped(batches(3, 5)) + batches(5, 7), None, (7, None)),
        (flipped(whole), None, (6, 6)),
        (whole, (3, 2 * BATCH_BYTES + 9), (7, None)),
        (whole, (3, len(whole) - 1), (7, None)),
        (flipped(batches(3, 5)) + batches(5, 7), (4, 3 * BATCH_BYTES), (4, 4)),
    ]:
        content, entry, expected = row
        files = LogFiles({0: batches(0, 3), 3: whole}, index_interval_bytes=1)
        saved = await files.stop_cleanly(has_state=has_state)
        indexes = files.ending_in("index")
        files.put(file_name(3), content)
        if entry is not None:
            name = file_name(3, ".index")
            files.put(name, indexes[name][:-8] + b"".join(each.to_bytes(4) for each in entry))
        log = await files.open(saved, clean=True)
        assert outcome(log) == expected, row
        if log.corruption is None:
            log.close()
            assert files.ending_in("index") == indexes, row


async def test_after_a_crash_or_without_epochs_the_index_of_the_active_segment_is_not_believed():
    for clean, missing in [(False, "nothing"), (True, EPOCHS_FILE), (True, file_name(0, ".timeindex"))]:
        files = LogFiles({0: batches(0, 3)}, index_interval_bytes=1)
        saved = await files.stop_cleanly(has_state=False)
        files.put(FIRST, flipped(batch(0)) + batches(1, 3))
        files.remove(missing)
        assert damaged_at(await files.open(saved, clean=clean)) == 0, missing


# Producers


async def test_a_snapshot_within_the_scanned_range_is_not_used_and_stays_only_if_the_state_vouches_for_it():
    """The log has segments at 0 and 3, ends at 6, and has a snapshot at each offset from 3 to 7."""
    for row in [
        # has a state, clean, recovery point: remaining snapshots, producers
        (False, False, 5, [3], {103, 3, 4, 5}),
        (True, False, 3, [3], {103, 3, 4, 5}),
        (True, False, 4, [3, 4], {103, 3, 4, 5}),
        (True, False, 6, [3, 4, 5], {103, 3, 4, 5}),
        (True, False, 0, [], {0, 1, 2, 3, 4, 5}),
        (True, True, 0, [], {0, 1, 2, 3, 4, 5}),
        (True, True, 6, [3, 4, 5, 6], {106}),
        (False, True, 0, [3, 4, 5, 6], {106}),
    ]:
        has_state, clean, point, *expected = row
        files = LogFiles({0: produced(0, 3), 3: produced(3, 6)})
        saved = await files.stop_cleanly(has_state=has_state)
        for offset in range(3, 8):
            put_snapshot(files, offset)
        log = await files.open(saved, clean=clean, recovery_point=point)
        files.disk.crash()
        assert [files.offsets(".snapshot"), set(log.producers.packed)] == expected, row


@pytest.mark.parametrize("segments", [{}, {0: produced(0, 3)}], ids=["no segment", "deleted records"])
async def test_a_log_that_begins_empty_inherits_no_producer_and_no_epoch(segments):
    files = LogFiles(segments)
    for offset in (0, 9):
        put_snapshot(files, offset)
    log = await files.open(start=5, durable_end=5, recovery_point=5, epochs=((0, 0),))
    assert (files.names(), log.flushed_offset, log.producers.end) == ([file_name(5)], 5, 5)
    assert (set(log.producers.packed), log.epochs.entries()) == (set(), ())


# Epochs


async def test_an_epoch_file_that_differs_from_the_batches_holds_the_recovery_point_until_it_is_rewritten():
    for row in [
        # epoch file: is outdated
        ([(1, 1), (2, 2)], False),
        ([(1, 0), (2, 2), (3, 3)], False),
        ([(1, 0)], True),
        (None, True),
    ]:
        epochs, is_outdated = row
        files = LogFiles({0: batches(0, 2, epoch=1) + batch(2, epoch=2)}, epochs=epochs)
        log = await files.open(clean=True, start=1)
        assert (log.epochs.entries(), log.recovery_point) == (((1, 1), (2, 2)), 1 if is_outdated else 3), row
        await files.flush(log)
        assert EpochHistory.decode(files.read(EPOCHS_FILE)).epoch_at(2) == 2, row


async def test_the_epoch_file_of_a_damaged_log_is_left_as_it_is():
    files = LogFiles({0: flipped(batch(0, epoch=1) + batch(1, epoch=2)), 2: b""}, epochs=[(0, 0), (2, 1)])
    before = files.read(EPOCHS_FILE)
    await files.flush(await files.open())
    assert files.read(EPOCHS_FILE) == before


async def test_an_epoch_file_that_begins_after_the_first_record_is_derived_again():
    """The file names epoch 1 for batches of epoch 0, which shows whether it is believed."""
    for row in [
        # first segment, start of the file, log start: is believed
        (batches(1, 3), 1, 0, True),
        (batches(1, 3), 2, 0, False),
        (batches(1, 3), 2, 2, True),
        (batch(2), 2, 0, True),
        (b"", 2, 0, False),
    ]:
        content, first_epoch_at, start, is_believed = row
        files = LogFiles({1: batches(1, 3), 3: batch(3, epoch=1)}, cleanup_policy="compact")
        saved = await files.stop_cleanly(has_state=False)
        files.put(file_name(1), content)
        files.put(EPOCHS_FILE, EpochHistory([(1, first_epoch_at)]).encode())
        log = await files.open(saved, start=start)
        assert (log.corruption is None and log.epochs.epoch_at(2) == 1) == is_believed, row
