"""Sections that take long to decompress although they yield little: they pause, or they leave the event loop."""

import gzip
import struct
from random import Random

import cramjam
import pytest

from raftkafka.broker.produce.row_checks import ON_LOOP_BYTES, SLOW_TIMES
from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.model.slices import PAUSE
from raftkafka.record.codecs import GZIP_STRETCH_BYTES, SNAPPY_STRETCH_CHUNKS
from raftkafka.record.compression import Workspace, WorkspaceFullError, compress, decompress
from raftkafka.record.excerpts import IndexedBatch
from raftkafka.record.packed import DECLINED, FULL, unfold_into
from raftkafka.record.produced import BatchCheck
from raftkafka.storage.config import LogConfig
from raftkafka.storage.read.lookup import LIGHT_ZSTD_BYTES, HeavySearchError, search_batch
from tests.support.protocol.odd_batches import GZIP, LZ4, PACK, SNAPPY, ZSTD, batch, record

PLAIN = record()
MEMBER = gzip.compress(PLAIN)
EMPTY_MEMBER = gzip.compress(b"")
FOUR_EMPTY_BLOCKS = bytes.fromhex("0208208000")
"""Deflate blocks with the fixed codes."""
EMPTY_ZSTD_FRAME = bytes.fromhex("28b52ffd 00 00 010000")


def after_empty_blocks(size_bytes):
    return MEMBER[:10] + FOUR_EMPTY_BLOCKS * (size_bytes // 5) + MEMBER[10:]


def before_empty_chunks(count):
    return bytes(compress(SNAPPY, PLAIN)) + b"\0\0\0\1\0" * count


def after_short_blocks(count):
    """Each of these lz4 blocks stores one byte."""
    blocks = b"".join([b"\1\0\0\x80" + PLAIN[at : at + 1] for at in range(count)])
    packed = bytes(compress(LZ4, PLAIN[count:]))
    return packed[:7] + blocks + packed[7:]


LONG = {
    "empty deflate blocks": (GZIP, after_empty_blocks(3 * GZIP_STRETCH_BYTES)),
    "empty gzip members": (GZIP, EMPTY_MEMBER * 3 + MEMBER),
    "empty blocks in a later member": (GZIP, EMPTY_MEMBER + after_empty_blocks(3_000)),
    "empty snappy chunks": (SNAPPY, before_empty_chunks(3 * SNAPPY_STRETCH_CHUNKS)),
}
long_sections = pytest.mark.parametrize(("codec", "packed"), LONG.values(), ids=LONG)


@pytest.fixture
def without_cramjams_gzip(monkeypatch):
    monkeypatch.setattr(cramjam, "gzip", None)


def on_loop(codec, packed):
    return Workspace(1 << 20, grows=False).decompress(codec, packed, max_bytes=1 << 20)


@pytest.mark.usefixtures("without_cramjams_gzip")
def test_a_produced_gzip_member_is_checked_with_zlib():
    packed, room = memoryview(after_empty_blocks(60_000)), memoryview(bytearray(len(PLAIN)))
    assert on_loop(GZIP, packed) == PLAIN
    assert (unfold_into(GZIP, packed, room), room) == (len(PLAIN), PLAIN)
    assert unfold_into(GZIP, packed, room[1:]) == FULL


def test_no_batch_on_the_loop_is_too_large_for_zlib():
    """The loop tries a gzip batch only below this part of its allowance."""
    assert ON_LOOP_BYTES // SLOW_TIMES**2 <= GZIP_STRETCH_BYTES


@pytest.mark.usefixtures("without_cramjams_gzip")
@pytest.mark.parametrize(
    ("packed", "error"),
    [
        (EMPTY_MEMBER + MEMBER, WorkspaceFullError),
        (MEMBER + b"\0", WorkspaceFullError),
        (MEMBER[:-1], CorruptionError),
        (MEMBER[:-5] + bytes(5), CorruptionError),
    ],
    ids=["two members", "a byte more", "a byte less", "a wrong trailer"],
)
def test_the_loop_refuses_a_bad_gzip_member_and_leaves_a_second_one_to_a_thread(packed, error):
    assert unfold_into(GZIP, memoryview(packed), memoryview(bytearray(100))) == DECLINED
    with pytest.raises(error):
        on_loop(GZIP, packed)


@pytest.mark.parametrize(
    ("codec", "packed"), [LONG["empty gzip members"], LONG["empty snappy chunks"]], ids=["gzip", "snappy"]
)
def test_a_thread_accepts_what_the_loop_gives_up(codec, packed):
    with pytest.raises(WorkspaceFullError):
        on_loop(codec, packed)
    assert Workspace().decompress(codec, packed, max_bytes=1 << 20) == PLAIN


@pytest.mark.parametrize(
    ("codec", "packed"), [(LZ4, after_short_blocks(1)), (SNAPPY, before_empty_chunks(1))], ids=["lz4", "snappy"]
)
def test_only_a_thread_checks_a_batch_with_a_short_piece_before_its_last(codec, packed):
    """A frame can have hundreds of batches, and each piece costs a step in Python."""
    room = memoryview(bytearray(100))
    assert unfold_into(codec, memoryview(packed), room) == DECLINED
    assert room[: unfold_into(codec, memoryview(packed), room, None)] == PLAIN
    content = memoryview(bytearray(batch(PLAIN, first_ms=5, codec=codec, packed=packed)))
    with pytest.raises(WorkspaceFullError):
        BatchCheck(LogConfig()).checked(content, 5, Workspace(grows=False))
    assert BatchCheck(LogConfig()).checked(content, 5, Workspace()) is content


@pytest.mark.parametrize("codec", [SNAPPY, LZ4])
def test_the_shortest_pieces_that_clients_write_stay_on_the_loop(codec):
    room = memoryview(bytearray(1 << 20))
    assert unfold_into(codec, memoryview(compress(codec, bytes(len(room) - 1))), room) == len(room) - 1


@pytest.mark.usefixtures("without_cramjams_gzip")
@long_sections
def test_reading_pauses_between_stretches(codec, packed):
    pauses = []
    token = PAUSE.set(lambda: pauses.append(True))
    try:
        assert decompress(codec, packed) == PLAIN
        assert not pauses, "a caller may rely on atomicity"
        IndexedBatch(batch(PLAIN, first_ms=5, codec=codec, packed=packed))
    finally:
        PAUSE.reset(token)
    assert len(pauses) >= 3


@pytest.mark.parametrize(
    ("codec", "packed"),
    [*LONG.values(), (ZSTD, EMPTY_ZSTD_FRAME * (LIGHT_ZSTD_BYTES // len(EMPTY_ZSTD_FRAME)) + PACK[ZSTD](PLAIN))],
    ids=[*LONG, "empty zstd frames"],
)
def test_a_search_by_time_goes_on_in_a_thread(codec, packed):
    with pytest.raises(HeavySearchError) as heavy:
        search_batch(batch(PLAIN, first_ms=5, codec=codec, packed=packed), 0, 0, is_light=True)
    assert list(heavy.value.finish().values()) == [(5, 0)]


@pytest.mark.parametrize("codec", [GZIP, SNAPPY, LZ4, ZSTD])
def test_an_ordinary_batch_stays_on_the_loop(codec):
    plain = record(value=Random(1).randbytes(50_000))
    packed = bytes(compress(codec, plain))
    assert on_loop(codec, packed) == plain
    assert search_batch(batch(plain, first_ms=5, codec=codec, packed=packed), 0, 0, is_light=True) == (5, 0)


@pytest.mark.parametrize("between", [None, lambda: None], ids=["at once", "in stretches"])
@pytest.mark.parametrize("sizes", [(0, 1), (1_001, 1_001, 1_002), (GZIP_STRETCH_BYTES - 23, 5), (70_000, 3_000, 0)])
def test_gzip_members_are_joined_and_bounded_together(sizes, between):
    """A member with one stored block has 23 bytes more than its content, so some end where a piece of the input ends."""
    parts = [Random(size).randbytes(size) for size in sizes]
    packed = b"".join([gzip.compress(each, 0) for each in parts])
    assert decompress(GZIP, packed, max_bytes=sum(sizes), between=between) == b"".join(parts)
    with pytest.raises(ApiError, match="decompresses to more than"):
        decompress(GZIP, packed, max_bytes=sum(sizes) - 1, between=between)
    for damaged in (packed[:-1], packed + b"\0", packed + MEMBER[:12], packed[:-8] + struct.pack("<II", 1, 1)):
        with pytest.raises(CorruptionError):
            decompress(GZIP, damaged, between=between)
