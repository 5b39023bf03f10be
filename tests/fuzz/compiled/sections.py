"""The seeds of the targets that read the records of a batch."""

from raftkafka.record.header import BatchHeader
from tests.support.protocol.odd_batches import record

TIME_MAX = (1 << 63) - 1
SECTIONS = [
    (len(records), b"".join(records))
    for records in (
        [],
        [record(number, key=None) for number in range(3)],
        [record(0, key=b"a"), record(1, key=b"a", value=None, later_ms=70), record(2, key=b"", value=b"")],
        [record(0, value=None), record(2, later_ms=-5, value=bytes(200), headers=[(b"h", None), (b"\xff", b"v")])],
        [
            record(0, headers=[(b"deliver-at-ms", b"1700000000000")]),
            record(1, headers=[(b"x", b""), (b"deliver-at-ms", b"-1")]),
        ],
        [record(1, later_ms=TIME_MAX), record(0, later_ms=-TIME_MAX - 1)],
        [record(number, key=bytes([number % 30]), value=b"") for number in range(40)],
    )
]
"""Each with its number of records."""


def header(base_offset, count, last_delta, base_ms, attributes=0):
    return BatchHeader(base_offset, 0, 0, 2, 0, attributes, last_delta, base_ms, base_ms, -1, -1, -1, count)
