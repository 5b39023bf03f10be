from __future__ import annotations

import ctypes
import mmap
import re
import sys
from pathlib import Path

import pytest
import uvloop
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.listeners.receive_buffers import (
    BUFFER_BYTES,
    REUSED_MAX_BYTES,
    SPARE_MAX_BYTES,
    BufferPool,
    ReceiveBuffer,
)
from tests.support.example_counts import examples

on_linux = pytest.mark.skipif(sys.platform != "linux", reason="other systems treat mappings differently")


def read(buffer, stream, *options):
    """Receive once, and return the rest of the stream."""
    free = buffer.writable(*options)
    count = min(len(free), len(stream))
    assert count
    free[:count] = stream[:count]
    buffer.written(count)
    return stream[count:]


def holding(pool, frame):
    buffer, rest = ReceiveBuffer(pool), frame
    while rest := read(buffer, rest):
        buffer.expect(len(frame))
    return buffer


@settings(max_examples=examples(200), deadline=None)
@given(sizes=st.lists(st.integers(1, 200), max_size=30), read_bytes=st.integers(1, 300), is_pinned=st.booleans())
def test_frames_of_any_size_come_out_as_they_went_in(sizes, read_bytes, is_pinned):
    frames = [bytes((number + at) % 256 for at in range(size)) for number, size in enumerate(sizes)]

    async def check():
        pool = BufferPool(64)
        buffer, stream = ReceiveBuffer(pool), b"".join(frames)
        for frame in frames:
            while buffer.unread_bytes < len(frame):
                if buffer.unread_bytes:
                    buffer.expect(len(frame))
                stream = read(buffer, stream, read_bytes)
                holding(pool, b"another client" * 6).clear()
            view = buffer.unread()
            if stream and is_pinned:
                stream = read(buffer, stream, read_bytes, True)
            pool.shrink()
            assert view[: len(frame)] == frame
            buffer.consume(len(frame))
        assert not pool._borrowers

    uvloop.run(check())


@on_linux
async def test_large_frames_take_turns_with_two_buffers():
    pool, used = BufferPool(64), set()
    for _ in range(9):
        buffer = holding(pool, bytes(60))
        used.add(buffer.unread().obj)
        buffer.consume(60)
    assert len(used) == 2


@pytest.mark.parametrize("size", [10, 60, 100])
async def test_a_view_that_outlives_its_frame_never_shows_the_frame_of_another_connection(size):
    pool = BufferPool(64)
    first = holding(pool, b"a" * size)
    kept = first.unread()[:10]
    first.consume(size)
    for _ in range(4):
        holding(pool, b"b" * size).clear()
    assert kept == b"a" * 10


async def test_spare_buffers_are_bounded_and_expire():
    pool = BufferPool(BUFFER_BYTES)
    for each in [holding(pool, bytes(100_000)) for _ in range(40)]:
        each.clear()
    assert sum(map(len, pool._spare)) == SPARE_MAX_BYTES
    pool.shrink()
    pool.shrink()
    assert not pool._spare


async def test_the_buffer_of_a_very_large_frame_is_not_kept():
    pool = BufferPool(BUFFER_BYTES)
    holding(pool, bytes(REUSED_MAX_BYTES + 1)).clear()
    assert max(map(len, pool._spare)) == BUFFER_BYTES


async def test_a_mapping_without_resize_is_replaced():
    """Since Python 3.15, mappings have no such method on macOS."""
    pool = BufferPool(64)
    pool.recycle(bytes(100))
    assert holding(pool, b"a" * 200).unread() == b"a" * 200


@on_linux
@pytest.mark.parametrize("rest", [3, 100_000])
async def test_a_client_that_stops_within_a_frame_keeps_only_that_part(rest):
    pool = BufferPool(BUFFER_BYTES)
    buffer = holding(pool, b"a" * 800_000 + b"b" * rest)
    buffer.consume(800_000)
    buffer.expect(200_000)
    pool.shrink()
    pool.shrink()
    assert buffer.unread() == b"b" * rest
    assert bytes(buffer.unread().obj).count(b"a") < mmap.PAGESIZE


@pytest.mark.skipif(not Path("/sys/kernel/mm/transparent_hugepage").exists(), reason="the system has no huge pages")
def test_buffers_opt_out_of_huge_pages():
    pool = BufferPool(BUFFER_BYTES)
    address = ctypes.addressof(ctypes.c_char.from_buffer(pool.shared))
    areas = re.findall(r"(?ms)^(\w+)-(\w+) .*?^VmFlags:(.*?)$", Path("/proc/self/smaps").read_text())
    assert "nh" in next(flags.split() for start, end, flags in areas if int(start, 16) <= address < int(end, 16))
