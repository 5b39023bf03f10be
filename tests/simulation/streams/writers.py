"""The requests that change logs: Produce, transactions and offset commits."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import count, groupby
from typing import Any
from uuid import UUID

from kafka.record.default_records import DefaultRecordBatchBuilder

from tests.simulation.streams.clients import Client
from tests.simulation.streams.cluster import TRANSACTIONAL_ID, Cluster, Row


class Writers:
    """The state of one transactional producer and one member of a group. Any Kafka client can send their requests."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._numbers = count(1)
        self._producer = {"producer_id": -1, "producer_epoch": -1}
        self._sequences: Counter[Row] = Counter()
        self._member_id, self.generation = "", -1

    def produce(
        self, client: Client, row: Row, *, size: int = 20, records: int = 1, version: int = 9, acks: int = -1
    ) -> None:
        self._send(client, row, self._batch(size, records, -1, -1, -1), version, acks=acks, transactional_id=None)

    def _batch(self, size: int, records: int, producer_id: int, epoch: int, sequence: int) -> bytes:
        builder = DefaultRecordBatchBuilder(2, 0, producer_id >= 0, producer_id, epoch, sequence, 1 << 30)
        for index in range(records):
            builder.append(index, self._cluster.clock.ms, None, (b"%d" % next(self._numbers)).ljust(size, b"."), [])
        return bytes(builder.build())

    def _send(self, client: Client, row: Row, batch: bytes, version: int, **fields: Any) -> None:
        topic = {**self._named(row[0]), "partition_data": [{"index": row[1], "records": batch}]}
        client.kafka("Produce", version, timeout_ms=1_013, topic_data=[topic], **fields)

    def _named(self, topic: str) -> dict[str, Any]:
        return {"name": topic, "topic_id": UUID(bytes=self._cluster.topic_ids[topic])}

    # Transactions

    def init_producer(self, client: Client) -> None:
        """It also aborts an open transaction."""

        def note(response: Any) -> None:
            if not response.error_code:
                self._producer = {"producer_id": response.producer_id, "producer_epoch": response.producer_epoch}
                self._sequences.clear()

        client.kafka("InitProducerId", 1, note, transactional_id=TRANSACTIONAL_ID, transaction_timeout_ms=600_000)

    def add_partition(self, client: Client, row: Row) -> None:
        topics = [{"name": row[0], "partitions": [row[1]]}]
        fields = {"transactional_id": TRANSACTIONAL_ID, **self._producer, "topics": topics}
        client.kafka("AddPartitionsToTxn", 3, **{f"v3_and_below_{name}": each for name, each in fields.items()})

    def produce_in_transaction(self, client: Client, row: Row) -> None:
        batch = self._batch(20, 1, *self._producer.values(), self._sequences[row])
        self._sequences[row] += 1
        self._send(client, row, batch, 9, acks=-1, transactional_id=TRANSACTIONAL_ID)

    def end_transaction(self, client: Client, *, commits: bool) -> None:
        client.kafka("EndTxn", 3, transactional_id=TRANSACTIONAL_ID, committed=commits, **self._producer)

    # Groups

    def join(self, client: Client) -> None:
        """The only member joins with new metadata, which begins a generation."""

        def note(response: Any) -> None:
            if not response.error_code:
                self._member_id, self.generation = response.member_id, response.generation_id

        protocols = [{"name": "any", "metadata": b"%d" % next(self._numbers)}]
        timeouts = {"session_timeout_ms": 600_000, "rebalance_timeout_ms": 1_000}
        client.kafka("JoinGroup", 3, note, protocol_type="streams", protocols=protocols, **timeouts, **self._member())

    def sync(self, client: Client) -> None:
        assignments = [{"member_id": self._member_id, "assignment": b"all"}]
        client.kafka("SyncGroup", 2, generation_id=self.generation, assignments=assignments, **self._member())

    def _member(self) -> dict[str, str]:
        return {"group_id": "members", "member_id": self._member_id}

    def commit(
        self, client: Client, rows: Sequence[Row], *, version: int = 8, generation: int = -1, metadata: str | None = ""
    ) -> None:
        """Without a generation, the commit is for the group without members."""
        entry = {"committed_offset": next(self._numbers), "committed_leader_epoch": -1, "committed_metadata": metadata}
        topics = [
            {**self._named(name), "partitions": [{"partition_index": index, **entry} for _, index in own]}
            for name, own in groupby(rows, lambda row: row[0])
        ]
        sender = self._member() if generation >= 0 else {"group_id": "simple", "member_id": ""}
        client.kafka("OffsetCommit", version, generation_id_or_member_epoch=generation, topics=topics, **sender)

    def read_offsets(self, client: Client, group_id: str) -> None:
        client.kafka("OffsetFetch", 7, group_id=group_id, topics=None)
