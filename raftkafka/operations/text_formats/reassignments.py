"""Reads and writes the JSON files of kafka-reassign-partitions and related tools. Pure.

{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[2,3],"log_dirs":["any","any"]}]}. A directory other
than "any" is refused: raftkafka chooses each replica's directory itself.
"""

from __future__ import annotations

import json
import re
from collections.abc import Container, Iterable, Mapping
from enum import Enum
from typing import Any, Final

from raftkafka.client.admin.replica_placement import Replicas
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.errors import RaftKafkaError
from raftkafka.operations.terminal.output import joined

ANY: Final = "any"
_ENTRY: Final = re.compile(r"[^ \t\r\n,]")
_ID_MAX: Final = (1 << 31) - 1
_OFFSET_MAX: Final = (1 << 63) - 1


class FormatError(RaftKafkaError):
    """The file is malformed; the message says how."""


def parse_moves(text: str) -> dict[TopicPartition, Replicas]:
    """The partitions of a reassignment with the replicas they are to have. Raises FormatError."""
    targets: dict[TopicPartition, Replicas] = {}
    for number, entry in enumerate(_entries(_document(text), "partitions")):
        match entry:
            case {"topic": str(topic), "partition": int(index), "replicas": [*replicas]} if _are_ids(index, *replicas):
                partition = TopicPartition(topic, index)
            case _:
                raise _unusable(text, "partitions", number, entry, "topic, partition and replicas")
        if entry.get("log_dirs", [ANY] * len(replicas)) != [ANY] * len(replicas):
            raise FormatError(f'{partition}: log_dirs other than "any", one for each replica, are not supported')
        _add(targets, partition, replicas)
    return targets


def parse_topics(text: str) -> list[str]:
    """The topics to be moved: {"version":1,"topics":[{"topic":"t"}]}. Raises FormatError."""
    topics: dict[str, None] = {}
    for number, entry in enumerate(_entries(_document(text), "topics")):
        if not isinstance(entry, dict) or not isinstance(topic := entry.get("topic"), str):
            raise _unusable(text, "topics", number, entry, "topic")
        if topic in topics:
            raise FormatError(f"topic {topic} is named twice")
        topics[topic] = None
    return list(topics)


def parse_partitions(text: str) -> list[TopicPartition]:
    """The partitions to elect leaders of: {"partitions":[{"topic":"t","partition":0}]}. Raises FormatError."""
    partitions: dict[TopicPartition, None] = {}
    for number, entry in enumerate(_entries(_document(text), "partitions")):
        match entry:
            case {"topic": str(topic), "partition": int(index)} if _are_ids(index):
                _add(partitions, TopicPartition(topic, index), None)
            case _:
                raise _unusable(text, "partitions", number, entry, "topic and partition")
    return list(partitions)


def parse_offsets(text: str) -> dict[TopicPartition, int]:
    """Parse deletion offsets: {"version":1,"partitions":[{"topic":"t","partition":0,"offset":5}]}. Raises FormatError."""
    offsets: dict[TopicPartition, int] = {}
    for number, entry in enumerate(_entries(_document(text), "partitions")):
        match entry:
            case {"topic": str(topic), "partition": int(index), "offset": int(offset)} if (
                _are_ids(index) and type(offset) is int and -1 <= offset <= _OFFSET_MAX
            ):
                _add(offsets, TopicPartition(topic, index), offset)
            case _:
                raise _unusable(text, "partitions", number, entry, "topic, partition and offset")
    return offsets


def as_file(assignment: Mapping[TopicPartition, Replicas]) -> str:
    """A file that asks for these replicas, byte for byte as Kafka writes it, on one line."""
    partitions = [
        {
            "topic": each.topic,
            "partition": each.partition,
            "replicas": list(assignment[each]),
            "log_dirs": [ANY] * len(assignment[each]),
        }
        for each in sorted(assignment)
    ]
    return json.dumps({"version": 1, "partitions": partitions}, separators=(",", ":"))


def assignment_of(topics: Iterable[TopicMetadata]) -> dict[TopicPartition, Replicas]:
    """The current replicas of all partitions."""
    return {
        TopicPartition(topic.name, each.partition): list(each.replica_nodes)
        for topic in topics
        for each in topic.partitions
    }


class MoveState(Enum):
    """The status of a move. OTHER means that no move is running and the replicas differ from the target."""

    COMPLETED = "completed"
    IN_PROGRESS = "in_progress"
    OTHER = "other"


def state_of(
    partition: TopicPartition,
    target: Replicas,
    ongoing: Container[TopicPartition],
    now: Mapping[TopicPartition, Replicas],
) -> MoveState:
    """Query `ongoing` before `now`, so that a move that ends in between counts as running."""
    if partition in ongoing:
        return MoveState.IN_PROGRESS
    return MoveState.COMPLETED if list(now.get(partition, ())) == list(target) else MoveState.OTHER


def describe_state(partition: TopicPartition, state: MoveState, now: Replicas, target: Replicas) -> str:
    """Describe the state in one sentence, with Kafka's wording."""
    match state:
        case MoveState.COMPLETED:
            return f"Reassignment of partition {partition} is completed."
        case MoveState.IN_PROGRESS:
            return f"Reassignment of partition {partition} is still in progress."
    return (
        f"There is no active reassignment of partition {partition}, but replica set is {joined(now)} "
        f"rather than {joined(target)}."
    )


def _document(text: str) -> Any:
    try:
        document = json.loads(text.removeprefix("\ufeff"), parse_float=_number)
        json.dumps(document, ensure_ascii=False).encode()  # fails for half a surrogate pair, which no name can have
    except (ValueError, RecursionError) as error:
        typed = '; write " in place of typographic quotes' if set(text) & set("\u201c\u201d\u201e\u00ab\u00bb") else ""
        raise FormatError(f"not JSON: {error}{typed}") from error
    if not isinstance(document, dict):
        raise FormatError('not an object with "version": 1')
    # Kafka treats a missing version as 1.
    if (version := document.get("version", 1)) != 1:
        raise FormatError(f"Not supported version field value {json.dumps(version)}")
    return document


def _number(text: str) -> int | float:
    """Some programs write whole numbers as `1.0`."""
    found = float(text)
    return int(found) if found.is_integer() and abs(found) < 1 << 53 else found


def _entries(document: Any, name: str) -> list[Any]:
    entries = document.get(name)
    if not isinstance(entries, list) or not entries:
        raise FormatError(f'"{name}" must be a non-empty list')
    return entries


def _unusable(text: str, name: str, number: int, entry: object, needed: str) -> FormatError:
    """The error for an invalid entry, with its line number and content."""
    shown = json.dumps(entry, ensure_ascii=False)
    shown = shown if len(shown) <= 120 else f"{shown[:120]}..."
    hint = "; ids and offsets are whole numbers without quotes" if isinstance(entry, dict) else ""
    return FormatError(f"line {_line_of(text, name, number)}: entry {number} has no usable {needed}: {shown}{hint}")


def _line_of(text: str, name: str, number: int) -> int:
    """The line on which an entry of the list begins; the list was read before."""
    start = re.search(rf'"{name}"\s*:\s*\[\s*', text)
    at = start.end() if start is not None else 0
    for _ in range(number):
        at = json.JSONDecoder().raw_decode(text, at)[1]
        at = following.start() if (following := _ENTRY.search(text, at)) else at
    return text.count("\n", 0, at) + 1


def _are_ids(*values: object) -> bool:
    return all(type(value) is int and 0 <= value <= _ID_MAX for value in values)


def _add(found: dict[TopicPartition, Any], partition: TopicPartition, value: Any) -> None:
    if partition in found:
        raise FormatError(f"{partition} is named twice")
    found[partition] = value
