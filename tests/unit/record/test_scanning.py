"""The scan of a batch's records finds the worst flaw, and agrees with the decoder."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.record import scanning
from raftkafka.record.iterate import decode_records
from raftkafka.record.scanning import KEYLESS, MALFORMED, MISNUMBERED, SOUND, TIME_MAX, TIME_MIN, UNTIMELY
from tests.support.example_counts import examples
from tests.support.protocol.odd_batches import batch, record

times = st.integers(-3, 12) | st.sampled_from([TIME_MIN, TIME_MAX]) | st.integers(TIME_MIN, TIME_MAX)
contents = st.none() | st.binary(max_size=70)
records = st.builds(
    record,
    st.integers(-1, 5),
    later_ms=times,
    key=contents,
    value=contents,
    headers=st.lists(st.tuples(st.binary(max_size=3), contents), max_size=2),
)


def scanned(section, count, base_ms=100, limits_ms=(90, 110), needs_keys=True):
    scan = scanning.Scan(section)
    scan.expect(count, count - 1, base_ms, *limits_ms, needs_keys)
    assert scan.run() == scan.flaw
    return scan


@pytest.mark.parametrize(
    ("section", "count", "expected"),
    [
        (record(0, later_ms=5) + record(1), 2, (SOUND, 105, 0, 0)),
        (record(0, later_ms=-10) + record(1, later_ms=10), 2, (SOUND, 110, 0, 0)),
        (record(0, later_ms=-101), 1, (SOUND, -1, 0, 0)),  # no time
        (record(0) * 2, 2, (MISNUMBERED, 100, 1, 1)),
        (record(1) + record(0, key=None), 2, (KEYLESS, 100, 1, 1)),
        (record(0, later_ms=-11), 1, (UNTIMELY, 89, 1, 0)),
        (record(0, key=None) + record(1, later_ms=11) * 4, 5, (UNTIMELY, 111, 4, 1)),
        (record(0, later_ms=11) + b"\0", 1, (MALFORMED, 111, 1, 1)),
        (record(0), 1 << 30, (MALFORMED, 100, 1, 1)),
    ],
)
def test_the_worst_flaw_is_reported(section, count, expected):
    scan = scanned(section, count)
    assert (scan.flaw, scan.largest_ms, scan.flawed, scan.first_flawed) == expected


@pytest.mark.parametrize(("base_ms", "later_ms"), [(TIME_MAX, 1), (TIME_MIN, -1), (1, TIME_MAX)])
def test_a_time_beyond_64_bits_is_refused_whatever_the_limits(base_ms, later_ms):
    assert scanned(record(later_ms=later_ms), 1, base_ms, (TIME_MIN, TIME_MAX)).flaw == UNTIMELY


@pytest.mark.parametrize(
    ("listing", "expected"),
    [
        ((KEYLESS, 9, 9), (3, [1, 2, 4], [1, 0, 1], [100, 111, 50])),
        ((KEYLESS, 2, 1), (3, [1, 2], [1], [100])),
        ((UNTIMELY, 9, 9), (1, [2], [0], [111])),
        ((SOUND, 9, 2), (5, [0, 1, 2, 3, 4], [0, 1], [100, 100])),
    ],
)
def test_bad_records_are_listed_within_the_limits(listing, expected):
    section = record(0) + record(1, key=None) + record(2, later_ms=11) + record(0, later_ms=-101)
    count, *lists = scanned(section + record(4, key=None, later_ms=-50), 5).list_bad(*listing)
    assert (count, *map(list, lists)) == expected


@pytest.mark.long
@given(st.lists(records, min_size=1, max_size=6), st.lists(st.tuples(st.integers(0), st.integers(0, 255)), max_size=2))
@settings(max_examples=examples(400))
def test_a_section_that_is_not_malformed_can_be_decoded(sent, damage):
    section = bytearray().join(sent)
    for at, byte in damage:
        section[at % len(section)] = byte
    scan = scanned(bytes(section), len(sent), 0, (TIME_MIN, TIME_MAX), False)
    if scan.flaw != MALFORMED or not damage:
        decoded = decode_records(batch(bytes(section), len(sent), first_ms=0))
        assert (len(decoded), max([-1, *[each.timestamp_ms for each in decoded]])) == (len(sent), scan.largest_ms)


@given(st.lists(records, min_size=1, max_size=70))
@settings(max_examples=examples(100))
def test_renumbering_changes_nothing_that_a_consumer_sees(sent):
    section, count = b"".join(sent), len(sent)
    renumbered = scanning.renumber(section)
    assert scanned(renumbered, count, 0, (TIME_MIN, TIME_MAX), False).flaw == SOUND
    assert decode_records(batch(renumbered, count, first_ms=0)) == decode_records(batch(section, count, first_ms=0))
