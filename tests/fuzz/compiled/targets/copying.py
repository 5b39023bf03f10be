"""The stamping of batches that a link has fetched. An input has `_HEAD`, and the batches."""

import struct

from raftkafka.record.epoch_stamps import stamp_epochs
from tests.fuzz.compiled.inputs import NOW_MS, exact, split
from tests.support.protocol.odd_batches import batch, record

MODULES = ("record.epoch_stamps",)
_HEAD = ">iIHB"
"""The leader epoch, and the limits of offsets, bytes and batches."""


def seeds():
    batches = b"".join([batch(record(0), first_ms=NOW_MS, base_offset=each) for each in (10, 11, 14, 12, 9)])
    for limits in ((2, 1_000, 9), (100, 100, 9), (100, 1_000, 2), (1 << 30, 1_000, 9)):
        yield struct.pack(_HEAD, 0x01020304, *limits) + batches


def run(content):
    *arguments, batches = split(_HEAD, content)
    stamped = exact(batches)
    yield stamp_epochs(stamped, *arguments), stamped
