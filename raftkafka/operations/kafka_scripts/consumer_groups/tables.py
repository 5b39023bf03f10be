"""The tables of `kafka-consumer-groups.sh`, with the columns of Kafka 4.4's ConsumerGroupCommand. Pure.

Clients choose their own ids, so control characters and line breaks are escaped, as in `\\x1b`. Kafka prints them raw.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple

from raftkafka.client.admin.group_descriptions import CONSUMER, GroupDescription
from raftkafka.client.admin.group_lag import GroupReport
from raftkafka.client.types import TopicPartition
from raftkafka.operations.terminal.output import printable

_COLUMN_MIN = 15
_ASSIGNMENT_MIN = 20


class Column(NamedTuple):
    """A column of at least `width` characters. If it `grows`, it is as wide as its longest cell."""

    title: str
    cells: Sequence[object]
    width: int = _COLUMN_MIN
    grows: bool = False


def offsets(report: GroupReport, *, verbose: bool = False) -> str:
    """One row per partition: first those of the member with the most, last those without a member."""
    by_size = sorted(report.group.members, key=lambda each: -len(each.partitions))
    order = {each.member_id: at for at, each in enumerate(by_size)}
    rows = sorted(report.partitions, key=lambda each: order[each.member.member_id] if each.member else len(order))
    if not rows:
        return ""
    owners = [each.member for each in rows]
    return table_of(
        Column("GROUP", [report.group.group_id] * len(rows), grows=True),
        Column("TOPIC", [each.partition.topic for each in rows], grows=True),
        Column("PARTITION", [each.partition.partition for each in rows], 10),
        *([Column("LEADER-EPOCH", [each.leader_epoch for each in rows])] if verbose else []),
        Column("CURRENT-OFFSET", [each.current_offset for each in rows]),
        Column("LOG-END-OFFSET", [each.log_end_offset for each in rows]),
        Column("LAG", [each.lag for each in rows]),
        Column("CONSUMER-ID", [each and each.member_id for each in owners], grows=True),
        Column("HOST", [each and each.host for each in owners], grows=True),
        Column("CLIENT-ID", [each and each.client_id for each in owners], 0),
    )


def members(group: GroupDescription, *, verbose: bool) -> str:
    """The members of a group; --verbose adds their epochs, partitions and targets."""
    rows = group.members
    instances = [each.group_instance_id or "" for each in rows]
    return table_of(
        Column("GROUP", [group.group_id] * len(rows), grows=True),
        Column("CONSUMER-ID", [each.member_id for each in rows], grows=True),
        *([Column("GROUP-INSTANCE-ID", instances, 17, grows=True)] if any(instances) else []),
        Column("HOST", [each.host for each in rows], grows=True),
        Column("CLIENT-ID", [each.client_id for each in rows], grows=True),
        Column("#PARTITIONS", [len(each.partitions) for each in rows]),
        *(_progress(group) if verbose else [Column("", [""] * len(rows), 0)]),
    )


def _progress(group: GroupDescription) -> list[Column]:
    rows = group.members
    columns = [
        Column("CURRENT-EPOCH", [each.epoch for each in rows]),
        Column("CURRENT-ASSIGNMENT", [assignment_text(each.partitions) for each in rows], _ASSIGNMENT_MIN, grows=True),
        Column("TARGET-EPOCH", [group.assignment_epoch] * len(rows)),
        Column("TARGET-ASSIGNMENT", [assignment_text(each.target) for each in rows], _ASSIGNMENT_MIN, grows=True),
    ]
    if len({each.protocol for each in rows}) > 1:
        columns.append(Column("UPGRADED", [str(each.protocol == CONSUMER).lower() for each in rows], 0))
    return columns


def state(group: GroupDescription, coordinator: str, *, verbose: bool = False) -> str:
    """One group; `coordinator` is its host:port."""
    epochs = [
        Column("GROUP-EPOCH", [group.group_epoch]),
        Column("TARGET-ASSIGNMENT-EPOCH", [group.assignment_epoch], 25),
    ]
    return table_of(
        Column("GROUP", [group.group_id], grows=True),
        Column("COORDINATOR (ID)", [f"{coordinator}  ({group.coordinator})"], 25, grows=True),
        Column("ASSIGNMENT-STRATEGY", [group.assignor or None], 20),
        Column("STATE", [group.state], 20),
        *(epochs if verbose else []),
        Column("#MEMBERS", [len(group.members)], 0),
    )


def new_offsets(groups: Mapping[str, Mapping[TopicPartition, int]]) -> str:
    """The offsets of groups after a reset."""
    if not groups:
        return "\n"
    rows = [(group, each, offset) for group, moved in groups.items() for each, offset in sorted(moved.items())]
    return table_of(
        Column("GROUP", [group for group, _, _ in rows], max(_COLUMN_MIN, *map(len, groups)), grows=True),
        Column("TOPIC", [each.topic for _, each, _ in rows], grows=True),
        Column("PARTITION", [each.partition for _, each, _ in rows], 10),
        Column("NEW-OFFSET", [offset for _, _, offset in rows], 0),
    )


def deleted_offsets(outcomes: Mapping[TopicPartition, str]) -> str:
    """The deletion result of each partition."""
    rows = sorted(outcomes)
    return table_of(
        Column("TOPIC", [each.topic for each in rows], grows=True),
        Column("PARTITION", [each.partition for each in rows], 10),
        Column("STATUS", [outcomes[each] for each in rows]),
    )


def assignment_text(partitions: Iterable[TopicPartition]) -> str | None:
    """The partition numbers by topic: `audit:2;orders:0,1`."""
    by_topic = groupby(sorted(partitions), key=lambda each: each.topic)
    shares = [f"{topic}:{','.join(str(each.partition) for each in mine)}" for topic, mine in by_topic]
    return ";".join(sorted(shares)) or None


def table_of(*columns: Column) -> str:
    """An empty line, the titles and the rows. None is shown as a dash."""
    padded = []
    for column in columns:
        cells = ["-" if each is None else printable(str(each)) for each in column.cells]
        width = max([column.width, *map(len, cells)]) if column.grows else column.width
        padded.append([each.ljust(width) for each in (column.title, *cells)])
    return "".join("\n" + " ".join(row) for row in zip(*padded, strict=True)) + "\n"
