"""`rk consume --last` finds the newest records across offsets without records, and reads little else."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from types import SimpleNamespace

import pytest

from raftkafka.cli.commands.consume.last import last_records
from raftkafka.client.types import TopicPartition

BILLION = 10**9
T0, T1 = TopicPartition("t", 0), TopicPartition("t", 1)


class Logs:
    """A consumer of partitions with records at these offsets. A record's timestamp is its offset."""

    def __init__(self, offsets: dict[TopicPartition, Sequence[int]], end: int) -> None:
        self.offsets = offsets
        self.end = end
        self.positions: dict[TopicPartition, int] = {}
        self.assigned: list[TopicPartition] = []
        self.polled = 0

    async def beginning_offsets(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        return dict.fromkeys(partitions, 0)

    def assign(self, partitions: Iterable[TopicPartition]) -> None:
        self.assigned = list(partitions)

    def seek(self, partition: TopicPartition, offset: int) -> None:
        self.positions[partition] = offset

    async def position(self, partition: TopicPartition) -> int:
        return self.positions[partition]

    async def poll(self, timeout_ms: int) -> dict[TopicPartition, list[SimpleNamespace]]:
        found = {}
        for each in self.assigned:
            first = bisect_left(self.offsets[each], self.positions[each])
            offsets = self.offsets[each][first : first + 50]
            self.positions[each] = offsets[-1] + 1 if offsets else self.end
            self.polled += len(offsets)
            found[each] = [SimpleNamespace(offset=offset, timestamp_ms=offset) for offset in offsets]
        return found


@pytest.mark.parametrize("count", [1, 2, 70])
@pytest.mark.parametrize(
    "offsets",
    [
        range(200_000),
        range(0, BILLION, 5_000),
        [*range(200_000), BILLION],
        [*range(100_000), *range(BILLION, BILLION + 30), 3 * BILLION - 1],
        [3],
        [],
    ],
    ids=["restored", "compacted", "one new record", "restored twice", "one record", "none"],
)
async def test_the_last_records_behind_a_long_gap_are_found_without_reading_the_whole_log(offsets, count):
    logs = Logs({T0: offsets, T1: []}, end=3 * BILLION)
    found = await last_records(logs, count, {T0: logs.end, T1: logs.end})
    assert [record.offset for _, record in found] == list(offsets[-count:])
    assert logs.polled < 15_000
