"""The compiled check of compressed batches accepts only what `check_produced` accepts."""

from random import Random

import cramjam
import lz4.frame
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.model.errors import ApiError
from raftkafka.record import codecs, packed
from raftkafka.record.compression import Workspace, decompress
from raftkafka.record.header import LZ4, SNAPPY
from raftkafka.record.packed import DECLINED, FULL, unfold_into, unfolded_size
from raftkafka.record.produced import check_produced
from raftkafka.settings.values import LogSettings
from raftkafka.storage.config import LogConfig, log_config
from tests.support.example_counts import examples
from tests.support.protocol.odd_batches import PACK, batch, kinds, record

pytestmark = pytest.mark.skipif(not packed.IS_COMPILED, reason="the module is not compiled")

NOW = 1_700_000_000_000
CODECS = [each for each in PACK if each]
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
def test_damaged_bytes_are_read_only_as_the_general_way_reads_them(plain, writer, seed):
    codec, write = writer
    chance, whole = Random(seed), write(plain)
    for _ in range(30):
        section, at = bytearray(whole), chance.randrange(len(whole))
        section[at : at + chance.choice([0, 1, 1, 1, 1, 99])] = chance.randbytes(chance.choice([0, 1, 1, 1]))
        if (found := unfolded(codec, section, 1 << 14)) not in (FULL, DECLINED):
            assert decompress(codec, bytes(section)) == found
            assert codec != LZ4 or codecs.is_one_lz4_frame(section)


def size_of(content, codec, config=None, room_bytes=1 << 20):
    return unfolded_size(memoryview(content), codec, config or LogConfig(), NOW, Workspace(room_bytes))


def is_stored_unchanged(content, config):
    try:
        stored, headers = check_produced(memoryview(bytearray(content)), config, NOW)
    except ApiError:
        return False
    return stored == content and len(headers) == 1 and headers[0].base_offset == 0


@pytest.mark.parametrize("codec", CODECS)
def test_no_odd_batch_passes_unless_it_is_stored_unchanged(codec):
    for kind, (content, configs, _) in kinds(codec, NOW).items():
        config = log_config(LogSettings(), configs)
        if len(content) > 61 and content[22] & 7 == codec and size_of(content, codec, config) >= 0:
            assert is_stored_unchanged(content, config), kind


@pytest.mark.long
@settings(max_examples=examples(1_000), deadline=None)
@given(
    codec=st.sampled_from(CODECS),
    records=st.lists(st.tuples(st.integers(0, 3), st.sampled_from([None, b"key"])), min_size=1, max_size=4),
    miscount=st.sampled_from([0, 0, 0, 1]),
    largest=st.integers(2, 3),
    flipped=st.sampled_from([None, None, 7, 11, 16, 17, -1]),
    configs=st.sampled_from(
        [
            {},
            {"cleanup.policy": "compact"},
            {"compression.type": "lz4"},
            {"max.message.bytes": "110"},
            {"message.timestamp.after.max.ms": "2"},
        ]
    ),
)
def test_a_batch_is_ordinary_exactly_if_it_is_stored_unchanged(*, codec, records, miscount, largest, flipped, configs):
    section = b"".join([record(at, later_ms=later_ms, key=key) for at, (later_ms, key) in enumerate(records)])
    content = bytearray(batch(section, len(records) + miscount, first_ms=NOW, largest_ms=NOW + largest, codec=codec))
    if flipped is not None:
        content[flipped] ^= 1
    config = log_config(LogSettings(), configs)
    assert size_of(content, codec, config) == (len(section) if is_stored_unchanged(content, config) else DECLINED)


@pytest.mark.parametrize("codec", CODECS)
def test_records_that_exceed_the_room_are_reported(codec):
    section = record(value=bytes(5_000))
    content = batch(section, first_ms=NOW, codec=codec)
    assert size_of(content, codec, room_bytes=len(section)) == len(section)
    assert size_of(content, codec, room_bytes=len(section) - 1) == FULL
