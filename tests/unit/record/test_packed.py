"""`unfold_into` reads what the libraries write, and stays within its room."""

from random import Random

import cramjam
import lz4.frame
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.record import codecs
from raftkafka.record.compression import decompress
from raftkafka.record.header import LZ4, SNAPPY
from raftkafka.record.lz4_frames import is_one_frame
from raftkafka.record.packed import DECLINED, FULL, unfold_into
from tests.support.example_counts import examples

GUARD = b"\xa5" * 64


@st.composite
def contents(draw, repeats=(1, 2, 5, 30, 300, 40_000)):
    """Literals, and matches of every distance and length."""
    parts = draw(st.lists(st.tuples(st.binary(min_size=1, max_size=40), st.sampled_from(repeats)), min_size=1))
    noise = Random(draw(st.integers(0, 9))).randbytes(draw(st.sampled_from(repeats)) * 2)
    return b"".join([part * times + noise[: len(noise) >> at] for at, (part, times) in enumerate(parts[:6])])


def lz4_writer(**options):
    return LZ4, lambda plain: lz4.frame.compress(plain, block_linked=False, **options)


writers = st.one_of(
    st.sampled_from(
        [
            (LZ4, codecs.lz4_compress),
            (SNAPPY, codecs.snappy_compress),
            (SNAPPY, lambda plain: bytes(cramjam.snappy.compress_raw(plain))),
        ]
    ),
    st.builds(
        lz4_writer,
        block_size=st.integers(4, 7),
        compression_level=st.sampled_from([0, 4]),
        block_checksum=st.booleans(),
        content_checksum=st.booleans(),
        store_size=st.booleans(),
    ),
)


def unfolded(codec, section, room_bytes):
    memory = memoryview(bytearray(room_bytes) + GUARD)
    size = unfold_into(codec, memoryview(section), memory[:room_bytes])
    assert memory[room_bytes:] == GUARD
    return size if size < 0 else bytes(memory[:size])


@pytest.mark.long
@settings(max_examples=examples(500), deadline=None)
@given(contents(), writers, st.sampled_from([0, 1, 15, 100, 1 << 17]))
def test_what_a_library_writes_is_read_if_it_fits(plain, writer, spare):
    codec, write = writer
    assert unfolded(codec, write(plain), len(plain) + spare) == plain
    assert unfolded(codec, write(plain), max(0, len(plain) - spare - 1)) == FULL


@settings(max_examples=examples(1_000), deadline=None)
@given(contents(repeats=(1, 2, 5, 30)), writers, st.integers(0, 1 << 32))
@pytest.mark.long
def test_damaged_bytes_are_read_only_as_decompress_reads_them(plain, writer, seed):
    codec, write = writer
    chance, whole = Random(seed), write(plain)
    for _ in range(30):
        section, at = bytearray(whole), chance.randrange(len(whole))
        section[at : at + chance.choice([0, 1, 1, 1, 1, 99])] = chance.randbytes(chance.choice([0, 1, 1, 1]))
        if (found := unfolded(codec, section, 1 << 14)) not in (FULL, DECLINED):
            assert decompress(codec, bytes(section)) == found
            assert codec != LZ4 or is_one_frame(section)
