"""Raw record batches: read from segments without the code under test, modified, and resent as their producer would.

The layout is that of Kafka's record batches with magic 2. The checksum covers everything from the attributes on.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

from crc32c import crc32c

from raftkafka.client import Admin
from raftkafka.client.connection.connection import Connection
from raftkafka.model.api.produce import Produce, ProducePartition, ProducePartitionResponse, ProduceResponse

_HEADER: Final = struct.Struct(">qiibIhiqqqhii")
_ATTRIBUTES_AT: Final = 21
_CRC_AT: Final = 17
_SEQUENCE_AT: Final = 53


class Header(NamedTuple):
    """The fields before the records, with Kafka's names."""

    base_offset: int
    batch_length: int
    partition_leader_epoch: int
    magic: int
    crc: int
    attributes: int
    last_offset_delta: int
    base_timestamp: int
    max_timestamp: int
    producer_id: int
    producer_epoch: int
    base_sequence: int
    records_count: int

    @property
    def next_offset(self) -> int:
        return self.base_offset + self.last_offset_delta + 1


def header(batch: bytes) -> Header:
    return Header._make(_HEADER.unpack_from(batch))


def batches(partition: Path, *, only: Path | None = None) -> Iterator[bytes]:
    """The batches in a partition's directory, or of the segment `only`."""
    for segment in [only] if only else sorted(partition.glob("*.log")):
        yield from split(segment.read_bytes())


def split(segment: bytes) -> Iterator[bytes]:
    at = 0
    while at < len(segment):
        end = at + 12 + header(segment[at : at + _HEADER.size]).batch_length
        yield segment[at:end]
        at = end


def following(batch: bytes, *, left_out: int = 0) -> bytes:
    """The same records with the producer's next sequence numbers. `left_out`: how many sequence numbers to skip."""
    changed = bytearray(batch)
    before = header(batch)
    struct.pack_into(">i", changed, _SEQUENCE_AT, before.base_sequence + before.records_count + left_out)
    struct.pack_into(">I", changed, _CRC_AT, crc32c(bytes(changed[_ATTRIBUTES_AT:])))
    return bytes(changed)


async def produce(bootstrap: str, topic: str, partition: int, batch: bytes) -> ProducePartitionResponse:
    """Send the batch to the leader of the partition with acks=all."""
    async with Admin(bootstrap) as admin:
        found = (await admin.describe_topics([topic]))[0]
        brokers = {each.node_id: each for each in (await admin.describe_cluster()).brokers}
    leader = brokers[found.partitions[partition].leader_id]
    connection = await Connection.open(leader.host, leader.port, client_id="old-producer")
    try:
        records = ProducePartition(
            topic_id=found.topic_id,
            partition=found.partitions[partition].partition,
            records=memoryview(bytearray(batch)),
        )
        response = await connection.request(Produce(acks=-1, timeout_ms=30_000, partitions=(records,)))
        assert isinstance(response, ProduceResponse)
        return response.partitions[0]
    finally:
        await connection.close()
