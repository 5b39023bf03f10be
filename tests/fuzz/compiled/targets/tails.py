"""The end of a damaged log. The twins must agree, and return only what the general read returns.

An input has a byte of flags, the offset, the end, two bytes for the limit, and edits of three bytes: a position in the
segment or its index, and a mask.
"""

from __future__ import annotations

import asyncio
import logging
import os
import tempfile
from functools import cache
from struct import Struct
from types import SimpleNamespace

from raftkafka.storage.read.tail import read_tail, read_tail_in_python
from tests.fuzz.compiled.inputs import KEEPS_CHECKSUMS, repaired
from tests.support.partitions.logs import Logs

MODULES = ("raftkafka.compiled.append._append",)
_HAS_DESCRIPTOR, _CUTS_FILE, _CUTS_INDEX = 4, 8, 16
_HEAD, _EDIT = Struct(">BbbH"), Struct(">HB")
_IN_INDEX = 0x8000
_ENTRY_BYTES = 8
_COUNTS = (1, 1, 3, 2, 1, 4, 1, 1, 2, 1)
"""The records of each batch. The first batch has an earlier epoch."""


def seeds():
    for offset in range(sum(_COUNTS)):
        head = _HEAD.pack(offset % 2 * _HAS_DESCRIPTOR | KEEPS_CHECKSUMS, offset, sum(_COUNTS) - offset % 3 // 2, 2_000)
        yield from (head, head + _EDIT.pack(offset * 53, 1), head + _EDIT.pack(_IN_INDEX + 3 + offset * 4, 1))


def check(content):
    if len(content) >= _HEAD.size:
        _loop().run_until_complete(_check(*_HEAD.unpack_from(content), content[_HEAD.size :]))


@cache
def _loop():
    logging.disable(logging.CRITICAL)
    return asyncio.new_event_loop()


async def _check(flags, offset, end, max_bytes, edits):
    logs = Logs()
    log = await logs.open(disk := logs.disk(), index_interval_bytes=150)
    for at, count in enumerate(_COUNTS):
        logs.append(log, *[b"value"] * count, epoch=min(at, 1))
    state = log.appender
    file = state.segment.file
    stored = disk.content(file.path)
    _damage(flags, stored, state.segment.offset_entries, edits)
    descriptor, path = tempfile.mkstemp()
    os.unlink(path)
    os.write(descriptor, stored)
    if flags & _HAS_DESCRIPTOR:
        state.segment.file = SimpleNamespace(descriptor=descriptor, read_cached=file.read_cached)
    records = read_tail(state, offset, end, max_bytes)
    state.segment.file = file
    os.close(descriptor)
    assert records == read_tail_in_python(state, offset, end, max_bytes)
    if records is not None:
        limits = {"max_bytes": max_bytes, "end": end}
        general = log.reads.read(offset, **limits) or await log.reads.read_cold(offset, **limits)
        assert records == general.records
    log.close(to_be_deleted=True)


def _damage(flags, stored, entries, edits):
    for place, mask in _EDIT.iter_unpack(edits[: len(edits) - len(edits) % _EDIT.size]):
        damaged = entries if place & _IN_INDEX else stored
        damaged[place % _IN_INDEX % len(damaged)] ^= mask
    stored[:] = repaired(bytes(stored), flags & KEEPS_CHECKSUMS)
    if flags & _CUTS_FILE:
        del stored[-1 - len(edits) :]
    if flags & _CUTS_INDEX:
        del entries[-_ENTRY_BYTES * (1 + len(edits) % 4) :]
