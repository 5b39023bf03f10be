"""The searches by time and for due times. An input has `_HEAD`, and a section of records."""

import struct

from raftkafka.record.due_times import check_due_times, due_times
from raftkafka.record.searching import find_time
from tests.fuzz.compiled.inputs import NOW_MS, attempt, exact, split
from tests.fuzz.compiled.sections import SECTIONS, header

MODULES = ("record.searching",)
_HEAD = ">iiqiq"


def seeds():
    for count, section in SECTIONS:
        for last_delta in (count - 1, count + 5):
            yield struct.pack(_HEAD, count, last_delta, NOW_MS, 1, NOW_MS + 1) + section


def run(content):
    count, last_delta, base_ms, from_delta, since_ms, section = split(_HEAD, content)
    yield find_time(header(0, count, last_delta, base_ms), exact(section), from_delta, since_ms)
    yield due_times(exact(section))
    yield attempt(check_due_times, exact(section), count)
