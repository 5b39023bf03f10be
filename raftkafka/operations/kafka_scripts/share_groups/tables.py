"""The tables of `kafka-share-groups.sh`, with the columns of Kafka 4.4's ShareGroupCommand. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from raftkafka.client.admin.group_descriptions import GroupDescription
from raftkafka.client.admin.share_groups import ShareOffset
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.groups import ListedGroup
from raftkafka.operations.kafka_scripts.consumer_groups.tables import Column, assignment_text, table_of


def listing(groups: Sequence[ListedGroup]) -> str:
    return table_of(
        Column("GROUP", [each.group_id for each in groups], grows=True),
        Column("STATE", [each.group_state for each in groups], 0),
    ).removeprefix("\n")


def offsets(group_id: str, found: Mapping[TopicPartition, ShareOffset], *, verbose: bool) -> str:
    places = sorted(found)
    rows = [found[each] for each in places]
    epochs = [None if each.start_offset is None else each.leader_epoch for each in rows]
    return table_of(
        Column("GROUP", [group_id] * len(rows), grows=True),
        Column("TOPIC", [each.topic for each in places], grows=True),
        Column("PARTITION", [each.partition for each in places], 10),
        *([Column("LEADER-EPOCH", epochs, 13)] if verbose else []),
        Column("START-OFFSET", [each.start_offset for each in rows], 13),
        Column("LAG", [each.lag for each in rows], 0),
    )


def members(group: GroupDescription, *, verbose: bool) -> str:
    rows = sorted(group.members, key=lambda each: each.member_id)
    if not rows:
        return ""
    return table_of(
        Column("GROUP", [group.group_id] * len(rows), grows=True),
        Column("CONSUMER-ID", [each.member_id for each in rows], grows=True),
        Column("HOST", [each.host for each in rows], grows=True),
        Column("CLIENT-ID", [each.client_id for each in rows], grows=True),
        Column("#PARTITIONS", [len(each.partitions) for each in rows], 12),
        *([Column("MEMBER-EPOCH", [each.epoch for each in rows], 13)] if verbose else []),
        Column("ASSIGNMENT", [assignment_text(each.partitions) or "" for each in rows], 0),
    )


def state(group: GroupDescription, coordinator: str, *, verbose: bool) -> str:
    """`coordinator` is its host:port."""
    epochs = [Column("GROUP-EPOCH", [group.group_epoch], 12), Column("ASSIGNMENT-EPOCH", [group.assignment_epoch], 17)]
    return table_of(
        Column("GROUP", [group.group_id], grows=True),
        Column("COORDINATOR (ID)", [f"{coordinator}  ({group.coordinator})"], 25, grows=True),
        Column("STATE", [group.state]),
        *(epochs if verbose else []),
        Column("#MEMBERS", [len(group.members)], 0),
    )


def deleted_offsets(outcomes: Mapping[str, str]) -> str:
    return table_of(Column("TOPIC", list(outcomes), grows=True), Column("STATUS", list(outcomes.values()), 0))
