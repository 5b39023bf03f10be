"""The verification of stored batches that precedes every fetch. An input has flags, rules, and the batches."""

import os
import struct
import tempfile
from functools import cache

from raftkafka.adapters.disk.run_loop import StretchRead, read_all
from raftkafka.storage.read.runs import verified
from tests.fuzz.compiled.inputs import NOW_MS, attempt, exact, repaired, split
from tests.support.protocol.odd_batches import batch, record

MODULES = ("storage.read.runs", "adapters.disk.run_loop")
_HEAD = ">BB8q"
"""The flags, the bytes that the file lacks, and the numbers of the rules."""


def seeds():
    def stored(offset, epoch, size):
        made = batch(record(0, value=bytes(size)) + record(1), 2, first_ms=NOW_MS, base_offset=offset)
        return made[:12] + epoch.to_bytes(4) + made[16:]

    plain = stored(10, 3, 0) + stored(12, 3, 300) + stored(14, 3, 5)
    compacted = stored(10, 3, 0) + stored(20, 4, 1) + stored(31, 7, 40)
    yield struct.pack(_HEAD, 0, 0, 10, 16, 0, 3, 0, 0, 0, 0) + plain
    yield struct.pack(_HEAD, 0, 9, 10, 14, 0, 3, 0, 0, 0, 0) + plain
    yield struct.pack(_HEAD, 8, 0, 10, 99, 40, 3, 15, 4, 30, 7) + compacted


@cache
def _descriptor():
    with tempfile.TemporaryFile() as file:
        return os.dup(file.fileno())


def run(content):
    flags, lacking, *numbers, batches = split(_HEAD, content)
    rules, batches = struct.pack("=8q", *numbers)[: 32 + 16 * ((flags >> 2) % 3)], repaired(batches, flags)
    yield attempt(verified, exact(batches), rules)
    os.pwrite(_descriptor(), batches, 3)
    os.ftruncate(_descriptor(), max(0, 3 + len(batches) - lacking))
    yield attempt(_read, len(batches), rules)


def _read(size, rules):
    reads = [StretchRead(_descriptor(), 3, size, rules, scratch) for scratch in (None, bytearray(size))]
    read_all(reads, True)
    return [read.take() for read in reads]
