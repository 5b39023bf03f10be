"""The stories. Each returns, for each of its readers, the records that it ends with.

Every group has a committed offset, so a reader needs no setting to begin at a known record.
"""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Sequence
from typing import Final

from tests.conformance.client_stories.readers import CLIENTS, Reader, reading
from tests.conformance.client_stories.stage import BUSY_RECORDS_MAX, NODES, RECORD_BYTES_MAX, Stage
from tests.support.waiting import wait_until

Ending = dict[Reader, str]

_STORED: Final = 10
_FAR: Final = _STORED + BUSY_RECORDS_MAX + 10
"""Beyond all that is written until the readers have begun."""
_WAITS_FOR_ITS_OFFSET: Final = "kafka-go"
"""It does not reset an offset beyond the end."""
_REWINDS: Final = {
    "kafkajs": ("reset-to-earliest", "reset-to-latest", "seek-to-earliest", "seek-to-latest"),
    "sarama": ("reset-to-earliest",),
}


def offsets_outside_the_log(stage: Stage) -> Ending:
    """The log has the offsets 6 to 9. Groups resume at 3 and far beyond the end, or go from 8 to either end."""
    topic = stage.create("orders")
    topic.write("stored", _STORED)
    stage.delete_records(topic, below=6)
    readers = [
        Reader(client, f"{role}-{start}", topic, committed, start)
        for role, committed in (("below-the-start", 3), ("beyond-the-end", _FAR))
        for start in ("default", "earliest")
        for client in CLIENTS
    ]
    readers += [Reader(each, start, topic, 8, start) for each in CLIENTS for start in _REWINDS.get(each.name, ())]

    def is_placed(reader: Reader) -> bool:
        return reader.has_begun() or (reader.client.name, reader.committed) == (_WAITS_FOR_ITS_OFFSET, _FAR)

    with reading(stage, readers) as audience:
        # Only a new record shows that a reader has moved to the end.
        with topic.busy(interval_s=1):
            audience.wait_for(is_placed)
        topic.write("later", _FAR + 5 - topic.logs[0][-1].offset)
        audience.catch_up()
    return {each: each.records(name_start=lambda at: "the end" if _STORED <= at < _FAR else at) for each in readers}


def compacted_topic(stage: Stage) -> Ending:
    """Each of four leaders in turn writes a record that is replaced later, and then one that stays.

    The large records exceed what kafka-go (1 MB) and the other clients (1 MiB) fetch from a partition at once.
    """
    configs = {
        "cleanup.policy": "compact",
        "max.message.bytes": RECORD_BYTES_MAX,
        "min.cleanable.dirty.ratio": 0,
        "segment.ms": 3_600_000,
    }
    # Kafka too keeps an empty batch of an idempotent producer, and KafkaJS and kafka-go stall on it.
    topic = stage.create("profiles", [(1, 2)], configs, is_idempotent=False)
    yesterday_ms = int(time.time() - 86_400) * 1_000
    for epoch, size in enumerate((10, 1_020_000, 1_500_000, 1_020_000)):
        [leader] = stage.leaders(topic.name)
        stage.reassign(topic, [[each for each in NODES if each != leader]])
        for key, value in (("replaced", b"old"), (f"kept-{epoch}", random.randbytes(size))):
            topic.send(key, value, timestamp_ms=yesterday_ms)
            topic.flush()
    topic.send("replaced", b"new", timestamp_ms=yesterday_ms)
    topic.flush()
    topic.write("in-a-new-segment")
    topic.wait_until_compacted()
    readers = [Reader(client, "compacted", topic) for client in CLIENTS]
    with reading(stage, readers) as audience:
        audience.catch_up()
    return {each: each.records() for each in readers}


def reassignment(stage: Stage) -> Ending:
    """While writes are in flight, each partition loses and regains a follower several times, and then its leader."""
    topic = stage.create("invoices", _rotated((0, 1, 2), partitions=6))
    topic.write("first")
    readers = [Reader(client, "reassignment", topic) for client in CLIENTS]
    with reading(stage, readers) as audience:
        audience.catch_up()
        for places in ((0, 1), (0, 1, 2), (0, 2), (0, 1, 2), (0, 1), (1, 2)):
            with topic.busy(interval_s=0.003):
                stage.reassign(topic, _rotated(places, partitions=6))
            topic.write("moved")
            audience.catch_up()
    return {each: each.records(may_repeat=True) for each in readers}


def killed_leader(stage: Stage) -> Ending:
    """A leader is killed while writes are in flight, and stays down.

    It is neither the controller nor the groups' coordinator: which calls would fail with those is left to chance.
    """
    topic = stage.create("payments", _rotated((0, 1, 2), partitions=3))
    topic.write("first")
    readers = [Reader(client, "killed-leader", topic) for client in CLIENTS]
    with reading(stage, readers) as audience:
        audience.catch_up()
        victim = min(stage.leaders(topic.name) - stage.leaders("__consumer_offsets") - {stage.controller()})
        with topic.busy(interval_s=0.01):
            wait_until(lambda: len(topic.logs[0]) > 20)
            stage.kill(victim)
        topic.write("after", 10)
        audience.catch_up()
    return {each: each.records(may_repeat=True) for each in readers}


def _rotated(places: Sequence[int], *, partitions: int) -> list[list[int]]:
    """The replicas of each partition. Place 0 is another node for each partition in turn."""
    return [[NODES[(partition + place) % len(NODES)] for place in places] for partition in range(partitions)]


STORIES: Final[dict[str, Callable[[Stage], Ending]]] = {
    each.__name__: each for each in (offsets_outside_the_log, compacted_topic, reassignment, killed_leader)
}
"""They can share a cluster in this order."""
