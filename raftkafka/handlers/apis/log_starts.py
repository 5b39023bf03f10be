"""Finds where the logs of added partitions begin, for the groups that have not read them yet.

Offset 0 would be out of range once retention has deleted a record, and a consumer would then jump to the end.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Collection
from contextlib import suppress
from typing import Final

from raftkafka.broker.inquiry import NoResponse, ask_node
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.offsets import EARLIEST, ListOffsets, ListOffsetsPartition
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_NODE, NodeId, Offset, TopicIdPartition
from raftkafka.model.slices import sliced_rows
from raftkafka.ports.peer import STARTS, Peers

TIMEOUT_S: Final = 2.0
"""The heartbeats of the client that asks wait behind its request."""
RETRY_S: Final = 0.05
"""The delay while a leader opens its log, as it does right after the partition was added."""


class LogStarts:
    def __init__(self, *, node_id: NodeId, store: MetadataStore, replicas: ReplicaTable, peers: Peers) -> None:
        self._node_id = node_id
        self._store = store
        self._replicas = replicas
        self._peers = peers

    async def find(self, keys: Collection[TopicIdPartition]) -> dict[TopicIdPartition, Offset]:
        """The earliest offsets. The result lacks the partitions without a leader that responds."""
        found: dict[TopicIdPartition, Offset] = {}
        with suppress(TimeoutError):
            async with asyncio.timeout(TIMEOUT_S):
                while by_leader := await in_slices(self._find_here, keys, found):
                    await asyncio.gather(*[self._ask(leader, rows, found) for leader, rows in by_leader.items()])
                    if len(found) < len(keys):
                        await sleep(RETRY_S)
        return found

    def _find_here(
        self, keys: Collection[TopicIdPartition], found: dict[TopicIdPartition, Offset]
    ) -> dict[NodeId, list[ListOffsetsPartition]]:
        """Returns the questions that are left, by leader."""
        by_leader: dict[NodeId, list[ListOffsetsPartition]] = {}
        for key in sliced_rows([each for each in keys if each not in found]):
            state, replica = self._store.image.partition(key), self._replicas.get(key)
            if replica is not None and replica.is_leader and replica.offline is None:
                found[key] = replica.earliest_offset
            elif state is not None and state.leader != NO_NODE:
                row = ListOffsetsPartition(topic_id=key.topic_id, partition=key.partition, timestamp=EARLIEST)
                by_leader.setdefault(state.leader, []).append(row)
        return by_leader

    async def _ask(
        self, leader: NodeId, rows: list[ListOffsetsPartition], found: dict[TopicIdPartition, Offset]
    ) -> None:
        if leader == self._node_id:
            return
        request = ListOffsets(partitions=tuple(rows))
        answer = await ask_node(self._peers, leader, request, timeout_s=TIMEOUT_S, purpose=STARTS)
        if not isinstance(answer, NoResponse):
            served = [each for each in answer.partitions if each.error_code is ErrorCode.NONE]
            found.update({TopicIdPartition(each.topic_id, each.partition): each.offset for each in served})
