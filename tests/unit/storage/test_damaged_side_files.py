"""The log serves every record whatever its indexes, epoch file and producer snapshots contain: they only save work."""

from __future__ import annotations

import asyncio
from functools import cache
from struct import pack

from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.record.header import read_header
from tests.support.example_counts import examples

SIDE_FILES = (".index", ".timeindex", ".snapshot", "leader-epoch-checkpoint")
SMALL = {"segment_bytes": 500, "index_interval_bytes": 100}
NUMBERS = st.one_of(st.integers(0, 40), st.integers(0, 600), st.sampled_from([(1 << 31) - 1, 1 << 31, (1 << 32) - 1]))


def entries(layout: str, *numbers: st.SearchStrategy[int]) -> st.SearchStrategy[bytes]:
    """A well-formed index whose entries may or may not be ascending."""
    every = st.lists(st.tuples(*numbers), max_size=6)
    return st.one_of(every, every.map(sorted)).map(lambda rows: b"".join(pack(layout, *row) for row in rows))


CONTENTS = st.one_of(
    entries(">II", NUMBERS, NUMBERS),
    entries(">qI", st.one_of(st.integers(990, 1_060), st.sampled_from([-1, 0, (1 << 63) - 1])), NUMBERS),
    st.binary(max_size=40),
)
"""Excludes a well-formed epoch history: the log trusts that, because no checksum covers the epoch of a batch."""


@cache
def whole(logs):
    """The files of a cleanly closed log, and its batches."""

    async def fill():
        disk = logs.disk()
        log = await logs.open(disk, **SMALL)
        batches = [logs.append(log, b"x" * 20, b"y", epoch=at // 10, timestamp=1_000 + 2 * at) for at in range(24)]
        await logs.flush(log, disk)
        log.close()
        return {name: disk.read_file(f"{logs.PATH}/{name}") for name in disk.list_dir(logs.PATH)}, batches

    return asyncio.run(fill())


@settings(max_examples=examples(40))
@given(data=st.data())
def test_each_record_is_found_whatever_stands_beside_the_log(logs, data):
    files, _ = whole(logs)
    names = [name for name in files if name.endswith(SIDE_FILES)]
    assert {name[name.find(".") :] for name in names if "." in name} >= {".index", ".timeindex"}
    others = data.draw(st.dictionaries(st.sampled_from(names), CONTENTS, min_size=1))
    asyncio.run(_opened(logs, others, asked=data.draw(st.integers(0, 47))))


async def _opened(logs, others: dict[str, bytes], *, asked: int) -> None:
    files, batches = whole(logs)
    disk = logs.disk()
    disk.make_dir(logs.PATH)
    for name, content in (files | others).items():
        if name.endswith(".timeindex"):
            content += files[name][-12:]  # lookups skip a segment based on its last entry, the largest timestamp
        disk.write_atomic(f"{logs.PATH}/{name}", content)
    log = await logs.open(disk, clean=True, recovery_point=48, **SMALL)
    assert (log.log_start_offset, log.log_end_offset, log.offline) == (0, 48, None)
    found = log.reads.read(asked, max_bytes=1, end=48) or await log.reads.read_cold(asked, max_bytes=1, end=48)
    assert read_header(found.records, 0).base_offset == asked // 2 * 2
    assert (log.reads.offset_for_timestamp(1_000 + asked, end=48) or ())[:2] == (1_000 + asked, asked)
    assert await logs.read_all(log) == batches
    logs.append(log, b"goes on", epoch=9)
    assert log.log_end_offset == 49
