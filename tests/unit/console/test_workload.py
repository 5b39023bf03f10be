"""All viewers together take one slice of a turn, and what is kept for them expires."""

from __future__ import annotations

import asyncio
from collections import Counter
from itertools import count
from types import SimpleNamespace

import pytest

from raftkafka.client.types import TopicPartition
from raftkafka.console import workload
from raftkafka.console.workload import Pace, PacedDecoder, Workload
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.build import encode_values
from raftkafka.record.cursor import Cursor, Wanted
from raftkafka.record.header import GZIP, set_attributes
from raftkafka.record.iterate import Record
from tests.support.waiting import eventually

T0 = TopicPartition("t", 0)


async def test_many_decoders_share_one_slice(monkeypatch):
    """The clock counts yield points: a slice has ten."""
    ticks, readings, turn = count(), Counter(), 0

    def now():
        readings[turn] += 1
        return next(ticks) * workload.SLICE_S / 10

    monkeypatch.setattr(workload, "time", SimpleNamespace(monotonic=now))
    pace, viewers, records = Pace(), 20, [Record(0, 0, b"k", b"v", (("h", b"v"),) * 50)]
    decoding = asyncio.gather(*[PacedDecoder(None, None, pace).decode("t", records) for _ in range(viewers)])
    while not decoding.done():
        await asyncio.sleep(0)
        turn += 1
    assert readings.total() > 100 * viewers
    assert max(readings.values()) <= viewers + 12


async def test_kept_batches_are_freed_when_nothing_is_read(monkeypatch):
    shared, cursor = Workload(), Cursor(bytes(encode_values([b"v"], timestamp_ms=1, compression=GZIP)), 0)
    key = T0, cursor.batch[0]
    async with shared.portion(T0, cursor, Wanted(1)):
        kept = shared.portions._sections

    async def is_freed():
        return shared.portions._sections.get(key) is None

    assert kept.get(key) is not None
    monkeypatch.setattr(workload, "KEPT_S", 0)
    await shared.portions.run(lambda: None)
    await eventually(is_freed, "the batch is freed")


async def test_a_batch_that_cannot_be_read_names_its_partition():
    shared, batch = Workload(), encode_values([b"v"], timestamp_ms=1)
    set_attributes(batch, 0, GZIP)
    with pytest.raises(ApiError, match="t-0: gzip") as refused:
        async with shared.portion(T0, Cursor(bytes(batch), 0), Wanted(1)):
            pass
    assert refused.value.code is ErrorCode.CORRUPT_MESSAGE
    shared.stop()
