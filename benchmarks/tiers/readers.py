"""Consumers that cost little: they send Kafka's Fetch with the default sizes, and check only the offsets of batches."""

from __future__ import annotations

import heapq
import selectors
import socket
import time
from collections.abc import Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from struct import Struct, pack, unpack_from
from typing import Final

from confluent_kafka import Consumer, KafkaException, TopicPartition

from benchmarks.crowd import connect, frame, text
from benchmarks.load.control import TIMEOUT_S

PARTITION_BYTES: Final = 1 << 20
RESPONSE_BYTES: Final = 50 << 20
_STORE_FAILS: Final = 6
"""Fetch before version 6 gets NOT_LEADER_OR_FOLLOWER in place of KAFKA_STORAGE_ERROR."""
_ROW: Final = Struct(">ih16xii")
_BATCH: Final = Struct(">qi11xi")


@dataclass(slots=True)
class Reader:
    """`offsets` has what is left to read of each partition. `pause_s` passes after each response with records."""

    port: int
    topic: str
    offsets: dict[int, range]
    pause_s: float = 0
    size_bytes: int = 0
    errors: int = 0
    longest_wait_s: float = 0
    asked_at: float = 0

    def request(self) -> bytes:
        rows = b"".join(pack(">iqi", index, left.start, PARTITION_BYTES) for index, left in self.offsets.items())
        head = pack(">iiiibi", -1, 500, 1, RESPONSE_BYTES, 0, 1)
        return frame(1, 4, head + text(self.topic) + pack(">i", len(self.offsets)) + rows)

    def accept(self, response: memoryview) -> bool:
        """True if it has records. As in Kafka's client, a partition that was served goes to the end of the request."""
        at, before = 18 + len(self.topic), self.size_bytes
        for _ in range(unpack_from(">i", response, at - 4)[0]):
            index, error, _, size = _ROW.unpack_from(response, at)
            if error not in (0, _STORE_FAILS):
                raise RuntimeError(f"{self.topic}-{index}: error code {error}")
            self.errors += bool(error)
            at += _ROW.size
            if size > 0:
                if left := self._after(response[at : at + size], self.offsets.pop(index)):
                    self.offsets[index] = left
                at += size
        return self.size_bytes > before

    def _after(self, records: memoryview, left: range) -> range:
        at, offset = 0, left.start
        while len(records) - at >= _BATCH.size and offset < left.stop:
            base, length, delta = _BATCH.unpack_from(records, at)
            if at + length + 12 > len(records):
                break  # Apache Kafka ends with a part of a batch
            if not base <= offset <= base + delta:
                raise RuntimeError(f"{self.topic}: a batch at offset {base} instead of {offset}")
            at, offset = at + length + 12, base + delta + 1
        self.size_bytes += at
        return range(offset, left.stop)


def read(readers: Sequence[Reader], seconds: float = TIMEOUT_S) -> float:
    """Run each reader on a connection of its own, until all are done or `seconds` have passed. Returns the time taken."""
    buffer = memoryview(bytearray(RESPONSE_BYTES + 2 * PARTITION_BYTES))
    with ExitStack() as stack, selectors.DefaultSelector() as selector:
        links = [stack.enter_context(connect(each.port, None)) for each in readers]
        began_s, due = time.monotonic(), [(0.0, number) for number in range(len(readers))]
        for number, link in enumerate(links):
            selector.register(link, selectors.EVENT_READ, number)
        while selector.get_map() and (now := time.monotonic()) < began_s + seconds:
            while due and due[0][0] <= now:
                reader = readers[number := heapq.heappop(due)[1]]
                reader.asked_at = reader.asked_at or now
                links[number].sendall(reader.request())
            for key, _ in selector.select(min(due[0][0] - now, 0.1) if due else 0.1):
                reader, link = readers[key.data], links[key.data]
                size = int.from_bytes(_received(link, buffer[:4]))
                if has_records := reader.accept(_received(link, buffer[:size])):
                    _note_wait(reader)
                if reader.offsets:
                    heapq.heappush(due, (time.monotonic() + reader.pause_s * has_records, key.data))
                else:
                    selector.unregister(link)
        for reader in readers:
            _note_wait(reader)
        return time.monotonic() - began_s


def _note_wait(reader: Reader) -> None:
    if reader.asked_at:
        reader.longest_wait_s, reader.asked_at = max(reader.longest_wait_s, time.monotonic() - reader.asked_at), 0


def _received(link: socket.socket, buffer: memoryview) -> memoryview:
    left = buffer
    while left:
        if not (count := link.recv_into(left)):
            raise ConnectionError("the broker has closed the connection")
        left = left[count:]
    return buffer


def read_with_librdkafka(port: int, topic: str, offsets: dict[int, range]) -> float:
    """The seconds from the assignment to the last record. Only the pause after a full queue is not the default."""
    settings = {"group.id": "tiers", "enable.auto.commit": False, "fetch.queue.backoff.ms": 10, "log_level": 3}
    with closing(Consumer({"bootstrap.servers": f"127.0.0.1:{port}", **settings})) as consumer:
        consumer.list_topics(topic)
        began_s, left = time.monotonic(), sum(map(len, offsets.values()))
        consumer.assign([TopicPartition(topic, index, each.start) for index, each in offsets.items()])
        while left > 0:
            if not (records := consumer.consume(min(left, 1_000), TIMEOUT_S)):
                raise TimeoutError(f"{left} records of {topic} are missing")
            if error := records[-1].error():
                raise KafkaException(error)
            left -= len(records)
        return time.monotonic() - began_s
