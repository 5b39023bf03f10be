"""The decoder against a plain reading of the format, and the flaws that it names."""

import gc
import sys
from contextlib import suppress
from io import BytesIO

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.model.errors import CorruptionError
from raftkafka.record.assembling import blank_header
from raftkafka.record.header import LOG_APPEND_TIME
from raftkafka.record.iterate import Record
from raftkafka.record.walk import Walk
from tests.support.example_counts import examples
from tests.support.protocol.odd_batches import record

NOW = 1_700_000_000_000
LARGEST = (1 << 63) - 1
ONE = record(key=None, value=b"a")
contents = st.none() | st.binary(max_size=100) | st.sampled_from([bytes(63), bytes(64), bytes(8_191), bytes(8_192)])
parts = st.fixed_dictionaries(
    {
        "later_ms": st.integers(0, 2) | st.integers(-LARGEST - 1, LARGEST),
        "key": contents,
        "value": contents,
        "headers": st.lists(st.tuples(st.binary(max_size=8), contents), max_size=3),
    }
)


def header_of(count, last_delta=None, **changes):
    last = 70 + (count - 1 if last_delta is None else last_delta)
    return blank_header(70, last, timestamp_ms=NOW)._replace(records_count=count, **changes)


def decoded(section, header):
    return Walk(section).records(0, len(section), header, Record)


def take(stream, size):
    taken = stream.read(size)
    assert len(taken) == size
    return taken


def number(stream, bytes_max=5):
    groups = [*take(stream, 1)]
    while groups[-1] > 127:
        groups += take(stream, 1)
    assert len(groups) <= bytes_max
    zigzag = sum((each & 127) << 7 * at for at, each in enumerate(groups))
    return zigzag >> 1 ^ -(zigzag & 1)


def field(stream):
    return None if (size := number(stream)) < 0 else take(stream, size)


def reference(section, count, last_delta):
    """Raises AssertionError for malformed records."""
    stream, records, previous = BytesIO(section), [], -1
    for position in range(count):
        body = BytesIO(field(stream) or b"")
        take(body, 1)
        time_delta, delta, key, value, pairs = number(body, 10), number(body), field(body), field(body), number(body)
        headers = [(field(body), field(body)) for _ in range(pairs)]
        delta = position if count > last_delta else delta
        assert pairs >= 0
        assert all(name is not None for name, _ in headers)
        assert count > last_delta or previous < delta <= last_delta
        assert not body.read()
        named = tuple([(name.decode(errors="replace"), content) for name, content in headers])
        records.append((70 + delta, NOW + time_delta, key, value, named))
        previous = delta
    assert not stream.read()
    return records


def check(section, count, last_delta):
    header = header_of(count, last_delta)
    try:
        records = reference(section, count, last_delta)
    except AssertionError:
        with pytest.raises(CorruptionError):
            decoded(section, header)
        with pytest.raises(CorruptionError):
            Walk(section).values(0, len(section), header)
    else:
        assert decoded(memoryview(section), header) == records
        assert Walk(section).values(0, len(section), header) == [each[3] for each in records]


@given(
    st.lists(parts, min_size=1, max_size=8),
    st.integers(1, 2),
    st.lists(st.tuples(st.integers(0), st.integers(0, 255)), max_size=3),
    st.sampled_from([0, 0, 0, 1, 3]),
)
@settings(max_examples=examples(300))
def test_whole_and_damaged_records_are_read_as_the_format_says(records, step, damage, cut):
    section = bytearray().join([record(at * step, **each) for at, each in enumerate(records)])
    for at, byte in damage:
        section[at % len(section)] = byte
    check(bytes(section[: len(section) - cut]), len(records), (len(records) - 1) * step)


@given(st.binary(max_size=120), st.integers(0, 20), st.integers(0, 40))
def test_garbage_is_read_as_the_format_says(section, count, last_delta):
    check(section, count, last_delta)


@pytest.mark.parametrize(
    ("section", "time_ms"),
    [
        ("18 00 80 00 80 80 00 81 00 82 00 61 00", NOW),  # varints with needless bytes
        ("10 00 00 00 01 02 61 80 00", NOW),  # no headers, in two bytes
        ("20 00 80 80 80 80 80 80 80 80 80 02 00 01 02 61 00", NOW + (1 << 63)),
        ("20 00 ff ff ff ff ff ff ff ff ff 01 00 01 02 61 00", NOW - (1 << 63)),
    ],
)
def test_odd_varints_are_read(section, time_ms):
    records = decoded(bytes.fromhex(section) + ONE, header_of(2))
    assert records == [(70, time_ms, None, b"a", ()), (71, NOW, None, b"a", ())]


@pytest.mark.parametrize(
    ("section", "reason"),
    [
        ("fe ff ff ff 0f 00 00 00 01 02 61 00", "a record of 2147483647 bytes"),
        ("0a 00 00 00 01 01 00", "a record of 5 bytes"),
        ("ff ff ff ff ff 0f 00 00", "a varint of more than 5 bytes at position 0"),
        ("0e 00 00 06 01 02 61 00", "offset delta 3 after -1, the last is 2"),
        ("14 00 00 00 01 fe ff ff ff 0f 00", "a field of 2147483647 bytes where 1 are left"),
        ("16 00 00 00 01 02 61 fe ff ff ff 0f", "2147483647 headers in 0 bytes"),
        ("12 00 00 00 01 02 61 02 01 01", "a header without a name"),
        ("10 00 00 00 01 02 61 00 00", "a record ends 1 bytes before its length says"),
        ("0e 00 00 00 01 02 61 00 00", "1 bytes after the last record"),
        ("0e 00 00 00 01 02 61 80", "index out of range"),
    ],
)
def test_a_flaw_is_named(section, reason):
    with pytest.raises(CorruptionError, match=f"malformed record in the batch at offset 70: {reason}$"):
        decoded(bytes.fromhex(section), header_of(1, 2))


@pytest.mark.parametrize(
    ("start", "end", "count"),
    [(-1, 8, 1), (0, 9, 1), (8, 0, 1), (0, 8, 2), (0, 8, -1), (0, 1 << 60, 1), (0, 8, 1 << 60)],
)
def test_places_outside_the_section_are_not_read(start, end, count):
    assert Walk(ONE).values(0, 8, header_of(1)) == [b"a"]
    with pytest.raises(CorruptionError):
        Walk(ONE).values(start, end, header_of(count, 0))


def test_offsets_and_times_may_exceed_64_bits():
    section, header = record(1, later_ms=1), header_of(1, 1, base_offset=LARGEST, base_timestamp=LARGEST)
    assert decoded(section, header)[0][:2] == (LARGEST + 1, LARGEST + 1)


def test_the_append_time_is_that_of_every_record():
    section = record(0, later_ms=5) + record(1, later_ms=LARGEST)
    header = header_of(2, attributes=LOG_APPEND_TIME, max_timestamp=9)
    assert [each.timestamp_ms for each in decoded(section, header)] == [9, 9]


def test_a_record_is_an_ordinary_named_tuple():
    [got], built = decoded(ONE, header_of(1)), Record(70, NOW, None, b"a", ())
    assert (type(got), hash(got), got) == (Record, hash(built), built)
    with pytest.raises(TypeError):
        Walk(ONE).records(0, 8, header_of(1), dict)


def test_no_object_is_kept_after_whole_or_malformed_records():
    section = b"".join([record(at, later_ms=at, headers=[(b"name", b"content")]) for at in range(5)])

    def blocks_after(rounds):
        for each in (section, section[:-9] + b"\x7e" * 9) * rounds:
            with suppress(CorruptionError):
                decoded(each, header_of(5))
        gc.collect()
        return sys.getallocatedblocks()

    before = blocks_after(1)
    assert blocks_after(200) - before < 100
