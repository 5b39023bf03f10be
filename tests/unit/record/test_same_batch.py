"""What compaction may make of a batch on two replicas, and what it cannot."""

from __future__ import annotations

import pytest

from raftkafka.record.build import encode_values
from raftkafka.record.copying import is_same_batch
from raftkafka.record.header import CONTROL, DELETE_HORIZON, GZIP, LOG_APPEND_TIME, read_header

WHOLE = read_header(encode_values([b"v"] * 4, timestamp_ms=1_000))
SINGLE = {"base_offset": 3, "last_offset_delta": 0, "records_count": 1}


def horizon(at_ms):
    return {"attributes": DELETE_HORIZON, "base_timestamp": at_ms}


def left(count, newest_ms=1_000):
    return {"records_count": count, "max_timestamp": newest_ms}


SAME = {
    "one has a delete horizon": ({}, horizon(5_000)),
    "their horizons differ": (horizon(5_000), horizon(5_001)),
    "a rewrite has filled in the timestamp": ({"max_timestamp": -1}, horizon(5_000)),
    "another codec": ({}, {"attributes": GZIP}),
    "the newest record is gone": ({}, left(3, 900)),
    "equal counts of different records": (left(2, 900), left(2)),
    "fewer records, but a newer one": (left(1), left(3, 900)),
    "emptied": ({}, left(0)),
    "emptied at different stages": (left(0), left(0, 900)),
    "an emptied marker": (SINGLE | horizon(5_000), SINGLE | left(0)),
}
DIFFERENT = {
    "other bytes without a sign of a rewrite": ({}, {}),
    "a horizon, and another time": ({}, horizon(5_000) | left(4, 2_000)),
    "another codec, and another time": ({}, {"attributes": GZIP, "base_timestamp": 900}),
    "the rest is newer than the whole": ({}, left(2, 2_000)),
    "an emptied record of another time": (SINGLE, SINGLE | left(0, 900)),
    "another append time": ({"attributes": LOG_APPEND_TIME}, {"attributes": LOG_APPEND_TIME} | left(2, 900)),
    "another producer": (left(2), left(2) | {"producer_id": 7}),
    "another sequence": (left(2) | {"base_sequence": 0}, left(2) | {"base_sequence": 4}),
    "a marker for a record": (SINGLE, SINGLE | left(0) | {"attributes": CONTROL}),
    "another last offset": ({}, left(2) | {"last_offset_delta": 5}),
    "a newer batch with the same last offset": ({}, SINGLE | left(1, 2_000)),
}


@pytest.mark.parametrize("compacts", [False, True])
@pytest.mark.parametrize("name", SAME | DIFFERENT)
def test_a_batch_shows_by_itself_whether_it_is_a_rewrite(name, compacts):
    one, other = (WHOLE._replace(crc=at, **each) for at, each in enumerate((SAME | DIFFERENT)[name]))
    assert (
        is_same_batch(one, other, compacts=compacts) == is_same_batch(other, one, compacts=compacts) == (name in SAME)
    )


@pytest.mark.parametrize("compacts", [False, True])
def test_a_message_of_an_older_format_may_lose_its_first_offsets_only_to_compaction(compacts):
    assert is_same_batch(WHOLE, WHOLE._replace(crc=0, **SINGLE), compacts=compacts) == compacts
