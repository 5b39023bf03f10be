"""A record that is too large is compressed with its own codec or gzip, as tightly as its writer may have done."""

from __future__ import annotations

import gzip
from random import Random

import cramjam
import pytest

from raftkafka.record.build import encode_values
from raftkafka.record.header import GZIP, HEADER_BYTES, LZ4, NO_COMPRESSION, SNAPPY, ZSTD, read_header
from raftkafka.record.iterate import decode_records
from raftkafka.record.lz4_frames import is_one_frame
from raftkafka.record.shrinking import smaller_batches

WORDS = [Random(each).randbytes(4).hex().encode() for each in range(200)]
TEXT = b" ".join(Random(1).choices(WORDS, k=3_000))
FAR_REPEATS = Random(2).randbytes(40_000) * 4
"""They are too far apart for gzip."""
FRAMING_BYTES = 20
BEST = {
    GZIP: gzip.compress,
    SNAPPY: cramjam.snappy.compress_raw,
    LZ4: lambda plain: cramjam.lz4.compress_block(plain, mode="high_compression", compression=12),
    ZSTD: lambda plain: cramjam.zstd.compress(plain, level=19),
}


@pytest.mark.parametrize("codec", [NO_COMPRESSION, *BEST])
def test_each_form_is_smaller_and_needs_only_the_own_codec_or_gzip(codec):
    batch = encode_values([TEXT], timestamp_ms=5, producer_id=3, producer_epoch=0, base_sequence=4)
    forms = list(smaller_batches(batch, codec))
    sizes = [len(each) for each in (batch, *forms)]
    assert sizes == sorted(set(sizes), reverse=True)
    assert read_header(forms[0]).compression == (codec or GZIP)
    for form in forms:
        header = read_header(form)
        assert header.compression in (codec, GZIP)
        assert (header.producer_id, header.base_sequence, header.batch_size) == (3, 4, len(form))
        assert [each.value for each in decode_records(form, 0)] == [TEXT]


@pytest.mark.long
@pytest.mark.parametrize(
    ("codec", "value"),
    [*[(each, TEXT) for each in BEST], *[(each, FAR_REPEATS) for each in (SNAPPY, LZ4, ZSTD)]],
    ids=lambda each: each if isinstance(each, int) else len(each),
)
def test_the_last_form_is_as_small_as_the_best_of_its_writer(codec, value):
    batch = encode_values([value], timestamp_ms=5)
    last = [batch, *smaller_batches(batch, codec)][-1]
    assert len(last) - HEADER_BYTES <= len(BEST[codec](bytes(batch[HEADER_BYTES:]))) + FRAMING_BYTES
    assert [each.value for each in decode_records(last, 0)] == [value]
    assert read_header(last).compression != LZ4 or is_one_frame(last[HEADER_BYTES:])
