"""The due times of records."""

from __future__ import annotations

import pytest

from raftkafka.model.errors import ApiError
from raftkafka.model.schedules import DUE_HEADER
from raftkafka.record.build import encode_bodies, encode_records
from raftkafka.record.due_times import check_due_times, due_times
from raftkafka.record.header import HEADER_BYTES, read_header
from raftkafka.record.iterate import decode_records

DUE = (DUE_HEADER, b"1800000000000")
RECORDS = [
    (None, b"a", 5, (DUE,)),
    (b"key", None, 1 << 40, ((DUE_HEADER, b"junk"), ("other", None), (DUE_HEADER, b"9999999999999"), ("", b""))),
]


def section_of(records) -> bytes:
    return bytes(encode_records(records)[HEADER_BYTES:])


def test_the_bodies_make_the_same_records_with_another_time():
    section = section_of(RECORDS)
    found = due_times(section)
    assert list(found.times_ms) == [1_800_000_000_000, 9_999_999_999_999]
    batch = encode_bodies([found.body(section, 0), found.body(section, 1)], timestamp_ms=9, producer=(3, 4))
    assert [(each.key, each.value, each.timestamp_ms, tuple(each.headers)) for each in decode_records(batch)] == [
        (key, value, 9, headers) for key, value, _, headers in RECORDS
    ]
    header = read_header(batch)
    assert (header.producer_id, header.producer_epoch, header.base_sequence) == (3, 0, 4)


@pytest.mark.parametrize(
    "text",
    [
        None,
        b"",
        b"180000000000",
        b"18000000000000",
        b"0800000000000",
        b"+800000000000",
        b"180000000000 ",
        b"1_00000000000",
    ],
)
def test_the_search_ends_at_an_invalid_time(text):
    section = section_of([RECORDS[0], (None, b"", 0, (DUE, (DUE_HEADER, text))), RECORDS[0]])
    assert len(due_times(section).times_ms) == 1


@pytest.mark.parametrize("position", [0, 2])
@pytest.mark.parametrize(
    ("text", "flaw"),
    [
        (None, "has no such header"),
        (b"", "has an empty value"),
        (b"1800000000", "has the value '1800000000', with 10 digits, like a time in seconds"),
        (b"18000000000000", "has the value '18000000000000', with 14 digits"),
        (b"0800000000000", "has the value '0800000000000', which begins with 0"),
        (b"\0\xff", r"has the value '\x00\xff', which is not a text of digits"),
        (b"x" * 999, f"has the value '{'x' * 30}'..., which is not a text of digits"),
    ],
)
def test_a_refusal_says_what_is_wrong_with_the_time(position, text, flaw):
    records = [*RECORDS[:position], (None, b"v", 0, () if text is None else ((DUE_HEADER, text),)), RECORDS[0]]
    with pytest.raises(ApiError) as caught:
        check_due_times(memoryview(section_of(records)), len(records))
    assert caught.value.message.endswith(f"record {position} of the batch, counted from 0, {flaw}")


def test_the_search_ends_at_a_record_that_is_cut_off():
    first, section = len(section_of(RECORDS[:1])), section_of(RECORDS)
    for size in range(len(section)):
        assert list(due_times(section[:size]).times_ms) == [1_800_000_000_000] * (size >= first)


def test_damage_never_yields_an_invalid_time_or_a_span_outside_the_section():
    sound = section_of(RECORDS)
    for at in range(len(sound)):
        for byte in (0, 1, 0x30, 0x7F, 0x80, 0xFF):
            found = due_times(sound[:at] + bytes([byte]) + sound[at + 1 :])
            assert all(10**12 <= each < 10**13 for each in found.times_ms)
            assert [0, *found.spans, len(sound)] == sorted([0, *found.spans, len(sound)])


def test_a_large_section_has_its_times_too():
    section = section_of([(None, bytes(70_000), 5, (DUE,)), RECORDS[1]])
    assert list(due_times(section).times_ms) == [1_800_000_000_000, 9_999_999_999_999]
