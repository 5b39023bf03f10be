"""The APIs that write and read logs, each naming every partition."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import partial
from typing import Any

from benchmarks.stalls.contents import adopt_topics, batch, create_topics, list_offsets, produce, writable
from benchmarks.stalls.links import demand, levels
from benchmarks.stalls.row import Row, ask, in_protocols, nothing
from benchmarks.stalls.scene import PATIENCE_MS, Scene
from raftkafka.model.api.delete_records import DeleteRecords, DeleteRecordsPartition
from raftkafka.model.api.fetch import Fetch, FetchPartition
from raftkafka.model.api.offsets import ListOffsets, OffsetForLeaderEpoch, OffsetForLeaderEpochPartition
from raftkafka.model.api.produce import Produce
from raftkafka.model.api.producers import DescribeProducers, ProducersPartition
from raftkafka.model.errors import ErrorCode
from raftkafka.record.build import encode_values
from raftkafka.record.header import NO_COMPRESSION, ZSTD


def each(scene: Scene, kind: type, **fields: Any) -> tuple[Any, ...]:
    return tuple([kind(**partition, **fields) for partition in scene.partitions()])


def written(scene: Scene) -> int:
    return len(writable(scene))


def values(responses: Any, field: str) -> list[Any]:
    """The values of a field at any depth."""
    return [each[field] for level in levels(responses) for each in level if type(each) is dict and field in each]


async def new_partition(scene: Scene, *configs: tuple[str, str]) -> dict[str, Any]:
    topic = {scene.fresh("slog"): 1}
    await scene.operator.ask(create_topics(topic, *configs))
    return (await adopt_topics(scene, topic))[0]


async def fetch(scene: Scene, timestamp: int = -2, **fields: int) -> Fetch:
    """From the start of each log, or from its end with `timestamp` -1."""
    found = (await scene.operator.ask(list_offsets(scene.partitions(), timestamp)))["partitions"]
    rows = [
        FetchPartition(topic_id=at["topic_id"], partition=at["partition"], fetch_offset=at["offset"]) for at in found
    ]
    return Fetch(partitions=tuple(rows), **fields)


async def _fetch_twice(scene: Scene) -> list[Fetch]:
    """A connection's first response has at most 1 MiB of records, which is too little for all partitions."""
    return [await fetch(scene)] * 2


async def _fetch_at_the_end(scene: Scene, protocol: str) -> None:
    """The exchange admits a connection's first request, and the driver takes the next one directly."""
    waiting, [link] = await fetch(scene, -1, max_wait_ms=20), await scene.links(protocol, 1)
    await link.ask(waiting)
    await scene.measure([(link, [waiting])])


async def _one_append_wakes_all(scene: Scene, protocol: str) -> None:
    """Each consumer waits at the end of 100 partitions, and all get the same record."""
    partition = await new_partition(scene)
    await scene.operator.ask_all([produce([partition], batch(scene))] * 2)
    others = await fetch(scene, -1, max_wait_ms=PATIENCE_MS)
    end = (await scene.operator.ask(list_offsets([partition], -1)))["partitions"][0]["offset"]
    waiting = replace(others, partitions=(*others.partitions[:99], FetchPartition(**partition, fetch_offset=end)))
    links = await scene.links(protocol, scene.crowd)
    await asyncio.gather(*[link.ask(replace(waiting, max_wait_ms=0)) for link in links])
    frame = links[0].encode(waiting)
    fetching = asyncio.gather(*[link.exchange([frame]) for link in links])
    await scene.rest()
    demand(not fetching.done(), "the fetches do not wait")
    async with scene.measured():
        await scene.operator.ask(produce([partition], batch(scene)))
        await fetching


def delete_records(scene: Scene) -> DeleteRecords:
    return DeleteRecords(partitions=each(scene, DeleteRecordsPartition, offset=-1), timeout_ms=PATIENCE_MS)


async def _backlog(scene: Scene) -> Fetch:
    """A response of 50 MB at the whole size, the most that a consumer asks for by default."""
    partition = await new_partition(scene)
    await scene.operator.ask_all([produce([partition], batch(scene, 50, 1_000))] * max(1, scene.size // 10))
    return Fetch(partitions=(FetchPartition(**partition, fetch_offset=0, max_bytes=50 << 20),))


async def _large_produce(scene: Scene) -> Produce:
    """95 MB at the whole size; a request may have 100 MiB."""
    topic = {scene.fresh("slog"): max(1, scene.size // 100)}
    await scene.operator.ask(create_topics(topic))
    return produce(await adopt_topics(scene, topic), batch(scene, 8_600))


async def _bad_records(scene: Scene, *, batches: int, records: int, compression: int) -> Produce:
    """Records without a key, for a compacted topic."""
    partition = await new_partition(scene, ("cleanup.policy", "compact"), ("max.message.bytes", str(8 << 20)))
    keyless = encode_values([b""] * records, timestamp_ms=scene.now_ms(), compression=compression)
    return produce([partition] * batches, memoryview(keyless))


def _with_bad_records() -> list[Row]:
    def one_batch(scene: Scene, compression: int = NO_COMPRESSION) -> Any:
        return _bad_records(scene, batches=1, records=40 * scene.size, compression=compression)

    def many_batches(scene: Scene) -> Any:
        return _bad_records(scene, batches=scene.size, records=200, compression=ZSTD)

    refused = partial(ask, Produce, allowed=[ErrorCode.INVALID_RECORD], only="kafka")
    return [
        *refused(one_batch, "400,000 bad records", items=lambda s: 40 * s.size),
        *refused(partial(one_batch, compression=ZSTD), "400,000 bad records, zstd", items=lambda s: 40 * s.size),
        *refused(many_batches, "bad records in every batch", items=lambda s: 100 * s.size),
    ]


async def _many_producers(scene: Scene) -> DescribeProducers:
    partition = await new_partition(scene)
    batches = [batch(scene, producer_id=10**6 + at, producer_epoch=0, base_sequence=0) for at in range(scene.size)]
    await scene.operator.ask_all([produce([partition], records) for records in batches])
    return DescribeProducers(partitions=(ProducersPartition(**partition),))


def _per_partition(variant: str, **row: Any) -> list[Row]:
    def named(text: str) -> str:
        return ", ".join(filter(None, [text, variant]))

    return [
        *ask(Produce, lambda s: produce(writable(s), batch(s)), variant, items=written, **row),
        *ask(Fetch, _fetch_twice, variant, check=lambda s, got: all(values(got[-1:], "records")), **row),
        *ask(Fetch, lambda s: fetch(s, session_epoch=0), named("new session"), **row),
        *ask(Fetch, lambda s: fetch(s, -1, max_wait_ms=100), named("waits in vain"), **row),
        *in_protocols(Fetch, _fetch_at_the_end, named("at the end"), **(row | {"only": "kafka"})),
        *ask(ListOffsets, lambda s: list_offsets(s.partitions()), variant, **row),
        *ask(
            ListOffsets,
            lambda s: list_offsets(s.partitions(), 1),
            named("by time"),
            check=lambda s, got: min(values(got, "offset")) >= 0,
            **row,
        ),
        *ask(
            OffsetForLeaderEpoch,
            lambda s: OffsetForLeaderEpoch(partitions=each(s, OffsetForLeaderEpochPartition, leader_epoch=0)),
            variant,
            **row,
        ),
        *ask(DescribeProducers, lambda s: DescribeProducers(partitions=each(s, ProducersPartition)), variant, **row),
        *ask(
            DeleteRecords,
            delete_records,
            variant,
            check=lambda s, got: min(values(got, "low_watermark")) > 0,
            spends=("records",),
            **row,
        ),
    ]


ROWS = [
    *_per_partition(""),
    *ask(Produce, _large_produce, "95 MB", items=lambda s: s.size // 100),
    *_with_bad_records(),
    *ask(Fetch, _backlog, "50 MB", items=nothing, check=lambda s, got: len(*values(got, "records")) >= 4_000 * s.size),
    *in_protocols(Fetch, _one_append_wakes_all, "one append wakes all clients", only="kafka"),
    *ask(DescribeProducers, _many_producers, "of one partition"),
    *_per_partition("one topic", only="kafka", needs=("wide",)),
]
