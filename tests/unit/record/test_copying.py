"""Fetched batches are cut into pieces and stamped with the leader epoch."""

from __future__ import annotations

import struct

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.record import copying
from raftkafka.record.build import encode_values
from raftkafka.record.epoch_stamps import stamp_epochs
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
    st.lists(st.integers(-2, 9) | st.sampled_from([-(1 << 63), (1 << 63) - 1]), max_size=5),
    st.lists(st.tuples(st.integers(0, 400), st.integers(0, 255)), max_size=3),
    st.tuples(st.integers(0, 9), st.integers(0, 400), st.integers(0, 5)),
    st.integers(0, 400),
)
def test_only_the_epochs_of_leading_whole_batches_change(offsets, damage, limits, size):
    ours = batches(offsets)[:size]
    for position, byte in damage:
        ours[position : position + 1] = [byte]
    span, bytes_max, batches_max = limits
    expected, at, seen = ours.copy(), 0, []
    while len(seen) < batches_max and at < bytes_max and at + 17 <= len(ours):
        offset, length, magic = struct.unpack_from(">qi4xb", ours, at)
        seen.append(offset)
        if magic < 2 or not 49 <= length <= len(ours) - at - 12 or not 0 <= offset - seen[0] < span:
            break
        expected[at + 12 : at + 16] = b"\1\2\3\4"
        at += 12 + length
    assert (stamp_epochs(memoryview(ours), 0x01020304, *limits), ours) == (at, expected)
