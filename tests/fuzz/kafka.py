"""Fuzzes the broker's session with mutated Kafka frames. `make fuzz` runs it; the unit tests run a part of it.

The session may raise only ProtocolError. A frame may take AMPLIFICATION_MAX times its size in memory. Every request
that was read gets a response, even if that is an error. A failure prints the seed and the bytes.
"""

from __future__ import annotations

import argparse
import random
import sys
import time
import tracemalloc
from collections import Counter

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError
from raftkafka.model.ids import TopicId
from raftkafka.wire.kafka.apis import VERSIONS
from raftkafka.wire.kafka.produce import SERVED_FROM
from raftkafka.wire.kafka.session import KafkaSession
from raftkafka.wire.session import Incoming
from tests.fuzz.zookeeper import mutated
from tests.support.protocol.kafka_messages import REQUESTS, anything

AMPLIFICATION_MAX = 120
"""Bytes of memory per frame byte: an empty CreateTopics entry of a few bytes becomes a value with five fields."""
MEASURED_EVERY = 50
FREE_BYTES = 64 << 10
REQUEST_MAX_BYTES = 1 << 20
LATE = ApiError(ErrorCode.REQUEST_TIMED_OUT, "too late")


class Names:
    """Every other topic exists."""

    feature_level = 2

    allowed = staticmethod(MetadataStore.allowed)

    def topic_id(self, name: str) -> TopicId | None:
        return TopicId(name.encode()[:16].ljust(16, b"-")) if len(name) % 2 else None

    def address(self, node_id, listener):
        return f"node{node_id}", 9092, None

    def topic_name(self, topic_id: TopicId) -> str | None:
        return "orders" if topic_id[0] % 2 else None


def _frames() -> tuple[bytes, ...]:
    """Two frames for every version of every request that kafka-python knows."""
    rng = random.Random(1)
    found = []
    for key, (low, high) in VERSIONS.items():
        if key not in REQUESTS:
            continue
        for version in range(low if key else SERVED_FROM, high + 1):
            for _ in range(2):
                message = anything(REQUESTS[key], version, rng)
                message.with_header(correlation_id=7, client_id="fuzz")
                found.append(bytes(message.encode(header=True, framed=True)))
    return tuple(found)


FRAMES = _frames()


def feed(received: bytes, counts: Counter[str]) -> object:
    """Feed `received` to a new session; the result keeps the session's allocations alive."""
    session = KafkaSession(request_max_bytes=REQUEST_MAX_BYTES, names=Names())
    kept: list[object] = [session]
    view = memoryview(bytearray(received))
    while True:
        try:
            found = session.receive(view, limit=16)
        except ProtocolError:
            counts["refused"] += 1
            return kept
        kept.append(found)
        rest = view
        for incoming in found.requests:
            counts["read"] += 1
            _check_repeated(rest, incoming)
            rest = rest[4 + int.from_bytes(rest[:4], "big") :]
            assert session.encode_response(incoming, LATE)
        assert 0 <= found.needed <= 4 + REQUEST_MAX_BYTES
        if not found.consumed:
            counts["unfinished" if view else "empty"] += 1
            return kept
        view = view[found.consumed :]


_WELL_READ = KafkaSession(request_max_bytes=REQUEST_MAX_BYTES, names=Names())
"""A session that has seen all earlier requests."""


def _check_repeated(view: memoryview, incoming: Incoming) -> None:
    """Check that a session that caches requests decodes this one as a new session does."""
    if incoming.api_key <= 1:
        [again] = _WELL_READ.receive(view, limit=1).requests
        assert again.request == incoming.request


def _measured(received: bytes, counts: Counter[str]) -> None:
    feed(received, Counter())  # a process creates each codec once, at its first use
    tracemalloc.start()
    try:
        kept = feed(received, counts)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    allowed = FREE_BYTES + AMPLIFICATION_MAX * len(received)
    assert peak <= allowed, f"{peak} bytes for {len(received)} received ones, {allowed} allowed"
    del kept


def run(*, frames: int, seed: int) -> Counter[str]:
    """Feed `frames` mutated frames; return the count of each outcome."""
    rng = random.Random(seed)
    counts: Counter[str] = Counter()
    for number in range(frames):
        received = mutated(rng, rng.choice(FRAMES), FRAMES)
        try:
            if number % MEASURED_EVERY:
                feed(received, counts)
            else:
                _measured(received, counts)
        except BaseException:
            print(f"seed {seed}, frame {number}: {received.hex()}")
            raise
    return counts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--frames", type=int, default=1_000_000)
    parser.add_argument("--seed", type=int, default=1)
    given = parser.parse_args()
    started = time.process_time()
    counts = run(frames=given.frames, seed=given.seed)
    print(f"{given.frames} frames of seed {given.seed} in {time.process_time() - started:.0f} s of CPU: {dict(counts)}")


if __name__ == "__main__":
    sys.exit(main())
