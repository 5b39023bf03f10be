"""A tail returns exactly the log's bytes from an offset on, or nothing, and gives back all its memory."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from raftkafka.storage.append.tail import APPEND_OVERHEAD_BYTES, LogTail, TailMemory

MEMORY_BYTES = 4 * APPEND_OVERHEAD_BYTES + 20


@given(st.lists(st.binary(min_size=1, max_size=9) | st.integers(0, 40), max_size=30), st.integers(0, 40))
def test_it_returns_whole_consecutive_appends_within_the_limits(steps, max_bytes):
    """Every byte stands for one record. A number moves the high watermark."""
    memory = TailMemory(MEMORY_BYTES)
    tail, log, starts = LogTail(memory), b"", set()
    for step in steps:
        if isinstance(step, int):
            tail.drop_below(step)
            assert not any(tail.since(offset, 1000)[1] for offset in range(step))
        else:
            fits = memory.free_bytes >= len(step) + APPEND_OVERHEAD_BYTES
            tail.add(memoryview(bytearray(step)), len(log), len(log) + len(step))
            assert tail.since(len(log), 1000) == (([step], len(step)) if fits else ([], 0))
            starts.add(len(log))
            log += step
        assert memory.free_bytes >= 0
        for offset in range(len(log) + 1):
            assert b"".join(tail.since(offset, 1000)[0]) in (b"", log[offset:])
            appends, size = tail.since(offset, max_bytes)
            assert b"".join(appends) == log[offset : offset + size]
            assert size <= max_bytes
            assert not size or {offset, offset + size} <= {*starts, len(log)}
    tail.clear()
    assert (memory.free_bytes, memory.appends) == (MEMORY_BYTES, 0)


def test_it_never_spans_an_append_that_it_has_not_seen():
    tail = LogTail(TailMemory())
    tail.add(b"a", 0, 1)
    tail.add(b"c", 2, 3)
    assert (tail.since(0, 10), tail.since(2, 10)) == (([], 0), ([b"c"], 1))
