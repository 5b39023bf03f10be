"""After any operation on a log, its open and aborted transactions match its batches (T12)."""

from __future__ import annotations

from random import Random

import pytest

from raftkafka.record.build import encode_records, encode_values
from raftkafka.record.header import CONTROL, TRANSACTIONAL, iter_headers, set_attributes
from raftkafka.record.markers import Marker, encode_marker, read_marker
from raftkafka.storage.batches import shape_at
from raftkafka.storage.producers.state import ProducerState, note_batch
from raftkafka.storage.replica.aborted import AbortedTransactions
from raftkafka.storage.replica.producers import ProducerTable


@pytest.mark.parametrize("commits", [True, False])
def test_a_marker_comes_back(commits: bool) -> None:
    marker = Marker(commits, 17)
    batch = encode_marker(marker, producer_id=5, producer_epoch=2, timestamp_ms=9)
    [(_, header)] = iter_headers(batch)
    assert (header.is_control, header.is_transactional, header.base_sequence) == (True, True, -1)
    assert read_marker(batch) == marker


@pytest.mark.parametrize(("commits", "is_stand_in"), [(True, False), (False, True)])
def test_a_marker_has_the_bytes_that_the_general_encoder_gives(commits: bool, is_stand_in: bool) -> None:
    producer = {"producer_id": 1 << 40, "producer_epoch": 300}
    record = bytes([0, 0, 0, commits]), bytes([0, 0, 0, 0, 1, 2]), 1 << 41, ()
    expected = encode_records([record], **producer, base_sequence=-2 if is_stand_in else -1)
    set_attributes(expected, 0, TRANSACTIONAL | CONTROL)
    assert encode_marker(Marker(commits, 258), **producer, timestamp_ms=1 << 41, is_stand_in=is_stand_in) == expected


@pytest.mark.parametrize("producer_id", [0, 1])
@pytest.mark.parametrize("commits", [True, False])
def test_a_leader_notes_its_own_marker_as_a_reader_of_the_batch_does(producer_id: int, commits: bool) -> None:
    own, read = [ProducerState(None, "", ProducerTable(0), ()) for _ in range(2)]
    for each in (own, read):
        each.table.note(0, 2, 0, 0, 0, 8, transactional=True)
    batch = encode_marker(Marker(commits, 17), producer_id=producer_id, producer_epoch=2, timestamp_ms=9)
    batch[:8] = (1).to_bytes(8, "big")
    read.note_control(batch)
    own.note_marker(Marker(commits, 17), (producer_id, 2), 1, 9)
    assert (own.table.packed, own.table.undecided, own.table.end) == (read.table.packed, read.table.undecided, 2)
    assert own.aborted.between(0, 2) == read.aborted.between(0, 2)


class Writer:
    """Transactions of a few producers, one step at a time."""

    def __init__(self, log, random: Random) -> None:
        self.log = log
        self.random = random

    def step(self) -> None:
        random, log = self.random, self.log
        producer_id = random.randrange(4)
        entry = log.producers.entries.get(producer_id)
        if random.random() < 0.3:
            log.appender.append_marker(
                Marker(random.random() < 0.5, 1),
                producer_id=producer_id,
                producer_epoch=0,
                leader_epoch=0,
                now_ms=1_000,
            )
            return
        sequence = 0 if entry is None else entry.last_sequence + 1
        batch = encode_values(
            [b"v" * 20] * 3, timestamp_ms=1_000, producer_id=producer_id, producer_epoch=0, base_sequence=sequence
        )
        set_attributes(batch, 0, TRANSACTIONAL)
        log.producers.allow(producer_id, 0)
        log.appender.append_produced(memoryview(batch), leader_epoch=0, now_ms=1_000)


async def sync(disk, log) -> None:
    files, end = log.files_to_sync()
    await disk.sync(files)
    log.mark_flushed(end, files)


async def scanned(logs, log) -> tuple[int, list]:
    """The last stable offset and the aborted transactions, computed from the log's batches."""
    table, aborted = ProducerTable(log.log_start_offset), AbortedTransactions()
    for chunk in await logs.read_all(log):
        for position, _ in iter_headers(chunk):
            batch = shape_at(chunk, position)
            if (found := note_batch(table, batch, chunk)) is not None:
                aborted.add(found)
    return table.stable_below(log.log_end_offset), list(aborted)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(60))
async def test_it_is_what_the_batches_say(logs, disk, seed: int) -> None:
    random = Random(seed)
    options = {"segment_bytes": 600, "index_interval_bytes": 200}
    log = await logs.open(disk, **options)
    for _ in range(12):
        writer = Writer(log, random)
        for _ in range(random.randrange(1, 25)):
            writer.step()
        turn = random.randrange(4)
        if turn == 0:
            log.truncation.truncate_to(random.randrange(log.log_end_offset // 2, log.log_end_offset + 1))
        elif turn == 1:
            await sync(disk, log)
            log.close()
            disk.sync_all()
            log = await logs.open(disk, clean=True, recovery_point=log.log_end_offset, **options)
        elif turn == 2:
            if random.random() < 0.5:
                await sync(disk, log)
            recovery_point = log.recovery_point
            disk.crash(random)
            log = await logs.open(disk, recovery_point=recovery_point, **options)
        stable, aborted = await scanned(logs, log)
        assert log.producers.stable_below(log.log_end_offset) == stable
        assert list(log.aborted) == aborted
