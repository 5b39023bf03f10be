"""Encodes the script that the C program reads: numbers of eight bytes, and one request for each connection.

`main.c` reads the fields in the order in which `_script` and `_connection` write them.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from functools import cache
from random import Random
from struct import pack
from typing import Final

from crc32c import crc32c

from benchmarks.load.workloads import Shape
from raftkafka.record.build import encode_values
from raftkafka.record.compression import codec_of
from raftkafka.record.header import CRC_START

FETCH_CONNECTIONS_MAX: Final = 4
PARTITION_FETCH_BYTES: Final = 1 << 20
FETCH_BYTES: Final = 16 << 20
PRODUCED_BYTES_MAX: Final = 1 << 30
"""A run ends early after this many bytes. With more, the kernel's write-back would set the rate."""
_SEQUENCE_END: Final = 57

Leaders = Mapping[int, Sequence[int]]
"""The partitions that each port leads."""


def frame(api_key: int, version: int, body: bytes) -> bytes:
    message = pack(">hhi", api_key, version, 0) + text("load") + body
    return pack(">i", len(message)) + message


def text(value: str) -> bytes:
    return pack(">h", len(value)) + value.encode("ascii")


def batch_of(shape: Shape, codec: str, producer_id: int = 0) -> bytes:
    return bytes(
        encode_values(
            documents(shape.records, shape.record_bytes),
            timestamp_ms=int(time.time() * 1_000),
            producer_id=producer_id,
            producer_epoch=0,
            base_sequence=0,
            compression=codec_of(codec),
        )
    )


def to_produce(
    topic: str,
    leaders: Leaders,
    shape: Shape,
    *,
    codec: str,
    seconds: float,
    new_producer: Callable[[], int],
    bytes_max: int = PRODUCED_BYTES_MAX,
) -> bytes:
    """Each connection is an idempotent producer with `acks=all`."""
    connections = []
    for port in _ports(leaders, shape.connections):
        batch, count = batch_of(shape, codec, new_producer()), min(shape.per_request, len(leaders[port]))
        slots = [pack(">ii", 0, len(batch)) + batch] * count
        head = pack(">hhii", -1, -1, 30_000, 1) + text(topic) + pack(">i", count)
        connections.append(_connection(port, leaders[port], frame(0, 7, head + b"".join(slots)), slots, tail_bytes=0))
    limits = (round(seconds * 1_000), bytes_max, shape.in_flight)
    return _script(limits, shape, 16 + len(text(topic)), _checksum_terms(batch_of(shape, codec)), connections)


def to_fetch(topic: str, leaders: Leaders, shape: Shape, *, seconds: float) -> bytes:
    connections = []
    for port in _ports(leaders, min(shape.connections, FETCH_CONNECTIONS_MAX)):
        slots = [pack(">iiqqi", index, -1, 0, -1, PARTITION_FETCH_BYTES) for index in leaders[port]]
        head = pack(">iiiibiii", -1, 100, 1, FETCH_BYTES, 0, 0, -1, 1) + text(topic) + pack(">i", len(slots))
        tail = pack(">i", 0) + text("")
        request = frame(1, 11, head + b"".join(slots) + tail)
        connections.append(_connection(port, leaders[port], request, slots, tail_bytes=len(tail)))
    return _script((round(seconds * 1_000), 1 << 62, 1), shape, 26 + len(text(topic)), [0] * 32, connections)


def _ports(leaders: Leaders, connections: int) -> list[int]:
    """The port of each connection. All brokers get the same number, so the total is rounded up."""
    return list(leaders) * -(-connections // len(leaders))


def _script(
    limits: Sequence[int], shape: Shape, response_head_bytes: int, terms: Sequence[int], connections: Sequence[bytes]
) -> bytes:
    head = _numbers(*limits, shape.partitions, shape.records, response_head_bytes, *terms, len(connections))
    return head + b"".join(connections)


def _connection(
    port: int, partitions: Sequence[int], request: bytes, slots: Sequence[bytes], *, tail_bytes: int
) -> bytes:
    first_slot = len(request) - tail_bytes - len(slots) * len(slots[0])
    return _numbers(port, len(partitions), *partitions, first_slot, len(slots[0]), len(slots), len(request)) + request


def _numbers(*numbers: int) -> bytes:
    return pack(f">{len(numbers)}q", *numbers)


def _checksum_terms(batch: bytes) -> list[int]:
    """How each bit of the base sequence changes the checksum. That depends only on the batch's size."""
    before, after = bytes(_SEQUENCE_END - 4 - CRC_START), bytes(len(batch) - _SEQUENCE_END)
    unchanged = crc32c(before + bytes(4) + after)
    return [crc32c(before + pack(">I", 1 << bit) + after) ^ unchanged for bit in range(32)]


@cache
def documents(count: int, size: int) -> list[bytes]:
    """Values of JSON text, which lz4 reduces to about a half and zstd to about a quarter."""
    random, rows = Random(1), bytearray()
    while len(rows) < count * size:
        rows += (
            f'{{"id":{random.getrandbits(40)},"customer":"customer-{random.randrange(10_000)}",'
            f'"state":"{random.choice(("new", "paid", "sent"))}","amount":{random.random():.12f},"unit":"EUR"}}'
        ).encode()
    return [bytes(rows[at : at + size]) for at in range(0, count * size, size)]
