"""Compaction. An input has `_OPTIONS`, and then `_BATCH` and a section for each batch."""

import struct

from raftkafka.record.header import DELETE_HORIZON
from raftkafka.record.sifting import Sifter
from tests.fuzz.compiled.inputs import attempt, exact, split
from tests.fuzz.compiled.sections import SECTIONS, header

MODULES = ("record.sifting", "record.key_map", "record.kept")
_OPTIONS = ">Hqq?"
_BATCH = ">qiiqBH"


def seeds():
    for batches in (SECTIONS[2:3], SECTIONS[:5], SECTIONS[4:], SECTIONS[2:3] * 3):
        for limit_bytes, attributes in ((100, 0), (60_000, 0), (60_000, DELETE_HORIZON)):
            content = struct.pack(_OPTIONS, limit_bytes, 200, 1 << 41, False)
            for number, (count, section) in enumerate(batches):
                content += struct.pack(_BATCH, 50 * number, count, count - 1, 100, attributes, len(section)) + section
            yield content


def run(content):
    limit_bytes, now_ms, horizon_ms, keeps_tombstones, rest = split(_OPTIONS, content)
    batches = []
    while rest:
        *numbers, attributes, size, rest = split(_BATCH, rest)
        batches.append((header(*numbers, attributes), None if attributes & 1 else exact(rest[:size])))
        rest = rest[size:]
    sifter = Sifter(limit_bytes)
    yield sifter.add(batches)
    yield [sifter.is_superseded(head) for head, _ in batches]
    yield attempt(sifter.sift, batches, now_ms, horizon_ms, keeps_tombstones)
    yield [attempt(sifter.with_horizon, *each, horizon_ms) for each in batches if each[1] is not None]
