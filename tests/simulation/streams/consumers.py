"""Consumers that follow their responses as real ones do, and sometimes ask for what no real one would."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import partial
from itertools import groupby
from random import Random
from struct import Struct
from typing import Any, Final, NamedTuple
from uuid import UUID

from raftkafka.model.api.fetch import Fetch, FetchPartition, ForgottenPartition
from raftkafka.model.errors import ErrorCode
from tests.simulation.streams.clients import Client
from tests.simulation.streams.cluster import ROWS, Row

_BATCH: Final = Struct(">qi11xi")
"""The base offset, the length and the last offset's delta."""
_DELETED: Final = (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_ID, ErrorCode.INCONSISTENT_TOPIC_ID)
"""The replica leaves its node in the same instant, before or after the response."""


class Asked(NamedTuple):
    offset: int
    leader_epoch: int = -1
    max_bytes: int = 1 << 20


@dataclass(eq=False)
class Consumer:
    client: Client
    rows: list[Row]
    version: int = 12
    has_sessions: bool = False
    isolation_level: int = 0
    rack_id: str = ""
    epoch_error: int = 0
    positions: dict[Row, int] = field(default_factory=dict)
    session_id: int = 0
    session_epoch: int = 0
    in_session: dict[Row, Asked] = field(default_factory=dict)
    awaited: set[Row] = field(default_factory=set)
    """The partitions of all fetches since the connection was last idle."""

    def fetch(self, odd: Random | None = None, **limits: int) -> None:
        """Queue the next fetch. `odd` may spoil it."""
        self.awaited = {*self.rows, *(self.awaited if self.client.expected else ())}
        rows = [(row, self._asked(row, odd)) for row in self.rows]
        self.rows = [*self.rows[1:], *self.rows[:1]]  # as librdkafka rotates them
        forgotten: list[Row] = []
        session = {"session_id": 0, "session_epoch": -1}
        if self.has_sessions:
            known, self.in_session = self.in_session if self.session_id else {}, dict(rows)
            forgotten = [row for row in known if row not in self.in_session]
            rows = [(row, asked) for row, asked in rows if known.get(row) != asked]
            session = {"session_id": self.session_id, "session_epoch": self.session_epoch if self.session_id else 0}
            self.session_epoch = session["session_epoch"] + 1
        if odd is not None and odd.random() < 0.04:
            session["session_epoch"] += 2
        given = {"max_wait_ms": 330, "min_bytes": 1, "max_bytes": 50 << 20, **limits, **session}
        given |= {"isolation_level": self.isolation_level, "rack_id": self.rack_id}
        (self._native if self.client.is_native else self._kafka)(rows, forgotten, given)

    def change_rows(self, random: Random) -> None:
        self.rows = random.sample(ROWS, random.randint(1, 4))

    def _asked(self, row: Row, odd: Random | None) -> Asked:
        partition = self.client.cluster.partition(row)
        epoch = -1 if partition is None else partition.appender.leader_epoch
        asked = Asked(self.positions.get(row, 0), epoch + self.epoch_error if self.version % 2 else -1)
        if odd is None or odd.random() > 0.06:
            return asked
        return odd.choice(
            (
                asked._replace(leader_epoch=epoch + odd.choice((-1, 1))),
                asked._replace(offset=asked.offset + odd.choice((1, 1_000))),
                asked._replace(offset=odd.randint(-1, asked.offset)),
                asked._replace(max_bytes=odd.choice((0, 1, 150, 2_000))),
            )
        )

    def _native(self, rows: list[tuple[Row, Asked]], forgotten: list[Row], given: dict[str, Any]) -> None:
        ids: Any = self.client.cluster.topic_ids
        listed = [
            FetchPartition(
                topic_id=ids[topic], partition=index, fetch_offset=offset, current_leader_epoch=epoch, max_bytes=limit
            )
            for (topic, index), (offset, epoch, limit) in rows
        ]
        gone = tuple([ForgottenPartition(topic_id=ids[topic], partition=index) for topic, index in forgotten])
        self.client.native(Fetch(partitions=tuple(listed), forgotten=gone, **given), self._on_response)

    def _kafka(self, rows: list[tuple[Row, Asked]], forgotten: list[Row], given: dict[str, Any]) -> None:
        def named(topic: str, partitions: list[Any]) -> dict[str, Any]:
            topic_id = UUID(bytes=self.client.cluster.topic_ids[topic])
            return {"topic": topic, "topic_id": topic_id, "partitions": partitions}

        def entry(row: Row, asked: Asked) -> dict[str, int]:
            names = ("fetch_offset", "current_leader_epoch", "partition_max_bytes")
            return {"partition": row[1], **dict(zip(names, asked, strict=True))}

        topics = [named(name, [entry(*each) for each in own]) for name, own in groupby(rows, lambda each: each[0][0])]
        gone = [named(topic, [index]) for topic, index in forgotten]
        send = partial(self.client.kafka, "Fetch", self.version, self._on_response)
        send(replica_id=-1, topics=topics, forgotten_topics_data=gone, **given)

    def _on_response(self, response: Any) -> None:
        if self.has_sessions:
            self.session_id = 0 if getattr(response, "error_code", 1) else response.session_id
        for row, error, records in self.entries_of(response):
            if error:
                partition = None if error in _DELETED else self.client.cluster.partition(row)
                self.positions[row] = 0 if partition is None else partition.appender.high_watermark
            at = 0
            while at < len(records):
                base_offset, length, last_delta = _BATCH.unpack_from(records, at)
                self.positions[row], at = base_offset + last_delta + 1, at + 12 + length

    def entries_of(self, response: Any) -> Iterator[tuple[Row, int, bytes]]:
        """Each partition with its error code and its records."""
        names = {topic_id: name for name, topic_id in self.client.cluster.topic_ids.items()}
        if self.client.is_native:
            for each in getattr(response, "partitions", ()):
                yield (names.get(each.topic_id, ""), each.partition), each.error_code, bytes(each.records)
            return
        for topic in response.responses:
            name = names.get(topic.topic_id.bytes, "") if self.version >= 13 else topic.topic
            for each in topic.partitions:
                yield (name, each.partition_index), each.error_code, bytes(each.records or b"")
