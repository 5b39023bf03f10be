"""The partitions that a stream follows, while the topic grows and its leaders change.

Invariant: a partition that joins late starts with the first message that was written after the stream began.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager

from raftkafka.client.consumer.consumer import Consumer
from raftkafka.client.types import TopicPartition
from raftkafka.console.own_broker import OwnBroker
from raftkafka.console.reading import in_pieces
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE
from raftkafka.ports.caller_view import Changed


class Followed:
    """`ends` has the offsets at `since_ms`. With `is_whole`, the topic's other partitions join once they have a leader."""

    def __init__(
        self,
        broker: OwnBroker,
        topic: TopicMetadata,
        ends: Mapping[TopicPartition, int],
        *,
        since_ms: int,
        is_whole: bool,
    ) -> None:
        self.topic = topic
        self.led = list(ends)
        self.without_leader: list[int] = []
        self._broker = broker
        self._ends = ends
        self._since_ms = since_ms
        self._is_whole = is_whole
        self._is_outdated = True

    @asynccontextmanager
    async def read_by(self, consumer: Consumer) -> AsyncIterator[None]:
        """Assign the partitions, and watch the topic while the block runs."""
        _add(consumer, self._ends)
        unwatch = self._broker.view.watch(self._on_change)
        try:
            yield
        finally:
            unwatch()

    async def update(self, consumer: Consumer) -> None:
        """Assign the partitions that have become readable. Raises ApiError if the topic is deleted."""
        if not self._is_outdated:
            return
        self._is_outdated = False
        name = self.topic.name
        found = await self._broker.known([name])
        if not found or found[0].topic_id != self.topic.topic_id:
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_ID, f"the topic {name!r} was deleted")
        leaders = {TopicPartition(name, each.partition): each.leader_id for each in found[0].partitions}
        wanted = leaders if self._is_whole else self._ends
        self.led = [each for each in wanted if leaders[each] != NO_NODE]
        self.without_leader = [each.partition for each in wanted if leaders[each] == NO_NODE]
        assigned = set(consumer.assignment())
        if joining := [each for each in self.led if each not in assigned]:
            _add(consumer, await self._starts(consumer, joining))

    async def _starts(self, consumer: Consumer, joining: list[TopicPartition]) -> dict[TopicPartition, int]:
        """All messages of a new partition are new. In one that had no leader, only their timestamps tell."""
        returning = [each for each in joining if each.partition < len(self.topic.partitions)]
        ends = await in_pieces(consumer.end_offsets, returning)
        firsts = await in_pieces(
            lambda some: consumer.offsets_for_times(dict.fromkeys(some, self._since_ms)), returning
        )
        resumed = {each: ends[each] if first is None else first.offset for each, first in firsts.items()}
        return dict.fromkeys(joining, 0) | resumed

    def _on_change(self, changed: Changed) -> None:
        if changed.topics is None or self.topic.name in changed.topics:
            self._is_outdated = True


def _add(consumer: Consumer, starts: Mapping[TopicPartition, int]) -> None:
    consumer.assign([*consumer.assignment(), *starts])
    for partition, offset in starts.items():
        consumer.seek(partition, offset)
