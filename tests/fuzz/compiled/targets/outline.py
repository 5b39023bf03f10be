"""The walk over a section of records. An input has the batch's first time, and the section."""

import struct

from raftkafka.record.outline import Outline
from tests.fuzz.compiled.inputs import NOW_MS, exact, split
from tests.fuzz.compiled.sections import SECTIONS

MODULES = ("record.outline",)


def seeds():
    return [struct.pack(">q", NOW_MS) + section for _, section in SECTIONS]


def run(content):
    base_ms, section = split(">q", content)
    record = Outline(exact(section))
    while record.advance():
        yield record.at, record.offset_delta, record.overflows(base_ms), record.time_ms(base_ms)
        yield record.key_at, record.key_size, record.value_at, record.value_size, record.header_count
