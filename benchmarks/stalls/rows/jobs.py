"""The background jobs of one node, each with work in every partition, group or transaction."""

from __future__ import annotations

import asyncio
import operator
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any

from benchmarks.stalls.contents import (
    alter_topics,
    batch,
    list_offsets,
    names,
    once_loaded,
    produce,
    writable,
    write_all,
)
from benchmarks.stalls.links import demand
from benchmarks.stalls.row import Row, job
from benchmarks.stalls.rows.records import delete_records, each, fetch, new_partition, values
from benchmarks.stalls.rows.transactions import producers
from benchmarks.stalls.scene import PATIENCE_MS, Scene, until
from raftkafka.model.api.committed_offsets import OffsetFetch, OffsetFetchGroup
from raftkafka.model.api.group_members import JoinGroup, JoinGroupProtocol
from raftkafka.model.api.groups import ListGroups
from raftkafka.model.api.producers import DescribeProducers, ProducersPartition
from raftkafka.model.api.transactions import AddPartitionsToTxn, DescribeTransactions, ListTransactions, TxnTopic
from raftkafka.storage.directory.state_format import STATE_FILES
from raftkafka.storage.directory.state_format import decode as decode_state
from raftkafka.storage.journal.layout import JOURNAL_FILE, PAGE_BYTES

EXPIRED_DAYS = 8
"""More than the default retention of records, offsets and ids, and than the default age of a segment."""

Step = Callable[[Scene], Awaitable[Any]]


def ordered(name: str, *order: str, before: Step | None = None, check: Step | None = None, **row: Any) -> Row:
    """A job that the probe starts. Without an `order`, it is the periodic duty `name`."""

    async def play(scene: Scene) -> None:
        if before is not None:
            await before(scene)
        async with scene.measured():
            await scene.node.order(*(order or ("duty", name)))
        demand(check is None or await check(scene), "the job has not done its work")

    return job(name, play, **row)


async def _write_unsynced(scene: Scene) -> None:
    await scene.operator.ask(replace(produce(writable(scene), batch(scene)), acks=1))


async def _release_journal(scene: Scene) -> None:
    def released() -> bytes:
        with (scene.node.home / "logs" / JOURNAL_FILE).open("rb") as file:
            return file.read(PAGE_BYTES)

    await write_all(scene)
    async with scene.measured():
        await write_all(scene)
        head = released()
        await scene.node.order("duty", "recovery point checkpoint")
    demand(released() != head, "the job has not done its work")


def _checkpoint(name: str, field: str, before: Step = write_all) -> Row:
    async def lists_all(scene: Scene) -> bool:
        path = scene.node.home / "logs" / STATE_FILES[0]
        logs = decode_state(path.read_bytes(), str(path)).logs
        return sum(1 for log in logs.values() if getattr(log, field)) >= scene.size

    return ordered(name, before=before, check=lists_all)


async def _trim(scene: Scene) -> None:
    await scene.operator.ask(delete_records(scene))
    await write_all(scene)


async def _age(scene: Scene) -> None:
    await scene.pass_days(EXPIRED_DAYS)


async def _logs_are_empty(scene: Scene) -> bool:
    starts, ends = await scene.operator.ask_all([list_offsets(scene.partitions(), at) for at in (-2, -1)])
    return values(starts, "offset") == values(ends, "offset")


async def _idle_producers(scene: Scene) -> None:
    await write_all(scene, producer_id=10**7, producer_epoch=0, base_sequence=0)
    await scene.node.order("duty", "producer id expiration")  # the first pass after a write keeps the producer
    await _age(scene)


async def _no_idle_producer(scene: Scene) -> bool:
    described = await scene.operator.ask(DescribeProducers(partitions=each(scene, ProducersPartition)))
    return 10**7 not in values(described, "producer_id")


async def _no_offsets(scene: Scene) -> bool:
    groups = tuple([OffsetFetchGroup(group_id=name) for name in names("g", scene.size)])
    return not values(await scene.operator.ask(OffsetFetch(groups=groups)), "committed_offset")


async def _no_ids(scene: Scene) -> bool:
    listed = values(await scene.operator.ask(ListTransactions()), "transactional_id")
    return set(listed).isdisjoint(names("x", scene.size))


async def _first_offsets(scene: Scene, partitions: list[dict[str, Any]]) -> list[int]:
    return values(await scene.operator.ask(list_offsets(partitions, 1)), "offset")


async def _compact_one(scene: Scene) -> None:
    """A million records at the whole size, of 1,000 keys."""
    partition = await new_partition(scene, ("cleanup.policy", "compact"))
    batches = max(2, scene.size // 10)
    await scene.operator.ask_all([produce([partition], batch(scene, 1_000, 20))] * batches)
    await _age(scene)
    await scene.operator.ask(produce([partition], batch(scene)))
    async with scene.measured():
        await scene.node.order("duty", "compaction")
    demand(await _first_offsets(scene, [partition]) == [1_000 * (batches - 1)], "the log is not compacted")


async def _compact_all(scene: Scene) -> None:
    await alter_topics(scene, {"cleanup.policy": "compact"})
    for step in (write_all, _age, write_all):
        await step(scene)
    before = await _first_offsets(scene, scene.partitions())
    async with scene.measured():
        await scene.node.order("duty", "compaction")
    after = await _first_offsets(scene, scene.partitions())
    demand(all(map(operator.lt, before, after, strict=False)), "the logs are not compacted")
    await alter_topics(scene, {"cleanup.policy": None})


async def _snapshot(scene: Scene) -> None:
    file = scene.node.home / "logs" / "__cluster_metadata" / "snapshot"

    def stamp() -> int:
        return file.stat().st_mtime_ns if file.exists() else 0

    await new_partition(scene)  # an entry that no snapshot has yet
    earlier = stamp()
    async with scene.measured():
        await scene.node.order("snapshot")
        await until(lambda: asyncio.to_thread(lambda: stamp() != earlier))


async def _sessions_end(scene: Scene) -> None:
    """Each group has one member, which joins and is not heard from again."""
    fields = {"protocol_type": "other", "protocols": (JoinGroupProtocol(name="any", metadata=b""),)}
    ids = [scene.fresh("sg") for _ in range(scene.size)]
    joins = [JoinGroup(group_id=name, session_timeout_ms=500, group_instance_id="one", **fields) for name in ids]

    async def all_have_left() -> bool:
        listed = await scene.operator.ask(ListGroups(states_filter=("PreparingRebalance", "CompletingRebalance")))
        return set(ids).isdisjoint(values(listed, "group_id"))

    links = await scene.links("kafka", scene.crowd)
    await scene.measure([(link, joins[at :: scene.crowd]) for at, link in enumerate(links)], done=all_have_left)


async def _transactions_time_out(scene: Scene) -> None:
    topics = (TxnTopic(name=min(scene.topics), partitions=(0,)),)
    begin = [AddPartitionsToTxn(**fields, topics=topics) for fields in await producers(scene, scene.size, 500)]
    ids = tuple([each.transactional_id for each in begin])

    async def none_is_open() -> bool:
        listed = await scene.operator.ask(ListTransactions(state_filters=("Ongoing", "PrepareAbort")))
        return set(ids).isdisjoint(values(listed, "transactional_id"))

    links = await scene.links("kafka", scene.crowd)
    await scene.measure([(link, begin[at :: scene.crowd]) for at, link in enumerate(links)], done=none_is_open)
    states = values(await scene.operator.ask(DescribeTransactions(transactional_ids=ids)), "transaction_state")
    demand(set(states) == {"CompleteAbort"}, "not all transactions are aborted")


async def _clients_leave(scene: Scene) -> None:
    """Each has a waiting Fetch of 100 partitions."""
    waiting = await fetch(scene, -1, max_wait_ms=PATIENCE_MS)
    links = await scene.links("kafka", scene.crowd)
    frame = links[0].encode(replace(waiting, partitions=waiting.partitions[:100]))
    async with scene.measured():
        fetching = asyncio.gather(*[link.exchange([frame]) for link in links], return_exceptions=True)
        await scene.node.order("settle")
        demand(not fetching.done(), "the fetches do not wait")
        scene.close_links()
        await fetching


async def _restart(scene: Scene) -> None:
    scene.disconnect()
    scene.node.kill()
    async with scene.measured():
        await scene.start()
    asked = [list_offsets(scene.partitions()), ListGroups(), ListTransactions()]
    _, groups, transactions = await once_loaded(scene, asked)
    demand(min(len(groups["groups"]), len(transactions["transactions"])) >= scene.size, "the node has not loaded all")


_STARTING = (
    "the start of the node",
    "notices of the start",
    "loading of groups",
    "loading of transactions",
    "taking office",
    "cluster initialization",
    "addresses of voters",
    "Raft connections",
    "watcher of the metadata",
    "membership",
    "history checkpoint",
    "role changes",
    "creation of an internal topic",
)
_IDS = ("transactions",)

ROWS = [
    job("start after SIGKILL", _restart, *_STARTING, needs=_IDS),
    _checkpoint("high watermark checkpoint", "high_watermark"),
    _checkpoint("recovery point checkpoint", "recovery_point"),
    _checkpoint("log start checkpoint", "start", _trim),
    job("journal checkpoint", _release_journal, "journal checkpoint", "journal commit"),
    ordered("flush", "flush", before=_write_unsynced),
    ordered("Raft's directory"),
    ordered("check of certificates and secrets"),
    ordered("review of problems"),
    job("Raft snapshot", _snapshot),
    ordered("garbage collection", "collect"),
    job("clients leave", _clients_leave),
    job("members time out", _sessions_end, "timeouts of a group", "write of a coordinator"),
    job("transactions time out", _transactions_time_out, "timeouts of transactions", "end of a transaction"),
    ordered("expiry of committed offsets", before=_age, check=_no_offsets, spends=("groups",)),
    ordered("expiry of transactional ids", before=_age, check=_no_ids, needs=_IDS, spends=_IDS),
    ordered("producer id expiration", before=_idle_producers, check=_no_idle_producer),
    ordered("retention", before=_age, check=_logs_are_empty, spends=("records",)),
    job("compaction of one log", _compact_one, "compaction"),
    job("compaction of all logs", _compact_all, "compaction"),
]
