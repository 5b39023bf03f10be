"""The encoder against records that are built without it."""

import gc
import sys
from array import array

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.record.header import HEADER_BYTES
from raftkafka.record.layout import estimated_size, lay_out_records, lay_out_values
from tests.support.example_counts import examples
from tests.support.protocol.odd_batches import record

NOW = 1_700_000_000_000
TIME_MIN, TIME_MAX = -(1 << 63), (1 << 63) - 1
# Around these sizes, the length of a field or of its record takes one more byte.
sizes = st.integers(0, 70) | st.integers(8_170, 8_193)
values = st.binary(max_size=200) | sizes.map(lambda size: b"v" * size)
contents = st.none() | values
times = st.integers(NOW - 10**6, NOW + 10**6) | st.integers(TIME_MIN, TIME_MAX)
headers = st.lists(st.tuples(st.text(max_size=8), contents), max_size=3)
fields = st.tuples(contents, contents, times, headers | headers.map(tuple))


def expected(records):
    out = bytes(HEADER_BYTES)
    for number, (key, value, time_ms, pairs) in enumerate(records):
        wrapped_ms = (time_ms - records[0][2] - TIME_MIN) % (1 << 64) + TIME_MIN
        named = [(name.encode(), content) for name, content in pairs]
        out += record(number, later_ms=wrapped_ms, key=key, value=value, headers=named)
    return out, records[0][2], max(each[2] for each in records)


@given(st.lists(fields, min_size=1, max_size=20))
@settings(max_examples=examples(200))
def test_records_have_kafka_s_format(records):
    assert lay_out_records(records) == lay_out_records(tuple(records)) == expected(records)
    estimated_bytes = sum([estimated_size(key, value, pairs) for key, value, _, pairs in records])
    assert lay_out_records(records, estimated_bytes) == expected(records)


@given(st.lists(values, min_size=1, max_size=80))
def test_values_have_kafka_s_format(some):
    assert lay_out_values(some) == lay_out_values(tuple(some)) == expected([(None, each, 0, ()) for each in some])[0]


@pytest.mark.parametrize(("count", "size"), [(65, 2), (8_193, 2), (2, (1 << 20) - 3), (2, 1 << 20)])
def test_long_offset_deltas_and_lengths(count, size):
    records = [(None, b"v" * size, NOW, ())] * count
    assert lay_out_values([each[1] for each in records]) == lay_out_records(records)[0] == expected(records)[0]


@pytest.mark.parametrize(
    "pair", [(TIME_MIN, TIME_MAX), (TIME_MAX, TIME_MIN), (-1, TIME_MAX), (1, TIME_MIN), (0, TIME_MIN)]
)
def test_a_time_delta_beyond_64_bits_wraps(pair):
    records = [(None, None, time_ms, ()) for time_ms in pair]
    assert lay_out_records(records) == expected(records)


class Odd(bytes):
    def __len__(self):
        return 1 << 40


@pytest.mark.parametrize("content", [Odd(b"abcd"), bytearray(b"abcd"), memoryview(b"abcd"), array("H", b"abcd")])
def test_any_buffer_is_encoded_as_its_bytes(content):
    assert lay_out_values([content]) == lay_out_values([b"abcd"])
    assert lay_out_records([[content, content, True, [["h", content]]]]) == expected(
        [(b"abcd", b"abcd", 1, [("h", b"abcd")])]
    )


@pytest.mark.parametrize(
    ("wrong", "error"),
    [
        ((b"k", "v", NOW, ()), TypeError),
        (([1], b"v", NOW, ()), TypeError),
        ((b"k", b"v", 1 << 63, ()), OverflowError),
        ((b"k", b"v", TIME_MIN - 1, ()), OverflowError),
        ((b"k", b"v", 1.5, ()), TypeError),
        ((b"k", b"v", NOW, None), TypeError),
        ((b"k", b"v", NOW, ((b"h", b"v"),)), TypeError),
        ((b"k", b"v", NOW, (("h", "v"),)), TypeError),
        ((b"k", b"v", NOW, (("h",),)), ValueError),
        ((b"k", b"v", NOW, (("\udc80", b"v"),)), UnicodeEncodeError),
        ((b"k", b"v", NOW), ValueError),
        (None, TypeError),
    ],
)
def test_a_record_of_another_form_is_refused(wrong, error):
    with pytest.raises(error):
        lay_out_records([(b"k", b"v", NOW, ()), wrong])
    with pytest.raises(TypeError):
        lay_out_values([b"a", wrong])


def test_values_that_grow_after_the_allocation_stay_within_the_buffer():
    class Growing:
        def __init__(self):
            self.sizes = iter([1])

        def __buffer__(self, flags):
            return memoryview(bytes(next(self.sizes, 10_000)))

    with pytest.raises(IndexError):
        lay_out_values([Growing()])


def test_an_estimate_that_is_too_low_is_an_error():
    with pytest.raises(IndexError):
        lay_out_records([(None, bytes(50), NOW, ())], 50)


def test_no_reference_is_kept():
    value = bytes(50)
    before = sys.getrefcount(value)
    lay_out_values([value] * 20)
    lay_out_records([(value, value, NOW, (("h", value),))] * 20)
    with pytest.raises(TypeError):
        lay_out_records([(value, value, NOW, (("h", value),)), (value, value, None, ())])
    gc.collect()
    assert sys.getrefcount(value) == before
