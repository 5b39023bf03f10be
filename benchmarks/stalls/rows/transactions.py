"""The APIs of transactions: for all transactional ids, and for a transaction that spans all partitions."""

from __future__ import annotations

from typing import Any

from benchmarks.stalls.contents import names, offsets, once_loaded, writable
from benchmarks.stalls.row import ask, nothing
from benchmarks.stalls.rows.records import written
from benchmarks.stalls.rows.topics import by_topic
from benchmarks.stalls.scene import Scene
from raftkafka.model.api.producers import InitProducerId
from raftkafka.model.api.transactions import (
    AddOffsetsToTxn,
    AddPartitionsToTxn,
    DescribeTransactions,
    EndTxn,
    ListTransactions,
    MarkedPartition,
    TxnMarker,
    TxnOffsetCommit,
    TxnTopic,
    WriteTxnMarkers,
)

TIMEOUT_MS = 900_000
"""The longest allowed: a transaction that a row leaves open does not end during another row."""


def _init(name: str, timeout_ms: int = TIMEOUT_MS) -> InitProducerId:
    return InitProducerId(transactional_id=name, transaction_timeout_ms=timeout_ms)


async def producers(scene: Scene, number: int = 1, timeout_ms: int = TIMEOUT_MS) -> list[dict[str, Any]]:
    """The fields that name each of some new transactional producers."""
    ids = [scene.fresh("sx") for _ in range(number)]
    answers = await once_loaded(scene, [_init(name, timeout_ms) for name in ids])
    return [
        {"transactional_id": name, "producer_id": answer["producer_id"], "producer_epoch": answer["producer_epoch"]}
        for name, answer in zip(ids, answers, strict=True)
    ]


async def _add_partitions(scene: Scene) -> AddPartitionsToTxn:
    return AddPartitionsToTxn(**(await producers(scene))[0], topics=by_topic(scene, TxnTopic))


async def _add_offsets(scene: Scene) -> list[AddOffsetsToTxn]:
    return [AddOffsetsToTxn(**producer, group_id="sg") for producer in await producers(scene, scene.crowd)]


async def _commit_offsets(scene: Scene) -> TxnOffsetCommit:
    [producer], group = await producers(scene), scene.fresh("sg")
    await scene.operator.ask(AddOffsetsToTxn(**producer, group_id=group))
    return TxnOffsetCommit(**producer, group_id=group, topics=offsets(scene.topics))


async def _end(scene: Scene) -> EndTxn:
    [producer] = await producers(scene)
    await scene.operator.ask(AddPartitionsToTxn(**producer, topics=by_topic(scene, TxnTopic)))
    return EndTxn(**producer, committed=True)


async def _none_is_ending(scene: Scene) -> bool:
    ending = await scene.operator.ask(ListTransactions(state_filters=("PrepareCommit",)))
    return not ending["transactions"]


async def _markers(scene: Scene) -> WriteTxnMarkers:
    [producer] = await producers(scene)
    del producer["transactional_id"]
    partitions = tuple([MarkedPartition(**each) for each in writable(scene)])
    marker = TxnMarker(**producer, committed=False, coordinator_epoch=0, partitions=partitions)
    return WriteTxnMarkers(markers=(marker,))


_IDS = {"needs": ("transactions",)}

ROWS = [
    *ask(InitProducerId, lambda s: [_init(name) for name in names("x", s.size)], jobs=("producer ids",), **_IDS),
    *ask(ListTransactions, lambda s: ListTransactions(), **_IDS),
    *ask(DescribeTransactions, lambda s: DescribeTransactions(transactional_ids=names("x", s.size)), **_IDS),
    *ask(AddPartitionsToTxn, _add_partitions),
    *ask(AddOffsetsToTxn, _add_offsets, items=lambda s: s.crowd),
    *ask(TxnOffsetCommit, _commit_offsets),
    *ask(EndTxn, _end, items=nothing, done=_none_is_ending, jobs=("transaction markers",)),
    *ask(WriteTxnMarkers, _markers, items=written),
]
