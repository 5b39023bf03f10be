"""Fetched batches are cut into pieces and stamped alike in C and in Python."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.record import copying
from raftkafka.record.build import encode_values
from raftkafka.record.header import iter_headers, stamp
from tests.support.example_counts import examples


def batches(offsets):
    made = [bytearray(encode_values([b"v"], timestamp_ms=1)) for _ in offsets]
    for each, offset in zip(made, offsets, strict=True):
        stamp(each, 0, offset, 0)
    return bytearray(b"".join(made))


@pytest.mark.parametrize(
    ("offsets", "counts"), [(range(2_001), [1_000, 1_000, 1]), ([0, 1, copying.SPAN_MAX, (1 << 63) - 1], [2, 1, 1])]
)
def test_a_piece_has_a_limited_number_and_span_of_batches(offsets, counts):
    pieces = list(copying.pieces(memoryview(batches(offsets) + batches([5])[:-1]), 7))
    assert [[header.partition_leader_epoch for _, header in iter_headers(each)] for each in pieces] == [
        [7] * each for each in counts
    ]


@settings(max_examples=examples(500))
@given(
    st.lists(st.integers(0, 9), max_size=5),
    st.lists(st.tuples(st.integers(0, 400), st.integers(0, 255)), max_size=3),
    st.tuples(st.integers(0, 9), st.integers(0, 400), st.integers(0, 5)),
    st.integers(0, 400),
)
def test_both_implementations_agree(offsets, damage, limits, size):
    ours = batches(offsets)[:size]
    for position, byte in damage:
        ours[position : position + 1] = [byte]
    twin = ours.copy()
    used = copying.stamp_epochs(memoryview(ours), 7, *limits)
    assert (used, ours) == (copying.stamp_epochs_in_python(memoryview(twin), 7, *limits), twin)
