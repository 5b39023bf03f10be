"""An excerpt has exactly the records that were asked for, as any reader of batches decodes them."""

from hypothesis import given
from hypothesis import strategies as st

from raftkafka.coordinators.shares import open_batches
from raftkafka.coordinators.shares.batches import Batches
from raftkafka.coordinators.shares.open_batches import OpenBatches
from raftkafka.record import excerpts
from raftkafka.record.build import encode_records
from raftkafka.record.compression import CODECS
from raftkafka.record.excerpts import IndexedBatch
from raftkafka.record.header import GZIP, HEADER_BYTES, iter_headers, read_header, set_log_append_time
from raftkafka.record.iterate import decode_records
from raftkafka.record.rewrite import rebuild


def batch_of(sizes, base=100, **options) -> bytes:
    rows = [(b"k", bytes([at % 251]) * size, 1_000 + at * 70, (("h", b"%d" % at),)) for at, size in enumerate(sizes)]
    return bytes(encode_records(rows, base_offset=base, **options))


def ranges_of(offsets) -> list[tuple[int, int]]:
    firsts, lasts = ([at for at in sorted(offsets) if at + step not in offsets] for step in (-1, 1))
    return list(zip(firsts, lasts, strict=True))


SIZES = st.lists(st.sampled_from([0, 20, 90, 9_000]), min_size=1, max_size=20)
OFFSETS = st.sets(st.integers(100, 119), min_size=1)


@given(SIZES, OFFSETS, OFFSETS, st.sampled_from(list(CODECS.values())), st.booleans())
def test_an_excerpt_and_an_excerpt_of_it_keep_their_records(sizes, first, second, codec, has_append_time):
    batch = bytearray(batch_of(sizes, compression=codec))
    if has_append_time:
        set_log_append_time(batch, 0, 5_000)
    for wanted in (first, second):  # the first excerpt is like a compacted batch
        before, cut = decode_records(batch), IndexedBatch(bytes(batch)).excerpt(ranges_of(wanted))
        expected = [each for each in before if each.offset in wanted]
        if cut == batch:
            assert codec or expected in (before, [])
        else:
            assert (decode_records(cut), len(cut) < len(batch)) == (expected, True)
        batch = cut


def test_a_batch_that_cannot_be_cut_stays_whole(monkeypatch):
    batch = batch_of([50, 50, 50])
    header, section = read_header(batch), batch[HEADER_BYTES:]
    first = IndexedBatch(batch).excerpt([(100, 100)])[HEADER_BYTES:]
    monkeypatch.setattr(excerpts, "UNFOLDED_BYTES_MAX", 100)
    odd = [rebuild(header, each, 3, 0, None) for each in (section[:-1], b"\1" + section[1:], first * 3)]
    for each in [*map(bytes, odd), batch_of([500, 0], compression=GZIP)]:
        assert IndexedBatch(each).excerpt([(101, 101)]) == each


@given(st.lists(SIZES, min_size=1, max_size=4), st.sets(st.integers(0, 79), min_size=1))
def test_a_response_has_each_batch_once_and_few_other_bytes(log, offsets):
    bases = [sum(map(len, log[:at])) for at in range(len(log) + 1)]
    wanted = {each % bases[-1] for each in offsets}
    batches = Batches(b"".join(batch_of(sizes, base) for sizes, base in zip(log, bases, strict=False)), 0, ())
    cache = OpenBatches()
    sent = b"".join(batches.containing(ranges_of(wanted), lambda *given_: cache.excerpt("owner", *given_)))
    got = [record for at, _ in iter_headers(sent) for record in decode_records(sent, at)]
    assert [each.offset for each in got if each.offset in wanted] == sorted(wanted)
    assert all(len(each.value) < 9_000 for each in got if each.offset not in wanted)


def test_open_batches_are_bounded_and_end_with_their_last_record(monkeypatch):
    monkeypatch.setattr(open_batches, "BYTES_MAX", 25_000)
    cache, batch = OpenBatches(), memoryview(batch_of([1_000] * 10))
    for owner in "abc":
        cache.excerpt(owner, batch, [(100, 100)])
    assert [cache.at(owner, 105) is not None for owner in "abc"] == [True, True, False]
    monkeypatch.setattr(open_batches, "STALE_AFTER", 2)
    cache.excerpt("c", batch, [(101, 101)])
    assert [cache.at(owner, 105) is not None for owner in "abc"] == [False, True, True]
    for owner in "bc":
        cache.excerpt(owner, batch, [(109, 109)])
    assert cache.size_bytes == 0
