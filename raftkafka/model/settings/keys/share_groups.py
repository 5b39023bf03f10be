"""The broker settings of share groups (KIP-932) and their dead letters (KIP-1191). Layer 0.

Kafka also limits the bounds: it allows no lock below 1 s, for example. Here they may be lowered for tests and short jobs.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from raftkafka.model.settings.parsers import Parser, boolean, integer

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


def _row(name: str, parse: Parser, meaning: str) -> Row:
    return Row(f"group.share.{name}", name.replace(".", "_"), parse, meaning)


def _with_bounds(name: str, parse: Parser, meaning: str) -> Iterator[Row]:
    yield _row(name, parse, meaning)
    yield _row(f"min.{name}", parse, f"lowest value of the group config `share.{name}`")
    yield _row(f"max.{name}", parse, f"highest value of the group config `share.{name}`")


ROWS: Final = (
    *_with_bounds(
        "record.lock.duration.ms",
        integer(1),
        "how long a member of a share group holds a record before the record is delivered again",
    ),
    *_with_bounds(
        "delivery.count.limit",
        integer(1, DELIVERIES_MAX),
        "number of deliveries after which a share group gives up a record",
    ),
    *_with_bounds(
        "partition.max.record.locks",
        integer(1, RECORD_LOCKS_MAX),
        "maximum number of delivered but unfinished records of a share group in one partition",
    ),
    *_with_bounds(
        "session.timeout.ms", integer(1), "time without a heartbeat after which a member of a share group is removed"
    ),
    *_with_bounds(
        "heartbeat.interval.ms",
        integer(1),
        "interval between the heartbeats of a member of a share group; default: 500 ms to 5 s, by the client library "
        "and the number of members on the node",
    ),
    _row("max.size", integer(1, MEMBERS_MAX), "maximum number of members in a share group"),
    _row("max.share.sessions", integer(1), "maximum number of share group members that fetch from this broker"),
    Row(
        "errors.deadletterqueue.topic.name.prefix",
        "dead_letter_prefix",
        str,
        "prefix that the name of a dead-letter topic must have; empty: any name",
    ),
    Row(
        "errors.deadletterqueue.auto.create.topics.enable",
        "creates_dead_letter_topics",
        boolean,
        "create a group's dead-letter topic when the first letter is due",
    ),
)
