"""Plays one history on both brokers, and brings its two logs to rest.

The logs get the same batches at the same offsets. Their segments roll at different offsets, and their cleaners run at
different moments. A log is *at rest* once a cleaning of all its batches has changed nothing.

A cleaner keeps an empty batch where it marks a boundary: at the end of the cleaned range, and in raftkafka also at the
start of a leader epoch. No generated batch lies on these. A log begins with a record that is never superseded, and ends
with *ticks*, which are records of one key that each begin a segment. A tick that has gone proves a cleaning.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable
from typing import Any, Final

from raftkafka.model.errors import ErrorCode
from tests.conformance.histories.batches import keyed_batch
from tests.conformance.histories.client import Client, error
from tests.conformance.histories.compaction.history import TOPIC, History, Write
from tests.conformance.histories.compaction.remains import Batch, Remains, described
from tests.conformance.histories.step import Step
from tests.conformance.histories.steps.produce import PLAIN
from tests.conformance.histories.steps.topics import TIMEOUT_MS, until_served
from tests.support.protocol.kafka_connections import Broker, settled

_FIRST: Final = Write(PLAIN, [("first", "stays")])
TICK: Final = Write(PLAIN, [("tick", "tock")])
_CLEANINGS_MAX: Final = 10
_BYTES_MAX: Final = 1 << 20


class Log:
    """The partition of a history on one broker."""

    def __init__(self, broker: Broker, name: str = "") -> None:
        self.client = Client(broker)
        self.name = name or self.client.name(TOPIC)

    async def create(self, history: History) -> None:
        configs = {
            "cleanup.policy": "compact",
            "min.cleanable.dirty.ratio": "0",
            "segment.ms": str(history.segment_ms),
            "delete.retention.ms": str(history.delete_retention_ms),
        }
        row = {"name": self.name, "num_partitions": 1, "replication_factor": 1, "assignments": []}
        row["configs"] = [{"name": name, "value": value} for name, value in configs.items()]
        [found] = (await self.client.ask("CreateTopics", 7, topics=[row], timeout_ms=TIMEOUT_MS)).topics
        assert not found.error_code, found
        await until_served(self.client, TOPIC, 1)

    async def delete(self) -> None:
        await self.client.ask("DeleteTopics", 5, topic_names=[self.name], timeout_ms=TIMEOUT_MS)

    async def play(self, step: Step) -> None:
        answer = await step.play(self.client)
        assert all(code == "NONE" for field, code in answer.items() if field.endswith("error")), (step, answer)

    async def write(self, write: Write, time_ms: int) -> int:
        """Return the offset of the batch, whose records have falling timestamps, or -1 if its sequence is refused.

        That happens to an expired producer of which the partition has seen only a marker since.
        """
        client, sequences = self.client, self.client.producers[write.producer].sequences
        place = (*client.identity(write.producer), TOPIC)
        writer = (-1, -1, -1) if write.producer == PLAIN else (*place[:2], sequences.get(place, 0))
        rows = [(time_ms - at, key.encode(), value and value.encode()) for at, (key, value) in enumerate(write.records)]
        batch = keyed_batch(rows, writer=writer, transactional=write.is_transactional, compression=write.compression)
        response = await client.ask(
            "Produce",
            write.version,
            transactional_id=client.name(write.producer) if write.is_transactional else None,
            acks=-1,
            timeout_ms=TIMEOUT_MS,
            topic_data=[{"name": self.name, "partition_data": [{"index": 0, "records": batch}]}],
        )
        [found] = response.responses[0].partition_responses
        if found.error_code == ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
            return -1
        assert not found.error_code, (client.broker.address, write, error(found.error_code))
        sequences[place] = writer[2] + len(write.records)
        return found.base_offset

    async def producers(self) -> list[str]:
        """The producers that have not expired."""
        response = await self.client.ask("DescribeProducers", 0, topics=[{"name": self.name, "partition_indexes": [0]}])
        return sorted(
            [self.client.label(each.producer_id) for each in response.topics[0].partitions[0].active_producers]
        )

    async def batches(self, start: int, end: int) -> list[Batch]:
        """What a `read_committed` consumer gets of the batches from `start` to before `end`."""
        found: list[Batch] = []
        while start < end:
            row = await self._fetch(start)
            assert not row.error_code, error(row.error_code)
            more = described(self.client, bytes(row.records or b""), row.aborted_transactions or [])
            assert more, f"a fetch at offset {start} returns nothing, although the log ends at {row.high_watermark}"
            found += more
            start = more[-1].last + 1
        return [each for each in found if each.first < end]

    async def _fetch(self, offset: int) -> Any:
        rows = [{"topic": self.name, "partitions": [{"fetch_offset": offset, "partition_max_bytes": _BYTES_MAX}]}]
        values = {"replica_id": -1, "max_wait_ms": 0, "min_bytes": 0, "max_bytes": _BYTES_MAX, "isolation_level": 1}
        return (await self.client.ask("Fetch", 12, session_epoch=-1, topics=rows, **values)).responses[0].partitions[0]

    async def remains(self, ticks: range) -> Remains:
        """`ticks` has the offsets of the ticks with which the log ends."""
        batches = await self.batches(0, ticks.stop)
        found = await self.client.ask("DescribeLogDirs", 4, topics=[{"topic": self.name, "partitions": [0]}])
        [size_bytes] = [
            each.partition_size for row in found.results for topic in row.topics for each in topic.partitions
        ]
        return Remains(
            batches=[each for each in batches if each.first not in ticks],
            producers=await self.producers(),
            unsent_bytes=size_bytes - sum([each.size_bytes for each in batches]),
        )

    async def until_removed(self, offset: int) -> None:
        await settled(
            "a cleaning",
            lambda: self.batches(offset, offset + 1),
            lambda found: not any(each.content for each in found),
        )


class EqualLogs:
    """The logs of one history, one on each broker."""

    def __init__(self, history: History, *logs: Log) -> None:
        self.history = history
        self.logs = logs
        self._time_ms = 0

    async def create(self) -> None:
        await asyncio.gather(*[each.create(self.history) for each in self.logs])
        await self._write(_FIRST)

    async def delete(self) -> None:
        await asyncio.gather(*[each.delete() for each in self.logs])

    async def play(self, steps: Iterable[Write | Step]) -> None:
        for step in steps:
            if isinstance(step, Write):
                await self._write(step)
            else:
                await asyncio.gather(*[each.play(step) for each in self.logs])

    async def until_producers_expire(self) -> None:
        for log in self.logs:
            await settled("the expiry of producers", log.producers, lambda found: not found)

    async def at_rest(self) -> list[Remains]:
        first = tick = await self._tick()
        before = None
        for _ in range(_CLEANINGS_MAX):
            await self._tick()  # it supersedes the earlier tick, once the next one has closed its segment
            superseded, tick = tick, await self._tick()
            await asyncio.gather(*[each.until_removed(superseded) for each in self.logs])
            found = await asyncio.gather(*[each.remains(range(first, tick + 1)) for each in self.logs])
            if found == before:
                return found
            before = found
        raise AssertionError(f"a log still changes after {_CLEANINGS_MAX} cleanings")

    async def _tick(self) -> int:
        self._time_ms = max(self._time_ms, _now_ms()) + self.history.segment_ms + 1
        return await self._write(TICK)

    async def _write(self, write: Write) -> int:
        self._time_ms = max(self._time_ms, _now_ms())
        offsets = await asyncio.gather(*[each.write(write, self._time_ms) for each in self.logs])
        assert len(set(offsets)) == 1, f"{write} has the offsets {offsets} on the brokers"
        return offsets[0]


def _now_ms() -> int:
    return time.time_ns() // 1_000_000
