"""The broker settings of share groups (KIP-932) and their dead letters (KIP-1191).

Kafka also limits the bounds: it allows no lock below 1 s, for example. Here they may be lowered for tests and short jobs.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from raftkafka.settings.parsers import Parser, boolean, integer

DELIVERIES_MAX: Final = 1_000
RECORD_LOCKS_MAX: Final = 10_000
"""Kafka's limit. Each change of a share-partition stores all its unfinished ranges."""
MEMBERS_MAX: Final = 1_000
"""Kafka's limit."""


class Row(NamedTuple):
    """A key, and its field in `ShareGroupSettings`."""

    name: str
    field: str
    parse: Parser
    meaning: str
    ours: bool = False
    is_dynamic: bool = False


def _row(name: str, parse: Parser, meaning: str) -> Row:
    """A key whose field has the name of the key, without the first two words."""
    return Row(name, name.removeprefix("group.share.").replace(".", "_"), parse, meaning)


def _with_bounds(name: str, lowest: str, highest: str, parse: Parser, meaning: str) -> Iterator[Row]:
    """The key for the default of a group config, and the keys for its bounds."""
    group_config = name.removeprefix("group.")
    yield _row(name, parse, meaning)
    yield _row(lowest, parse, f"lowest value of the group config `{group_config}`")
    yield _row(highest, parse, f"highest value of the group config `{group_config}`")


ROWS: Final = (
    *_with_bounds(
        "group.share.record.lock.duration.ms",
        "group.share.min.record.lock.duration.ms",
        "group.share.max.record.lock.duration.ms",
        integer(1),
        "how long a member of a share group holds a record before the record is delivered again",
    ),
    *_with_bounds(
        "group.share.delivery.count.limit",
        "group.share.min.delivery.count.limit",
        "group.share.max.delivery.count.limit",
        integer(1, DELIVERIES_MAX),
        "number of deliveries after which a share group gives up a record",
    ),
    *_with_bounds(
        "group.share.partition.max.record.locks",
        "group.share.min.partition.max.record.locks",
        "group.share.max.partition.max.record.locks",
        integer(1, RECORD_LOCKS_MAX),
        "maximum number of delivered but unfinished records of a share group in one partition",
    ),
    *_with_bounds(
        "group.share.session.timeout.ms",
        "group.share.min.session.timeout.ms",
        "group.share.max.session.timeout.ms",
        integer(1),
        "time without a heartbeat after which a member of a share group is removed",
    ),
    *_with_bounds(
        "group.share.heartbeat.interval.ms",
        "group.share.min.heartbeat.interval.ms",
        "group.share.max.heartbeat.interval.ms",
        integer(1),
        "interval between the heartbeats of a member of a share group; default: 500 ms to 5 s, by the client library "
        "and the number of members on the node",
    ),
    Row(
        "group.share.retry.backoff.ms",
        "retry_backoff_ms",
        integer(0),
        "default of the group config `share.retry.backoff.ms`; if it is set, even to 0, raftkafka's workers add no wait "
        "unless their program asks for one",
        ours=True,
    ),
    _row("group.share.max.size", integer(1, MEMBERS_MAX), "maximum number of members in a share group"),
    _row(
        "group.share.max.share.sessions",
        integer(1),
        "maximum number of share group members that fetch from this broker",
    ),
    Row(
        "errors.deadletterqueue.topic.name.prefix",
        "dead_letter_prefix",
        str,
        "prefix that the name of a dead-letter topic must have; empty: any name",
        is_dynamic=True,
    ),
    Row(
        "errors.deadletterqueue.auto.create.topics.enable",
        "creates_dead_letter_topics",
        boolean,
        "create a group's dead-letter topic when the first letter is due",
        is_dynamic=True,
    ),
)
