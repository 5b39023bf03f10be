"""The payloads of a capture file: writes the descriptions, and reads and validates a whole file.

Invariant: a file that `read_capture` accepts has legal topic names, every partition once, and intact batches in offset
order within their slice. Readers ignore JSON keys that they do not know.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Iterator
from dataclasses import asdict
from typing import Any

from raftkafka.model.errors import CorruptionError
from raftkafka.model.topics import INTERNAL_TOPICS, why_illegal
from raftkafka.operations.capture.contents import (
    Capture,
    CapturedPartition,
    CapturedTopic,
    CaptureError,
    CutTransaction,
    GroupOffset,
)
from raftkafka.operations.capture.frames import BATCHES, END, HEADER, PARTITION, Frame, FrameWriter, read_frames
from raftkafka.record.header import crc_ok, iter_headers
from raftkafka.settings.values import INT64_MAX


def write_header(
    out: FrameWriter, topics: Iterable[CapturedTopic], offsets: Iterable[GroupOffset], masked: Iterable[str]
) -> None:
    header = {"masked": list(masked), "topics": list(map(asdict, topics)), "offsets": list(map(asdict, offsets))}
    out.write(HEADER, json.dumps(header).encode())


def write_partition(out: FrameWriter, partition: CapturedPartition) -> None:
    """End a partition: the batches written since the previous partition belong to this one."""
    out.write(PARTITION, json.dumps(asdict(partition)).encode())


def read_capture(path: str | os.PathLike[str]) -> Capture:
    """Validate the whole file and describe it. The records are not kept in memory.

    Raises:
        CaptureError: the file is missing, cut short, damaged, from a newer version, or not a capture.
    """
    name = os.fspath(path)
    try:
        return _capture(os.path.abspath(name), read_frames(name))
    except (ValueError, RecursionError, CorruptionError) as error:
        raise CaptureError(f"{name} is damaged: {error}") from None


def _capture(path: str, frames: Iterator[Frame]) -> Capture:
    frame = next(frames)
    _require(frame.kind == HEADER, "the header is missing")
    header = json.loads(frame.payload)
    topics = {each.name: each for each in map(_topic, _field(header, "topics", list))}
    offsets = tuple(map(_offset, _field(header, "offsets", list)))
    partitions: list[CapturedPartition] = []
    span = range(0)
    for frame in frames:
        if frame.kind == BATCHES:
            span = _extended(span, frame.payload)
        elif frame.kind == PARTITION:
            partitions.append(_partition(json.loads(frame.payload), span))
            span = range(0)
        else:
            _require(frame.kind == END and not span, f"unexpected frame {frame.kind!r}")
    found = {(each.topic, each.partition) for each in partitions}
    _require(
        len(partitions) == sum(each.partitions for each in topics.values())
        and found == {(name, index) for name, topic in topics.items() for index in range(topic.partitions)},
        "its partitions do not match its topics",
    )
    _require(all((each.topic, each.partition) in found for each in offsets), "a group has an unknown partition")
    return Capture(
        path=path,
        checksum=frame.checksum,
        masked=tuple(map(str, _field(header, "masked", list))),
        topics=topics,
        partitions=tuple(partitions),
        offsets=offsets,
    )


def _extended(span: range, batches: bytes) -> range:
    """The offsets from the first batch of a partition to the last of `batches`."""
    for position, header in iter_headers(batches):
        _require(header.base_offset >= span.stop, "its batches are not in offset order")
        _require(crc_ok(batches, position, header.batch_size), "a batch has a wrong checksum")
        span = range(span.start if span else header.base_offset, header.next_offset)
    return span


def _topic(fields: Any) -> CapturedTopic:
    name, configs = _field(fields, "name", str), _field(fields, "configs", dict)
    _require(why_illegal(name) is None and name not in INTERNAL_TOPICS, f"{name!r} is not a valid topic name")
    partitions = _field(fields, "partitions", int)
    _require(partitions > 0, f"topic {name!r} has no partitions")
    return CapturedTopic(name=name, partitions=partitions, configs={key: _field(configs, key, str) for key in configs})


def _offset(fields: Any) -> GroupOffset:
    return GroupOffset(**_fields(fields, group=str, topic=str, partition=int, offset=int, metadata=str))


def _partition(fields: Any, span: range) -> CapturedPartition:
    cut = [
        CutTransaction(**_fields(each, producer_id=int, first_offset=int, committed=bool))
        for each in _field(fields, "cut_transactions", list)
    ]
    found = CapturedPartition(
        **_fields(fields, topic=str, partition=int, start_offset=int, end_offset=int, records=int),
        cut_transactions=tuple(cut),
    )
    _require(found.start_offset <= found.end_offset, "a slice ends before it starts")
    _require(
        not span or (found.start_offset <= span.start and span.stop <= found.end_offset),
        "a batch lies outside its slice",
    )
    return found


def _fields(fields: Any, **kinds: type) -> dict[str, Any]:
    return {key: _field(fields, key, kind) for key, kind in kinds.items()}


def _field[Value](fields: Any, key: str, kind: type[Value]) -> Value:
    value = fields.get(key) if isinstance(fields, dict) else None
    in_range = not isinstance(value, int) or 0 <= value <= INT64_MAX
    if type(value) is not kind or not in_range:
        raise ValueError(f"{key!r} is missing or invalid")
    return value


def _require(holds: bool, otherwise: str) -> None:
    if not holds:
        raise ValueError(otherwise)
