"""I15: corrupt bytes are never served or replicated: readers and replicas have only values given to a producer."""

from __future__ import annotations

from collections.abc import Iterator

from raftkafka.model.topics import OFFSETS_TOPIC
from tests.simulation.history import History


def check(history: History) -> Iterator[str]:
    for event in history.damaged:
        yield (
            f"I15: {event.partition[0].hex()[:8]}-{event.partition[1]}: {event.node} {event.where} a damaged batch at "
            f"offset {event.base_offset} at {event.at:.3f}"
        )
    if not history.sent:
        return
    unknown = {*history.deleted, *history.shared, OFFSETS_TOPIC}
    for read in history.reads:
        if read.partition[0] not in unknown and read.value not in history.sent:
            yield (
                f"I15: {read.reader} read {read.value!r} at {read.partition} offset {read.offset} at {read.at:.3f}, "
                "which nobody wrote"
            )
    for replica in history.replicas:
        if replica.partition[0] in unknown:
            continue
        for record in replica.records:
            if record.value not in history.sent:
                yield (
                    f"I15: {replica.node} has {record.value!r} at {replica.partition} offset {record.offset}, "
                    "which nobody wrote"
                )
