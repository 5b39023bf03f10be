"""Pieces arrive in order and checked, with few requests and a bounded memory."""

from __future__ import annotations

import asyncio
import random
from contextlib import aclosing

import pytest
from crc32c import crc32c

from raftkafka.model.api.backup_steps import Piece
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.services.backup import downloads
from raftkafka.services.backup.downloads import GAP_BYTES, downloaded


class Bucket:
    """Stands for a `BackupReader` and its store. Requests wait while `is_open` is not set."""

    def __init__(self, **sizes):
        self.store, self.requests, self.running, self.is_open = self, [], 0, asyncio.Event()
        self.objects = {name: bytearray(random.randbytes(size)) for name, size in sizes.items()}
        self.is_open.set()

    def describe(self, name):
        return f"s3://bucket/{name}"

    def piece(self, name, position, size):
        crc = crc32c(self.objects[name][position : position + size])
        return Piece(name=name, position=position, size=size, crc=crc, start=0, end=1)

    async def get(self, name, span):
        self.requests.append((name, span))
        self.running += 1
        try:
            await self.is_open.wait()
        finally:
            self.running -= 1
        if name not in self.objects:
            raise StoreError("no answer")
        return bytes(self.objects[name][span.start : span.stop])

    async def read(self, pieces):
        async with aclosing(downloaded(self, enumerate(pieces))) as arriving:
            found = [each async for each in arriving]
        assert [each[:2] for each in found] == list(enumerate(pieces))
        return [each[2] for each in found]


async def test_neighbours_share_a_request_although_other_objects_come_between():
    bucket = Bucket(a=30_000, b=30_000)
    pieces = [bucket.piece(name, at, 100) for at in range(0, 30_000, 300) for name in "ab"]
    assert await bucket.read(pieces) == [bucket.objects[it.name][it.position :][:100] for it in pieces]
    assert bucket.requests == [("a", range(29_800)), ("b", range(29_800))]


@pytest.mark.parametrize("position", [0, 100, 105, 111 + GAP_BYTES])
async def test_a_piece_that_is_earlier_or_distant_gets_its_own_request(position):
    bucket = Bucket(a=2 * GAP_BYTES)
    pieces = [bucket.piece("a", 100, 10), bucket.piece("a", position, 10)]
    assert await bucket.read(pieces) == [bucket.objects["a"][at : at + 10] for at in (100, position)]
    assert bucket.requests == [("a", range(100, 110)), ("a", range(position, position + 10))]


async def test_damage_fails_only_the_pieces_that_it_touches():
    bucket = Bucket(a=400, gone=20)
    pieces = [bucket.piece(name, at, 10) for name, step in (("a", 100), ("gone", 10)) for at in (0, step)]
    pieces += [bucket.piece("a", at, 10) for at in (200, 300)]
    bucket.objects["a"][105] ^= 1
    bucket.objects["a"][150] ^= 1
    del bucket.objects["a"][305:], bucket.objects["gone"]
    found = await bucket.read(pieces)
    assert list(map(type, found)) == [memoryview, BadObjectError, StoreError, StoreError, memoryview, BadObjectError]
    assert str(found[1]) == "the object s3://bucket/a is damaged: a checksum is wrong"


async def test_gaps_count_towards_the_memory_and_closing_ends_the_requests(monkeypatch):
    monkeypatch.setattr(downloads, "AHEAD_BYTES", downloads.REQUEST_BYTES + 4 * GAP_BYTES)
    bucket = Bucket(a=10 * GAP_BYTES)
    pieces = [bucket.piece("a", at, 1) for at in range(0, 10 * GAP_BYTES, GAP_BYTES)]
    bucket.is_open.clear()
    reading = asyncio.ensure_future(bucket.read(pieces))
    while not bucket.running:
        await asyncio.sleep(0)
    reading.cancel()
    await asyncio.wait([reading])
    assert (bucket.running, bucket.requests) == (0, [("a", range(3 * GAP_BYTES + 1))])

    bucket.is_open.set()
    assert await bucket.read(pieces) == [bucket.objects["a"][it.position :][:1] for it in pieces]
