"""Splitting fetched records into batches, and cutting and masking those."""

from __future__ import annotations

from itertools import combinations

import pytest

from raftkafka.model.errors import CorruptionError
from raftkafka.operations.capture.batches import sliced
from raftkafka.operations.capture.masking import PARTS, Mask
from raftkafka.record.build import encode_records
from raftkafka.record.fetched import fetched_batches
from raftkafka.record.iterate import decode_records

RECORDS = [(b"secret", b"secret", 50, [("h", b"secret"), ("h", None)]), (None, b"", 90, []), (b"k", None, 10, [])]
CONTENT = bytes(encode_records(RECORDS, base_offset=10))


@pytest.mark.parametrize("codec", range(5))
def test_every_cut(codec):
    [whole] = fetched_batches(bytes(encode_records(RECORDS, base_offset=10, compression=codec)))
    for start, end in combinations(range(9, 15), 2):
        wanted = [each for each in decode_records(CONTENT) if start <= each.offset < end]
        cut = sliced(whole, start, end, Mask((), b""))
        assert (decode_records(cut.content) if cut else []) == wanted
        if cut:
            assert list(cut.offsets()) == [each.offset for each in wanted]
            assert cut.header.max_timestamp == max(each.timestamp_ms for each in wanted)
            assert cut.header.compression == codec


@pytest.mark.parametrize("part", PARTS)
def test_only_the_requested_part_is_masked(part):
    [whole] = fetched_batches(CONTENT)
    first = decode_records(sliced(whole, 0, 99, Mask([part], b"s")).content)[0]
    found = {"keys": first.key, "values": first.value, "headers": first.headers[0][1]}
    assert [name for name, content in found.items() if content != b"secret"] == [part]
    assert first.headers[1] == ("h", None)


def test_an_incomplete_last_batch_is_left_out():
    assert {len(list(fetched_batches(CONTENT + CONTENT[:size]))) for size in range(len(CONTENT))} == {1}


def test_damage_is_not_captured():
    with pytest.raises(CorruptionError, match="offset 10 has a wrong checksum"):
        list(fetched_batches(CONTENT.replace(b"secret", b"secrex")))
