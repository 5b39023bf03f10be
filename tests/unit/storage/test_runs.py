"""The compiled verification of runs gives the results of the Python one, in memory and from a file."""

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
from raftkafka.replica.epochs import EpochHistory
from raftkafka.storage.read.runs import IS_COMPILED, rules_of, sound_run_in_python
from tests.support.example_counts import examples

_runs = pytest.importorskip("raftkafka.compiled.io._runs")

PIECE_BYTES = 256 << 10
NOISE = random.Random(1).randbytes(3 * PIECE_BYTES)
EPOCHS = EpochHistory([(2, 0), (3, 12), (7, 15), (8, 30)])
SIZES = st.integers(0, 700) | st.integers(PIECE_BYTES - 200, PIECE_BYTES) | st.integers(0, len(NOISE))


def batch(base, count, size):
    checked = struct.pack(">hi34x", 0, count - 1) + NOISE[:size]
    return struct.pack(">qiibI", base, len(checked) + 9, EPOCHS.epoch_at(base), 2, crc32c(checked)) + checked


@st.composite
def logs(draw):
    """Batches with gaps and flipped bits, and rules that they may or may not meet."""
    content, starts = bytearray(), []
    first = offset = draw(st.integers(0, 20))
    for gap, count, size in draw(st.lists(st.tuples(st.sampled_from([0] * 7 + [3]), st.integers(1, 6), SIZES))):
        starts.append(len(content))
        content += batch(offset + gap, count, size)
        offset += gap + count
    if starts and draw(st.booleans()):
        at = draw(st.integers(0, len(content) - 1) | st.sampled_from([each + n for each in starts for n in range(27)]))
        content[at] ^= 1 << draw(st.integers(0, 7))
    end = draw(st.just(offset) | st.integers(0, offset + 1))
    gaps_below = draw(st.sampled_from([0, offset, max(0, offset - 1)]))
    size = draw(st.just(len(content)) | st.integers(0, len(content)))
    return bytes(content), size, rules_of(first, end, gaps_below, EPOCHS)


@pytest.mark.long
@settings(max_examples=examples(2000), deadline=None)
@given(logs())
def test_the_twins_agree(log):
    content, size, rules = log
    run = sound_run_in_python(content[:size], rules)
    assert _runs.sound_run(memoryview(content)[:size], rules) == run
    with tempfile.TemporaryFile(buffering=0) as file:
        file.write(b"abc" + content)
        read, expected = (file.fileno(), 3, size, rules), (run, content[: run[0]])
        assert _runs.results(_runs.prepare((read,), True), True) == [expected]
        unkept = None if run[4] else (run, b"")  # A region has no empty batches.
        assert _runs.results(_runs.prepare((read, read), False), True) == [unkept] * 2
        assert _runs.read_cached(read, False) in (unkept, None)
        assert _runs.read_cached(read, True) in (expected, None)  # some file systems do not tell what is cached


@pytest.mark.parametrize("sound_run", [sound_run_in_python, _runs.sound_run])
def test_every_flipped_bit_ends_the_run(sound_run):
    first, second = batch(10, 2, 5), batch(12, 1, 9)
    rules = rules_of(10, 13, 0, EPOCHS)
    assert sound_run(first + second, rules)[:3] == (len(first + second), 10, 13)
    for bit in range(8 * len(second)):
        damaged = bytearray(second)
        damaged[bit // 8] ^= 1 << bit % 8
        assert sound_run(first + damaged, rules)[:3] == (len(first), 10, 12)


def test_checksums_of_all_lengths():
    rules = rules_of(0, 1, 0, EPOCHS)
    for size in [*range(900), *range(12_200, 12_400)]:
        assert _runs.sound_run(batch(0, 1, size), rules)[0] == 61 + size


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
        _runs.sound_run(b"", rules)


@pytest.mark.skipif(not IS_COMPILED, reason="only compiled reads give regions")
async def test_the_age_of_a_region_includes_the_wait_for_the_other_reads(tmp_path):
    size = (tmp_path / "log").write_bytes(batch(0, 1, 5))
    with closing(OsDisk()) as disk, closing(disk.open(str(tmp_path / "log"))) as file:
        reading = disk.read_runs([(file, 0, size, rules_of(0, 1, 0, EPOCHS))], as_regions=True)
        submitted_at = time.monotonic()
        [(_, region)] = await reading
        assert region.verified_at <= submitted_at
