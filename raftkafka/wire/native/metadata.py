"""Metadata (3): the response is written and read by hand, because it may describe tens of thousands of partitions.

A broker reuses a description until it changes, and the description keeps its encoding. Within a topic, many partitions share all fields after their number.
"""

from __future__ import annotations

import struct
from dataclasses import replace
from functools import lru_cache
from typing import Final

from raftkafka.model.api.cluster import BrokerEndpoint, Metadata, MetadataResponse, PartitionMetadata, TopicMetadata
from raftkafka.model.encoding import cbor
from raftkafka.model.encoding.fields import INT32_MAX
from raftkafka.model.encoding.shape import Field, Shape, array, decode_error, malformed
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import LeaderEpoch, NodeId, PartitionIndex
from raftkafka.wire.native.codec import Buffer, without_records
from raftkafka.wire.native.shared_arrays import framed, packed_array

_ARRAY: Final = struct.Struct(">BI")
_PARTITION: Final = struct.Struct(">BBI")
_TAILS_MAX: Final = 16_384

_BROKER: Final = Shape(BrokerEndpoint)


def _decode_partition(item: object) -> PartitionMetadata:
    """Three times as fast as a `Shape`."""
    if type(item) is not list or len(item) != 7:
        malformed("expected PartitionMetadata")
    partition, error, leader, epoch, replicas, isr, offline = item
    if (
        type(partition) is not int
        or not 0 <= partition <= INT32_MAX
        or type(leader) is not int
        or not -1 <= leader <= INT32_MAX
        or type(epoch) is not int
        or not -1 <= epoch <= INT32_MAX
        or type(replicas) is not list
        or type(isr) is not list
        or type(offline) is not list
    ):
        malformed("a field of PartitionMetadata has the wrong type or range")
    for nodes in (replicas, isr, offline):
        for node in nodes:
            if type(node) is not int or not -1 <= node <= INT32_MAX:
                malformed("expected id")
    return PartitionMetadata(
        partition=PartitionIndex(partition),
        error_code=ErrorCode.NONE if error == 0 else decode_error(error),
        leader_id=NodeId(leader),
        leader_epoch=LeaderEpoch(epoch),
        replica_nodes=tuple(replicas),
        isr_nodes=tuple(isr),
        offline_replicas=tuple(offline),
    )


_PARTITION_METADATA: Final = Field("PartitionMetadata", Shape(PartitionMetadata).encode, _decode_partition)
_TOPIC_METADATA: Final = Shape(TopicMetadata, partitions=array(_PARTITION_METADATA))


def _array(count: int) -> bytes:
    """CBOR's head of an array of `count` items that follow (RFC 8949, 3: major type 4, a length of four bytes)."""
    return _ARRAY.pack(0x9A, count)


def _pack_topic(topic: TopicMetadata) -> bytes:
    fields = (topic.name, bytes(topic.topic_id), int(topic.error_code), topic.is_internal)
    return b"".join((b"\x85", cbor.encode(fields)[1:], *packed_array(topic.partitions, _pack_partition, _array)))


def _pack_partition(each: PartitionMetadata) -> bytes:
    return _PARTITION.pack(0x87, 0x1A, each.partition) + _tail(
        each.error_code, each.leader_id, each.leader_epoch, each.replica_nodes, each.isr_nodes, each.offline_replicas
    )


@lru_cache(_TAILS_MAX)
def _tail(  # noqa: PLR0917 - positional, because it is called for every partition
    error: ErrorCode,
    leader: NodeId,
    epoch: LeaderEpoch,
    replicas: tuple[NodeId, ...],
    isr: tuple[NodeId, ...],
    offline: tuple[NodeId, ...],
) -> bytes:
    """The encoded fields that follow a partition's number."""
    return b"".join(map(cbor.encode, (int(error), int(leader), int(epoch), replicas, isr, offline)))


def pack_metadata_response(correlation_id: int, response: MetadataResponse) -> list[Buffer]:
    """Header `[correlation id, [brokers, cluster_id, controller_id, topics, throttle_time_ms]]`."""
    brokers = [_BROKER.encode(each) for each in response.brokers]
    start = (brokers, response.cluster_id, int(response.controller_id))
    topics = packed_array(response.topics, _pack_topic, _array)
    return framed(correlation_id, [b"\x85", *map(cbor.encode, start), *topics, cbor.encode(response.throttle_time_ms)])


API: Final = replace(
    without_records(Shape(Metadata), Shape(MetadataResponse, topics=array(_TOPIC_METADATA.field))),
    pack_response=pack_metadata_response,
)
