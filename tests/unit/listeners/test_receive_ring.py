from __future__ import annotations

import sys

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.listeners.clients.receive_ring import REUSED_MAX_BYTES, ReceiveRing, SpareBuffers
from tests.example_counts import examples


def receive(ring, frame):
    ring.reserve(len(frame))
    ring.writable()[: len(frame)] = frame
    ring.written(len(frame))
    return ring.unread()


@settings(max_examples=examples(200))
@given(sizes=st.lists(st.integers(1, 200), max_size=30), read_bytes=st.integers(1, 300), is_pinned=st.booleans())
def test_frames_of_any_size_come_out_as_they_went_in(sizes, read_bytes, is_pinned):
    frames = [bytes((number + at) % 256 for at in range(size)) for number, size in enumerate(sizes)]
    ring, stream = ReceiveRing(64, SpareBuffers()), b"".join(frames)
    for frame in frames:
        while ring.unread_bytes < len(frame):
            if ring.unread_bytes:
                ring.reserve(len(frame))
            free = ring.writable(read_bytes, is_pinned)
            count = min(len(free), len(stream))
            assert count
            free[:count], stream = stream[:count], stream[count:]
            del free
            ring.written(count)
        assert ring.unread()[: len(frame)] == frame
        ring.consume(len(frame))


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux resizes mappings")
def test_the_buffer_of_a_large_frame_serves_the_next_one():
    spare = SpareBuffers()
    first, second = ReceiveRing(64, spare), ReceiveRing(64, spare)
    buffer = receive(first, b"a" * 100).obj
    first.consume(100)
    assert receive(second, b"b" * 10_000).obj is buffer


def test_a_view_that_outlives_its_frame_never_shows_the_frame_of_another_connection():
    spare = SpareBuffers()
    first, second = ReceiveRing(64, spare), ReceiveRing(64, spare)
    kept = receive(first, b"a" * 100)[:10]
    first.consume(100)
    receive(second, b"b" * 100)
    assert kept == b"a" * 10


def test_spare_buffers_are_bounded():
    spare = SpareBuffers(150)
    buffers = [spare.take(100), spare.take(100)]
    for buffer in buffers:
        spare.give(buffer)
    assert spare.take(100) is not buffers[1]


def test_the_buffer_of_a_very_large_frame_is_not_kept():
    spare = SpareBuffers()
    spare.give(buffer := spare.take(REUSED_MAX_BYTES + 1))
    assert spare.take(100) is not buffer


def test_a_mapping_without_resize_is_replaced():
    """Since Python 3.15, mappings have no such method on macOS."""
    spare = SpareBuffers()
    spare.give(bytes(100))
    assert len(spare.take(200)) == 200
