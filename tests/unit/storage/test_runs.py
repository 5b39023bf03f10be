"""The verification of runs finds what the log's author has put there, in memory and from a file."""

from __future__ import annotations

import errno
import os
import random
import struct
import tempfile
import time
from contextlib import closing

import pytest
from crc32c import crc32c
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.adapters.disk.run_loop import StretchRead, read_all
from raftkafka.storage.read.runs import DAMAGED, RunCheck, rules_of, run_in
from raftkafka.storage.replica.epochs import EpochHistory
from tests.support.example_counts import examples

PIECE_BYTES = 256 << 10
NOISE = random.Random(1).randbytes(3 * PIECE_BYTES)
EPOCHS = EpochHistory([(2, 0), (3, 12), (7, 15), (8, 30)])
SIZES = st.integers(0, 700) | st.integers(PIECE_BYTES - 200, PIECE_BYTES) | st.integers(0, len(NOISE))


def batch(base, count, size):
    checked = struct.pack(">hi34x", 0, count - 1) + NOISE[:size]
    return struct.pack(">qiibI", base, len(checked) + 9, EPOCHS.epoch_at(base), 2, crc32c(checked)) + checked


@st.composite
def logs(draw):
    """Batches with gaps and a damaged one, rules that they may or may not meet, and the run that they must give."""
    shapes = draw(st.lists(st.tuples(st.sampled_from([0] * 7 + [3]), st.integers(1, 6), SIZES)))
    first = offset = draw(st.integers(0, 20))
    log_end = first + sum(gap + count for gap, count, _ in shapes)
    end = draw(st.just(log_end) | st.integers(0, log_end + 1))
    gaps_below = draw(st.sampled_from([0, log_end, max(0, log_end - 1)]))
    total = sum(61 + size for _, _, size in shapes)
    limit = draw(st.just(total) | st.integers(0, total))
    damaged = draw(st.none() | st.integers(0, len(shapes)))
    content, sound, following = bytearray(), [], None
    for at, (gap, count, size) in enumerate(shapes):
        room, base, offset = limit - len(content), offset + gap, offset + gap + count
        content += batch(base, count, size)
        content[-1] ^= at == damaged
        reasons = [
            (room < 61, 61),
            (gap and offset > gaps_below, DAMAGED),
            (room < 61 + size, 61 + size),
            (at == damaged, DAMAGED),
            (offset > end, 0),
        ]
        if following is None and (following := next((each for holds, each in reasons if holds), None)) is None:
            sound.append((base, offset, 61 + size))
    offsets, sizes = (sound[0][0], sound[-1][1]) if sound else (first, first), [size for _, _, size in sound]
    run = sum(sizes), *offsets, 61 if following is None else following, sizes.count(61)
    return bytes(content), limit, rules_of(first, end, gaps_below, EPOCHS), run


@settings(max_examples=examples(300), deadline=None)
@given(logs())
def test_a_run_ends_before_the_first_batch_that_breaks_a_rule(log):
    content, size, rules, run = log
    assert run_in(memoryview(content)[:size], rules) == run
    with tempfile.TemporaryFile(buffering=0) as file:
        file.write(b"abc" + content)
        kept, unkept = (run, content[: run[0]]), None if run[4] else (run, b"")  # A region has no empty batches.
        scratch = bytearray(size)
        for may_wait in (True, False):
            reads = [StretchRead(file.fileno(), 3, size, rules, each) for each in (None, scratch, scratch)]
            read_all(reads, may_wait)
            if may_wait or not any(each.error for each in reads):  # some file systems do not tell what is cached
                assert [each.take() for each in reads] == [kept, unkept, unkept]


def test_a_run_continues_in_the_next_window():
    first, second, check = batch(11, 1, 5), batch(12, 2, 9), RunCheck()
    check.begin_by_rules(rules_of(11, 14, 0, EPOCHS))
    assert check.extend(b"ab" + first + second, 2, len(first + second) - 1) == len(first)
    assert check.following == len(second)
    assert check.extend(second, 0, len(second)) == len(second)
    assert check.run() == (len(first + second), 11, 14, 61, 0)
    check.begin(12, 14, 0, 2)
    assert check.extend(second, 0, len(second)) == 0, "the epochs of the last run are forgotten"
    for at, size in [(-1, 1), (0, -1), (1, len(second))]:
        with pytest.raises(IndexError):
            check.extend(second, at, size)


@pytest.mark.parametrize(("base", "following"), [(2**63 - 1, DAMAGED), (-(2**63), DAMAGED), (2**63 - 3, 61)])
def test_offsets_at_the_limits_do_not_overflow(base, following):
    content = base.to_bytes(8, signed=True) + batch(30, 2, 5)[8:]
    assert run_in(content, rules_of(30, 2**63 - 1, 2**63 - 1, EPOCHS))[3] == following


async def test_more_stretches_than_python_can_nest_calls_are_read(tmp_path):
    size = (tmp_path / "log").write_bytes(batch(0, 1, 5))
    with closing(OsDisk()) as disk, closing(disk.open(str(tmp_path / "log"))) as file:
        reads = await disk.read_runs([(file, 0, size, rules_of(0, 1, 0, EPOCHS))] * 1_100)
    assert reads == [((size, 0, 1, 61, 0), batch(0, 1, 5))] * 1_100


def test_every_flipped_bit_ends_the_run():
    first, second = batch(10, 2, 5), batch(12, 1, 9)
    rules = rules_of(10, 13, 0, EPOCHS)
    assert run_in(first + second, rules)[:3] == (len(first + second), 10, 13)
    for bit in range(8 * len(second)):
        damaged = bytearray(second)
        damaged[bit // 8] ^= 1 << bit % 8
        assert run_in(first + damaged, rules)[:3] == (len(first), 10, 12)


def test_checksums_of_all_lengths():
    rules = rules_of(0, 1, 0, EPOCHS)
    for size in [*range(900), *range(12_200, 12_400)]:
        assert run_in(batch(0, 1, size), rules)[0] == 61 + size


async def test_each_stretch_reports_its_own_failure(tmp_path):
    first, second, rules = batch(0, 1, 5), batch(1, 1, 50), rules_of(0, 2, 0, EPOCHS)
    (tmp_path / "log").write_bytes(first + second[:-1])
    with closing(OsDisk()) as disk, (tmp_path / "log").open("ab") as only_writes:
        files = [disk.open(only_writes.name) for _ in range(3)]
        os.dup2(only_writes.fileno(), files[0].descriptor)
        files[1].close()
        reading = disk.read_runs([(file, 0, len(first + second), rules) for file in files])
        for file in files:
            file.close()
        failed, closed, short = await reading
    assert str(failed) == f"cannot read {only_writes.name}: {os.strerror(errno.EBADF)}"
    assert str(closed) == f"{only_writes.name} is closed"
    assert short == ((len(first), 0, 1, len(second), 0), first)
    assert [file.descriptor for file in files] == [-1] * 3


@pytest.mark.parametrize("rules", [b"", bytes(40), struct.pack("=4q", -1, 0, 0, 0), bytearray(32)])
def test_malformed_rules_are_refused(rules):
    with pytest.raises(ValueError, match="malformed"):
        run_in(b"", rules)


async def test_the_age_of_a_region_includes_the_wait_for_the_other_reads(tmp_path):
    size = (tmp_path / "log").write_bytes(batch(0, 1, 5))
    with closing(OsDisk()) as disk, closing(disk.open(str(tmp_path / "log"))) as file:
        reading = disk.read_runs([(file, 0, size, rules_of(0, 1, 0, EPOCHS))], as_regions=True)
        submitted_at = time.monotonic()
        [(_, region)] = await reading
        assert region.verified_at <= submitted_at
