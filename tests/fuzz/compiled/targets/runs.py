"""The verification of stored batches that precedes every fetch.

An input has a byte of flags, a position of two bytes, 64 bytes of rules, and the batches.
"""

from __future__ import annotations

import os
import struct
import tempfile
from contextlib import suppress
from functools import cache

from raftkafka.compiled.io import _runs
from raftkafka.storage.read.runs import sound_run_in_python
from tests.fuzz.compiled.inputs import NOW_MS, exact, repaired
from tests.support.protocol.odd_batches import batch, record

MODULES = ("raftkafka.compiled.io._runs",)


def seeds():
    def stored(offset, epoch, size):
        made = batch(record(0, value=bytes(size)) + record(1), 2, first_ms=NOW_MS, base_offset=offset)
        return made[:12] + epoch.to_bytes(4) + made[16:]

    plain = stored(10, 3, 0) + stored(12, 3, 300) + stored(14, 3, 5)
    compacted = stored(10, 3, 0) + stored(20, 4, 1) + stored(31, 7, 40)
    for flags, rules, batches in (
        (0, (10, 16, 0, 3), plain),
        (0, (10, 14, 0, 3), plain[:-9]),
        (0, (10, 12, 0, 3), stored(10, 3, 1_000)),
        (8, (10, 99, 40, 3, 15, 4, 30, 7), compacted),
    ):
        yield bytes([flags, 0, 70]) + struct.pack(f"={len(rules)}q", *rules).ljust(64, b"\0") + batches


@cache
def _descriptor():
    with tempfile.TemporaryFile() as file:
        return os.dup(file.fileno())


def check(content):
    if len(content) < 67:
        return
    rules, batches = content[3:][: 32 + 16 * ((content[0] >> 2) % 3)], repaired(content[67:], content[0])
    if min(struct.unpack_from("=3q", rules)) < 0:
        with suppress(ValueError):
            raise AssertionError(_runs.sound_run(batches, rules))
        return
    run = sound_run_in_python(batches, rules)
    with exact(batches) as view:
        assert _runs.sound_run(view, rules) == run
    os.pwrite(_descriptor(), batches, 3)
    read, expected = (_descriptor(), 3, len(batches), rules), (run, batches[: run[0]])
    verified = None if run[-1] else (run, b"")  # a read that keeps no records gives up at an empty batch
    assert _runs.read_cached(read, False) in (verified, None)
    assert _runs.read_cached(read, True) in (expected, None)
    job = _runs.prepare((read, (-1, 0, 100, rules)), True)
    assert _runs.results(job, True) == _runs.results(job, False) == [expected, None]
    assert _runs.results(_runs.prepare((read, read), False), True) == [verified] * 2
