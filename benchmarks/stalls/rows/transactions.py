"""The APIs of transactions: for all transactional ids, and for a transaction that spans all partitions."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from benchmarks.stalls.contents import batch, names, offsets, once_loaded, produce, writable
from benchmarks.stalls.row import ask, nothing
from benchmarks.stalls.rows.records import written
from benchmarks.stalls.rows.topics import by_topic
from benchmarks.stalls.scene import Scene
from raftkafka.model.api.produce import Produce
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
from raftkafka.record.header import set_producer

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
    partitions = tuple(
        [MarkedPartition(**each) for each in writable(scene)[1:]]
    )  # the marker itself counts towards the limit
    marker = TxnMarker(**producer, committed=False, coordinator_epoch=0, partitions=partitions)
    return WriteTxnMarkers(markers=(marker,))


async def _produce(scene: Scene) -> Produce:
    """The first batch of a transaction in each partition, which the leader verifies with the coordinator."""
    [producer] = await producers(scene)
    await scene.operator.ask(AddPartitionsToTxn(**producer, topics=by_topic(scene, TxnTopic)))
    name, records = producer.pop("transactional_id"), batch(scene)
    records[_ATTRIBUTES_AT] |= _TRANSACTIONAL
    set_producer(records, 0, **producer, base_sequence=0)
    return replace(produce(writable(scene), records), transactional_id=name)


async def _abort(scene: Scene, responses: object) -> bool:
    """Abort the transaction, which would hold back compaction in later rows."""
    listed = await scene.operator.ask(ListTransactions(state_filters=("Ongoing",)))
    newest = max(listed["transactions"], key=lambda each: each["producer_id"])
    await once_loaded(scene, [_init(newest["transactional_id"])])
    return True


_ATTRIBUTES_AT, _TRANSACTIONAL = 22, 0x10
_IDS = {"needs": ("transactions",)}

ROWS = [
    *ask(InitProducerId, lambda s: [_init(name) for name in names("x", s.size)], jobs=("producer ids",), **_IDS),
    *ask(ListTransactions, lambda s: ListTransactions(), **_IDS),
    *ask(DescribeTransactions, lambda s: DescribeTransactions(transactional_ids=names("x", s.size)), **_IDS),
    *ask(AddPartitionsToTxn, _add_partitions),
    *ask(AddOffsetsToTxn, _add_offsets, items=lambda s: s.crowd),
    *ask(TxnOffsetCommit, _commit_offsets),
    *ask(EndTxn, _end, items=nothing, done=_none_is_ending, jobs=("transaction markers",)),
    *ask(
        Produce,
        _produce,
        "transactional",
        items=written,
        check=_abort,
        jobs=("transactional batches without an answer",),
    ),
    *ask(WriteTxnMarkers, _markers, items=lambda s: written(s) - 1),
]
