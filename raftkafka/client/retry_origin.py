"""Where the job of a copy in a retry topic began. Pure.

A copy has the header `retry-of`, whose value is `TOPIC PARTITION OFFSET`. Invariant: the header counts only in the retry
topic of the topic that it names, because a job may pass its headers on.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from raftkafka.client.types import Headers, ShareRecord
from raftkafka.model.retry_topics import retry_topic
from raftkafka.model.topics import RETRY_PREFIX

ORIGIN_HEADER: Final = "retry-of"
_ORIGIN: Final = re.compile(rb"([\w.-]{1,249}) (\d{1,9}) (\d{1,18})")


class Origin(NamedTuple):
    """The place of a job's first record."""

    topic: str
    partition: int
    offset: int

    def put_in(self, headers: Headers) -> Headers:
        return (*without_origin(headers), (ORIGIN_HEADER, f"{self.topic} {self.partition} {self.offset}".encode()))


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
