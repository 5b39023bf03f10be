"""The names and bytes of objects: exact round trips, and no change goes unnoticed."""

from random import getrandbits

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.model.errors import CorruptionError, InvariantViolationError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.storage.replica.aborted import ROW, Aborted
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.tier import blocks, formats, names
from raftkafka.storage.tier.formats import Block, Entry, Manifest

NAME = "prefix/topics/00/0/0000000001-ab.index"
LONGS = st.integers(-1, (1 << 63) - 1)
BOUNDS = st.lists(st.integers(0, (1 << 63) - 1), min_size=2, max_size=6, unique=True).map(sorted)
EPOCHS = EpochHistory([(0, 0), (70_000, 1 << 40)])


def entries_between(bounds, number=5):
    return [Entry(f"{at}.index", *bounds[at : at + 2], number, number, number) for at in range(len(bounds) - 1)]


@given(BOUNDS, LONGS)
def test_a_manifest_and_an_index_survive_a_round_trip(bounds, number):
    manifest = Manifest(entries_between(bounds, number), EPOCHS)
    assert formats.decode_manifest(NAME, memoryview(formats.encode_manifest(NAME, manifest))) == manifest
    rows = [Block(at, at, each.start, each.end, 61, number, (1 << 32) - 1) for at, each in enumerate(manifest.entries)]
    aborted = [Aborted(number, each.start, each.end, each.end) for each in rows]
    content = formats.encode_index(NAME, rows, EPOCHS.entries(), b"".join(ROW.pack(*a) for a in aborted), b"producers")
    index = formats.decode_index(NAME, content)
    assert (index.blocks, index.epochs, list(index.aborted)) == (rows, EPOCHS, aborted)
    assert formats.decode_producers(NAME, content) == b"producers"


def harmed(content):
    yield from (content[:at] + bytes([content[at] ^ 1 << at % 8]) + content[at + 1 :] for at in range(len(content)))
    yield from (content[:size] for size in range(len(content)))
    yield content + b"\0"


@pytest.mark.parametrize("decode", [formats.decode_manifest, formats.decode_index, formats.decode_producers])
def test_every_changed_byte_and_another_name_are_noticed(decode):
    content = formats.encode_index(NAME, [Block(0, 0, 0, 1, 61, 1, 2)], EPOCHS.entries(), b"", b"producers")
    if decode is formats.decode_manifest:
        content = formats.encode_manifest(NAME, Manifest(entries_between([0, 4, 9]), EPOCHS))
    assert decode(NAME.replace("prefix", "copy"), content) == decode(NAME, content) or decode is formats.decode_index
    for name, each in [(NAME.replace("ab", "ac"), content), *[(NAME, each) for each in harmed(content)]]:
        with pytest.raises(CorruptionError):
            decode(name, each)


def test_every_changed_byte_of_a_block_is_noticed(logs):
    """The checksum of a batch leaves out its offset, length and epoch."""
    content = logs.fetched(7, 1, b"one", b"two") + logs.fetched(9, 1, b"three")
    [block] = blocks.split(content, 3)
    assert block[:6] == (3, 0, 7, 10, len(content), 1_001)
    assert blocks.checked(block, content) == content
    for each in harmed(content):
        with pytest.raises(CorruptionError, match="7 to 9"):
            blocks.checked(block, each)


def test_only_a_single_batch_exceeds_the_size_of_a_block(logs):
    sizes = [1, blocks.BLOCK_BYTES, 1, 1, blocks.BLOCK_BYTES // 2, blocks.BLOCK_BYTES // 2]
    content = b"".join(logs.fetched(offset, 0, bytes(size)) for offset, size in enumerate(sizes))
    found = blocks.split(content, 0)
    assert [(each.start, each.end) for each in found] == [(0, 1), (1, 2), (2, 5), (5, 6)]
    assert b"".join(blocks.checked(each, content[each.position :][: each.size]) for each in found) == content


@pytest.mark.parametrize("second", [3, 5])
def test_a_manifest_with_a_gap_or_an_overlap_is_never_written(second):
    with pytest.raises(InvariantViolationError):
        formats.encode_manifest(NAME, Manifest(entries_between([0, 4]) + entries_between([second, 9]), EPOCHS))


@given(st.binary(min_size=16, max_size=16), st.integers(0, (1 << 31) - 1), st.integers(0, (1 << 63) - 1))
def test_a_name_tells_its_partition_and_generation(topic_id, partition, generation):
    key, stem = TopicIdPartition(topic_id, partition), names.new_stem(generation, getrandbits)
    for suffix in (names.MANIFEST, names.PAGE, names.INDEX, ".0", ".128"):
        assert names.parse(f"{names.directory_of('prefix', key)}/{stem}{suffix}") == (key, stem, generation)


@pytest.mark.parametrize(
    "name", ["", "p/owner", "p/garbage/1-ab", "p/topics/ab/0/1-ab.0", f"p/topics/{'a' * 32}/0/x.0"]
)
def test_other_names_belong_to_no_partition(name):
    assert names.parse(name) is None
