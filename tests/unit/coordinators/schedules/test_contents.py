"""The bodies of due records cost reads in proportion to their bytes, and are never damaged (I15)."""

from __future__ import annotations

import asyncio
import random
from types import SimpleNamespace

import pytest

from raftkafka.coordinators.schedules import contents as module
from raftkafka.coordinators.schedules.contents import SOON_MS, Contents
from raftkafka.coordinators.schedules.scratch import FILE_NAME, Scratches
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.schedules import DUE_HEADER
from raftkafka.record.build import encode_records
from raftkafka.record.header import GZIP, LZ4, NO_COMPRESSION, ZSTD
from tests.support.simulated.disk import SimFile
from tests.unit.broker.no_threads import AtOnce
from tests.unit.broker.replication.lone_replica import LoneReplica

FIRST_MS = 1_800_000_000_000


class Backlog:
    """A schedule's log. `read_bytes` counts what is read from any file."""

    def __init__(self, replica) -> None:
        self.replica, self.entries, self.values, self.read_bytes = replica, [], {}, 0
        scratches = Scratches(replica.disk, SimpleNamespace(now_ms=lambda: 0))
        self.contents, self.scratch = Contents(replica, scratches), scratches.beside(replica.log.directory)

    def write(self, batches, records, *, codecs=(NO_COMPRESSION,), size=300, spread_ms=60_000) -> None:
        for _ in range(batches):
            rows = []
            for offset in range(len(self.values), len(self.values) + records):
                due_ms, self.values[offset] = FIRST_MS + random.randrange(spread_ms), random.randbytes(size)
                self.entries.append((due_ms, offset))
                rows.append((None, self.values[offset], 1_000, ((DUE_HEADER, b"%d" % due_ms),)))
            self.replica.append(memoryview(encode_records(rows, compression=random.choice(codecs))), -1, False, 1_000)
        self.entries.sort()

    async def deliver(self, count) -> list:
        """One round, which asks for `count` records."""
        asked = self.entries[:count]
        bodies = await self.contents.of(asked, now_ms=asked[-1][0], bytes_max=8_000)
        taken = asked[: len(bodies)]
        assert await self.contents.of(taken, now_ms=asked[-1][0]) == bodies
        assert all(self.values[offset] in body.content for (_, offset), body in zip(taken, bodies, strict=True))
        self.contents.places.note_delivered(taken)
        self.contents.end_round()
        del self.entries[: len(taken)]
        return bodies

    async def deliver_all(self, count=100) -> None:
        while self.entries:
            await self.deliver(count)


@pytest.fixture
async def backlog(monkeypatch):
    asyncio.get_running_loop().set_default_executor(AtOnce())
    monkeypatch.setattr(module, "RUN_BYTES", 8_000)
    replica = await LoneReplica.open(segment_bytes=40_000, index_interval_bytes=1_000)
    replica.become()
    made, read = Backlog(replica), SimFile.read

    def counted(file, position, count):
        content = read(file, position, count)
        made.read_bytes += len(content)
        return content

    async def read_cold(file, position, count):
        content = counted(file, position, count)
        await asyncio.sleep(0)
        return content

    monkeypatch.setattr(SimFile, "read", counted)
    monkeypatch.setattr(replica.disk, "read_cold", read_cold)
    return made


@pytest.mark.long
@pytest.mark.parametrize("count", [1, 100])
@pytest.mark.parametrize("codecs", [(NO_COMPRESSION,), (ZSTD,), (NO_COMPRESSION, GZIP, LZ4)])
@pytest.mark.parametrize(("batches", "records"), [(8, 100), (800, 1)])
async def test_random_times_cost_a_few_reads_of_the_log(backlog, batches, records, codecs, count):
    backlog.write(batches, records, codecs=codecs)
    await backlog.deliver_all(count)
    assert backlog.read_bytes < 7 * backlog.replica.log.size_bytes  # with runs this short, searches make half of it
    assert (len(backlog.contents.places), backlog.scratch.used_bytes) == (0, 0)
    assert FILE_NAME not in backlog.replica.disk.list_dir(backlog.replica.log.directory)


@pytest.mark.parametrize("codec", [NO_COMPRESSION, LZ4])
async def test_cold_reads_run_side_by_side(backlog, monkeypatch, codec):
    backlog.write(200, 1, codecs=(codec,))
    disk, running, most = backlog.replica.disk, set(), []
    read_cold = disk.read_cold

    async def watched(*given):
        running.add(asyncio.current_task())
        most.append(len(running))
        content = await read_cold(*given)
        running.remove(asyncio.current_task())
        return content

    monkeypatch.setattr(disk, "read_cold", watched)
    monkeypatch.setattr(SimFile, "read_cached", lambda *_: None)
    await backlog.deliver(20)
    assert max(most[: module.RUNS_AT_ONCE]) > 5
    most.clear()
    assert {each.codec for each in await backlog.deliver(20)} == {codec}
    assert max(most) > 5


async def test_cached_records_that_were_sent_one_by_one_need_no_thread(backlog, monkeypatch):
    backlog.write(100, 1)
    monkeypatch.setattr(backlog.replica.disk, "read_cold", None)
    await backlog.deliver_all()


async def test_only_the_records_that_come_soon_are_remembered(backlog):
    backlog.write(1, 50, codecs=(LZ4,), spread_ms=1_000 * SOON_MS)
    await backlog.deliver(1)
    assert backlog.scratch.used_bytes < 5 * 400
    await backlog.deliver_all(3)
    assert backlog.scratch.used_bytes == 0


async def test_a_record_that_is_due_before_the_remembered_ones_is_found(backlog):
    backlog.write(2, 20, codecs=(LZ4,))
    committed_late = backlog.entries.pop(0)
    await backlog.deliver(5)
    backlog.entries.insert(0, committed_late)
    await backlog.deliver_all()
    assert backlog.scratch.used_bytes == 0


async def test_a_run_whose_last_record_is_cancelled_is_forgotten(backlog):
    backlog.write(1, 5, codecs=(LZ4,), spread_ms=1_000)
    await backlog.deliver(4)
    backlog.contents.places.sweep(backlog.entries[0], 0)
    assert backlog.scratch.used_bytes
    backlog.contents.places.sweep((FIRST_MS + SOON_MS, 9), 0)
    assert (len(backlog.contents.places), backlog.scratch.used_bytes) == (0, 0)


async def test_damage_after_the_first_read_takes_the_replica_offline(backlog):
    backlog.write(1, 5, spread_ms=1_000)
    await backlog.deliver(1)
    content = backlog.replica.log._segments.first.opened().inode.content
    content[content.index(backlog.values[backlog.entries[0][1]])] ^= 1
    with pytest.raises(ApiError) as refusal:
        await backlog.deliver(1)
    assert refusal.value.code is ErrorCode.KAFKA_STORAGE_ERROR
    assert backlog.replica.offline is not None


async def test_a_damaged_copy_is_replaced_by_the_record_in_the_log(backlog):
    backlog.write(1, 5, codecs=(LZ4,), spread_ms=1_000)
    await backlog.deliver(1)
    content = backlog.scratch._file.inode.content
    content[content.index(backlog.values[backlog.entries[0][1]])] ^= 1
    await backlog.deliver_all()
    assert backlog.replica.offline is None


async def test_a_disk_without_room_keeps_no_copies_and_still_delivers(backlog, monkeypatch, caplog):
    backlog.write(2, 30, codecs=(LZ4,), spread_ms=1_000)
    await backlog.deliver(1)
    assert backlog.scratch.used_bytes
    monkeypatch.setattr(backlog.replica.disk, "free_bytes", lambda _: 1_000)
    backlog.contents.end_round()
    assert backlog.scratch.used_bytes == 0
    backlog.write(1, 30, codecs=(LZ4,), spread_ms=1_000)
    await backlog.deliver_all()
    assert "too little free space" in caplog.text


async def test_released_room_is_used_again_and_no_extent_overlaps_another(backlog):
    scratch, folder, kept = backlog.scratch, backlog.replica.log.directory, {}
    for _ in range(300):
        content = bytearray(random.randbytes(random.randrange(1, 100)))
        kept[scratch.put(content, folder)] = content
        if len(kept) > 10:
            extent = random.choice(list(kept))
            assert scratch.read_cached(extent, 0, extent.size) == kept.pop(extent)
            scratch.release(extent)
    assert extent.file.size < 3_000
    for each in kept:
        scratch.release(each)
    assert extent.file.closed
