"""The batches of a Kafka log in order, each checked.

Reads only.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from raftkafka._input_files import mapped
from raftkafka.model.errors import StartupError
from raftkafka.operations.offline.kafka_files import RESTART, KafkaSegment
from raftkafka.record.header import BatchHeader
from raftkafka.storage.segment import inspection
from raftkafka.storage.segment.index import RELATIVE_MAX

_MAGIC_AT: Final = 16


class Found(NamedTuple):
    """A valid batch and its bytes. `segment` is the index of its segment in the log."""

    segment: int
    position: int
    header: BatchHeader
    content: memoryview


def batches(segments: Sequence[KafkaSegment], *, first: int = 0) -> Iterator[Found]:
    """The batches of the log from the segment `first` on.

    Raises:
        StartupError: something is damaged, or older than record batches. The message says what to do.
    """
    for place in range(first, len(segments)):
        segment = segments[place]
        content = mapped(segment.path)
        for each in inspection.batches(content, base_offset=segment.base_offset):
            if isinstance(each, inspection.Damage):
                raise StartupError(f"{segment.path}: at {each.position}: {_explained(content, each)}")
            problem = each.problem or _misplaced(each.header, segment)
            if problem is not None:
                raise StartupError(f"{segment.path}: at {each.position}: {problem}: take the log of another replica")
            header, position = each.header, each.position
            yield Found(place, position, header, content[position : position + header.batch_size])


def _misplaced(header: BatchHeader, segment: KafkaSegment) -> str | None:
    """Describe a problem with the batch's offsets, which the checksum does not cover; None if there is none."""
    if segment.next_base is not None and header.next_offset > segment.next_base:
        return f"offset {header.last_offset} where the next segment begins at offset {segment.next_base}"
    if header.last_offset - segment.base_offset > RELATIVE_MAX:
        return f"offset {header.last_offset} is too far from the first one of its segment"
    return None


def _explained(content: memoryview, damage: inspection.Damage) -> str:
    rest = content[damage.position :]
    if len(rest) > _MAGIC_AT and rest[_MAGIC_AT] in (0, 1) and any(rest[:_MAGIC_AT]):
        return (
            "messages in the format of Kafka before 0.11: let a consumer and a producer copy them to a new topic of Kafka, and "
            "take over that one"
        )
    return f"{damage.problem}: this is the log of a broker that is running or was killed: {RESTART}"
