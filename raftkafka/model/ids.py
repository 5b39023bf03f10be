"""Distinct ids get distinct types, so that a checker refuses an offset where a leader epoch is wanted.

Names follow the vocabulary of the architecture page: term (Raft) is never leader epoch (partition), and index
(Raft), offset (log) and position (byte in a file) are three different things.
"""

from __future__ import annotations

from typing import NamedTuple, NewType

NodeId = NewType("NodeId", int)
"""`broker.id`: one number for the broker, the voter and the controller that live in one node."""

BrokerEpoch = NewType("BrokerEpoch", int)
"""The Raft index of the current registration. It increases when the node restarts (KIP-380, KIP-903)."""

TopicId = NewType("TopicId", bytes)
"""A 16-byte UUID. A recreated topic gets a new one (KIP-516)."""

DirectoryId = NewType("DirectoryId", bytes)
"""16 random bytes assigned to a log directory on first use, so a replaced disk has a new id (KIP-858)."""

PartitionIndex = NewType("PartitionIndex", int)
Offset = NewType("Offset", int)
LeaderEpoch = NewType("LeaderEpoch", int)
PartitionEpoch = NewType("PartitionEpoch", int)
"""Counts every change of a partition's metadata, ISR moves included; the compare-and-set key of AlterPartition."""

ProducerId = NewType("ProducerId", int)
"""Never reused within a cluster. Together with sequence numbers, it identifies duplicate batches (KIP-98)."""

GroupId = NewType("GroupId", str)
MemberId = NewType("MemberId", str)
"""Assigned by the group coordinator. A restarted consumer gets a new one."""

GenerationId = NewType("GenerationId", int)
"""Counts the rebalances of a group. Requests with an older generation are rejected."""

Term = NewType("Term", int)
RaftIndex = NewType("RaftIndex", int)
TimestampMs = NewType("TimestampMs", int)
"""Milliseconds since the epoch, UTC."""

NO_NODE = NodeId(-1)
NO_OFFSET = Offset(-1)
NO_EPOCH = LeaderEpoch(-1)
NO_BROKER_EPOCH = BrokerEpoch(-1)
NO_PRODUCER_ID = ProducerId(-1)
NO_GENERATION = GenerationId(-1)
NO_MEMBER = MemberId("")
NO_TIMESTAMP = TimestampMs(-1)
NO_TOPIC_ID = TopicId(bytes(16))


class TopicIdPartition(NamedTuple):
    """The key of everything that belongs to one partition of one incarnation of a topic."""

    topic_id: TopicId
    partition: PartitionIndex

    def __str__(self) -> str:
        return f"{self.topic_id.hex()}-{self.partition}"
