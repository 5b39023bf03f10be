"""Names the topic in which one share group gets the jobs of one topic again. Layer 3, pure.

A copy there has the header `retry-of`, whose value is `TOPIC PARTITION OFFSET`. Invariants: no two pairs of a group and
a topic share a retry topic. The header counts only in the retry topic of the topic that it names, because a job may
pass its headers on.
"""

from __future__ import annotations

import re
from functools import lru_cache
from hashlib import sha256
from typing import Final, NamedTuple

from raftkafka.client.types import Headers, ShareRecord
from raftkafka.model.schedules import PREFIX as SCHEDULE_PREFIX
from raftkafka.model.topics import NAME_MAX_CHARS, RETRY_PREFIX

ORIGIN_HEADER: Final = "retry-of"
_ORIGIN: Final = re.compile(rb"([\w.-]{1,249}) (\d{1,9}) (\d{1,18})")
_NAME_MAX_CHARS: Final = NAME_MAX_CHARS - len(SCHEDULE_PREFIX)
_DIGEST_CHARS: Final = 12


class Origin(NamedTuple):
    """The place of a job's first record."""

    topic: str
    partition: int
    offset: int

    def put_in(self, headers: Headers) -> Headers:
        return (*without_origin(headers), (ORIGIN_HEADER, f"{self.topic} {self.partition} {self.offset}".encode()))


@lru_cache(maxsize=1_000)
def retry_topic(group: str, topic: str) -> str:
    """`__retry.GROUP.TOPIC`, with a digest if that name would be illegal or ambiguous. Dots and underscores collide."""
    plain = re.sub(r"[^A-Za-z0-9-]", "-", group)
    name = f"{RETRY_PREFIX}{plain}.{topic}"
    if plain == group and len(name) <= _NAME_MAX_CHARS:
        return name
    digest = sha256(f"{topic} {group}".encode()).hexdigest()[:_DIGEST_CHARS]
    return f"{name[: _NAME_MAX_CHARS - _DIGEST_CHARS - 1]}.{digest}"


def origin_of(group: str, place: Origin, headers: Headers) -> Origin:
    """The origin of the record at `place`. That is the place itself, unless the record is a copy for the group."""
    if place.topic.startswith(RETRY_PREFIX):
        for name, content in headers:
            if name == ORIGIN_HEADER and (found := _ORIGIN.fullmatch(content or b"")):
                origin = Origin(found[1].decode(), int(found[2]), int(found[3]))
                if retry_topic(group, origin.topic) == place.topic:
                    return origin
    return place


def at_origin(group: str, record: ShareRecord) -> ShareRecord:
    """The record as the application sees it: a job has the same place in all its attempts."""
    if not record.topic.startswith(RETRY_PREFIX):
        return record
    topic, partition, offset = origin_of(group, Origin(record.topic, record.partition, record.offset), record.headers)
    return record._replace(topic=topic, partition=partition, offset=offset)


def without_origin(headers: Headers) -> Headers:
    return tuple([each for each in headers if each[0] != ORIGIN_HEADER])
