"""Decoding records, and encoding them again. An input has flags, and a batch."""

from raftkafka.record.iterate import decode_records, decode_values
from raftkafka.record.layout import lay_out_records, lay_out_values
from tests.fuzz.compiled.inputs import FITS_LENGTH, NOW_MS, attempt, exact, repaired, split
from tests.fuzz.compiled.sections import SECTIONS
from tests.support.protocol.odd_batches import batch

MODULES = ("record.walk", "record.layout")


def seeds():
    for count, section in SECTIONS:
        for last_delta in (max(count - 1, 0), count + 5):
            yield bytes([FITS_LENGTH]) + batch(section, count, first_ms=NOW_MS, last_delta=last_delta)


def run(content):
    flags, sent = split("B", content)
    sent = repaired(sent, flags)
    yield attempt(decode_values, exact(sent))
    yield (records := attempt(decode_records, sent))
    if records and isinstance(records, list):
        yield lay_out_values([each.value or b"" for each in records])
        # A decoded time may exceed 64 bits, and a producer's may not.
        times = [(each.timestamp_ms + (1 << 63)) % (1 << 64) - (1 << 63) for each in records]
        yield lay_out_records(
            [(each.key, each.value, ms, each.headers) for each, ms in zip(records, times, strict=True)]
        )
