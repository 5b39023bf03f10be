"""Reads a consumer's plain Fetch frame, and writes a response without errors. `_fetch_frame.h` is the compiled twin.

Layer 2. It leaves anything malformed or unusual, such as a tagged field or a null array, to `wire.kafka.fetch`.
Invariant: both codecs give equal values and equal bytes.
"""

from __future__ import annotations

from collections.abc import Sequence
from struct import Struct, error
from typing import Any, Final, NamedTuple

from raftkafka.model.api.fetch import READ_COMMITTED, Fetch, FetchPartition, ForgottenPartition, PlainEntry
from raftkafka.model.encoding.shape import UUID_BYTES
from raftkafka.model.ids import TopicId
from raftkafka.replica.fetch_session import FINAL_EPOCH, NO_SESSION
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.endpoints import encoded_count
from raftkafka.wire.kafka.fetch import encoded_name
from raftkafka.wire.kafka.fetch_forms import HIGH, LOW, RACK_FROM, SESSIONS_FROM, WITHOUT_REPLICA_FROM, Form, form_of

Topic = tuple[Any, bytes, bytes]
"""A topic's id or its name, the same as it is encoded, and the bytes of its rows."""

_FRAME: Final = Struct(">ihhih")  # size, API key, version, correlation id, length of the client id
_LIMITS: Final = Struct(">iiib")  # longest wait, least and most bytes, isolation level
_SESSION_LIMITS: Final = Struct(">iiibii")
_INDEX: Final = Struct(">i")
_RESPONSE: Final = Struct(">ii").pack


class PlainFetch(NamedTuple):
    form: Form
    correlation_id: int
    max_wait_ms: int
    min_bytes: int
    max_bytes: int
    isolation_level: int
    session_id: int
    session_epoch: int
    topics: list[Topic]
    forgotten: list[Topic]
    rack_id: str
    is_committed: bool


class _UnusualError(Exception):
    pass


def read(view: memoryview, client_id: str) -> PlainFetch | None:
    """None unless `view` is exactly one plain frame of a consumer with this id."""
    try:
        return _read(bytes(view), client_id)
    except _UnusualError, error, IndexError, UnicodeDecodeError:
        return None


def _read(frame: bytes, client_id: str) -> PlainFetch:
    size, key, version, correlation_id, name_bytes = _FRAME.unpack_from(frame)
    at = _FRAME.size + max(0, name_bytes)
    if size + 4 != len(frame) or key != Fetch.api_key or not LOW <= version <= HIGH:
        raise _UnusualError
    form = form_of(version)
    if frame[_FRAME.size : at].decode() != client_id or not frame.startswith(form.no_tags, at):
        raise _UnusualError
    at += form.is_flexible
    if version < WITHOUT_REPLICA_FROM:
        if _INDEX.unpack_from(frame, at)[0] >= 0:  # a replica
            raise _UnusualError
        at += _INDEX.size
    forgotten: list[Topic] = []
    rack_id = ""
    if version >= SESSIONS_FROM:
        limits = _SESSION_LIMITS.unpack_from(frame, at)
        topics, at = _topics(frame, at + _SESSION_LIMITS.size, form, form.row_bytes)
        forgotten, at = _topics(frame, at, form, _INDEX.size)
    else:
        limits = *_LIMITS.unpack_from(frame, at), NO_SESSION, FINAL_EPOCH
        topics, at = _topics(frame, at + _LIMITS.size, form, form.row_bytes)
    if version >= RACK_FROM:
        rack_id, at = _string(frame, at, form)
    if at > len(frame) or frame[at:] != form.no_tags:
        raise _UnusualError
    fields: Any = form, correlation_id, *limits, topics, forgotten, rack_id, limits[3] == READ_COMMITTED
    return tuple.__new__(PlainFetch, fields)


def _topics(frame: bytes, at: int, form: Form, row_bytes: int) -> tuple[list[Topic], int]:
    topics: list[Topic] = []
    count, at = _count(frame, at, form)
    for _ in range(count):
        start = at
        topic, at = (frame[at : at + UUID_BYTES], at + UUID_BYTES) if form.has_topic_ids else _string(frame, at, form)
        rows, first = _count(frame, at, form)
        stop = first + rows * row_bytes
        topics.append((topic, frame[start:at], block := frame[first:stop]))
        has_tagged_rows = form.is_flexible and row_bytes == form.row_bytes and any(block[row_bytes - 1 :: row_bytes])
        if has_tagged_rows or not frame.startswith(form.no_tags, stop):
            raise _UnusualError
        at = stop + form.is_flexible
    return topics, at


def _count(frame: bytes, at: int, form: Form) -> tuple[int, int]:
    if not form.is_flexible:
        count, at = _INDEX.unpack_from(frame, at)[0], at + _INDEX.size
    elif frame[at] < 0x80:
        count, at = frame[at] - 1, at + 1
    else:
        count, at = _long_length(frame, at)
    if not 0 <= count <= len(frame) - at:
        raise _UnusualError
    return count, at


def _string(frame: bytes, at: int, form: Form) -> tuple[str, int]:
    """A null string counts as empty."""
    size, at = (
        _long_length(frame, at) if form.is_flexible else (int.from_bytes(frame[at : at + 2], signed=True), at + 2)
    )
    stop = at + max(0, size)
    return frame[at:stop].decode(), stop


def _long_length(frame: bytes, at: int) -> tuple[int, int]:
    length = -1
    for shift in range(0, 29, 7):
        length += (frame[at] & 0x7F) << shift
        at += 1
        if frame[at - 1] < 0x80:
            return length, at
    raise _UnusualError


def request_of(frame: PlainFetch, names: TopicNames) -> Fetch | None:
    """None if the frame has the name of a topic that does not exist."""
    form = frame.form
    partitions: list[FetchPartition] = []
    forgotten: list[ForgottenPartition] = []
    for topic, _, block in frame.topics:
        if (topic_id := topic if form.has_topic_ids else names.topic_id(topic)) is None:
            return None
        for index, epoch, offset, start, limit in form.rows_in(block):
            partitions.append(
                FetchPartition(
                    topic_id=topic_id,
                    partition=index,
                    current_leader_epoch=epoch,
                    fetch_offset=offset,
                    log_start_offset=start,
                    max_bytes=max(0, limit),
                )
            )
    for topic, _, block in frame.forgotten:
        if (topic_id := topic if form.has_topic_ids else names.topic_id(topic)) is None:
            return None
        forgotten += [ForgottenPartition(topic_id=topic_id, partition=index) for (index,) in _INDEX.iter_unpack(block)]
    return Fetch(
        max_wait_ms=max(0, frame.max_wait_ms),
        min_bytes=max(0, frame.min_bytes),
        max_bytes=max(0, frame.max_bytes),
        isolation_level=frame.isolation_level,
        session_id=frame.session_id,
        session_epoch=frame.session_epoch,
        partitions=tuple(partitions),
        forgotten=tuple(forgotten),
        rack_id=frame.rack_id,
    )


def write_whole(frame: PlainFetch, entries: list[bytes]) -> bytes:
    """The response to a frame without a session. It has an encoded entry for each row."""
    topics, at = [], 0
    for _, key, block in frame.topics:
        topics.append((key, entries[at : (at := at + len(block) // frame.form.row_bytes)]))
    return _response(frame, topics)


def write_news(frame: PlainFetch, entries: list[PlainEntry], names: TopicNames) -> bytes:
    """The incremental response to a frame in a session. The topics of its entries exist."""
    form, is_committed = frame.form, frame.is_committed
    by_topic: dict[TopicId, list[bytes]] = {}
    for topic_id, index, offsets, records, aborted in entries:
        by_topic.setdefault(topic_id, []).append(form.entry(is_committed, index, offsets, records, aborted))
    if form.has_topic_ids:
        return _response(frame, [*by_topic.items()])
    named = [(encoded_name(names.topic_name(each) or "", form), rows) for each, rows in by_topic.items()]
    return _response(frame, named)


def _response(frame: PlainFetch, topics: Sequence[tuple[bytes, list[bytes]]]) -> bytes:
    form = frame.form
    no_tags, is_flexible = form.no_tags, form.is_flexible
    # No throttle time and no error.
    head = bytes(6) + frame.session_id.to_bytes(4) if form.version >= SESSIONS_FROM else bytes(4)
    pieces = [no_tags, head, encoded_count(len(topics), is_flexible)]
    for key, entries in topics:
        pieces += (key, encoded_count(len(entries), is_flexible), *entries, no_tags)
    body = b"".join(pieces) + no_tags
    return _RESPONSE(4 + len(body), frame.correlation_id) + body
