"""Reads a plain OffsetCommit frame, and prepares its response.

Layer 2. It leaves anything malformed or unusual, such as a tagged field or a topic without partitions, to
`wire.kafka.committed_offsets`. Invariant: both codecs give equal values and equal bytes.
"""

from __future__ import annotations

from struct import Struct, error
from typing import Any, Final

from raftkafka.model.api.committed_offsets import OffsetCommit, PlainTopic
from raftkafka.model.encoding.shape import UUID_BYTES
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_EPOCH, GroupId, MemberId
from raftkafka.wire.kafka.committed_offsets import BY_ID, OFFSET_COMMIT
from raftkafka.wire.kafka.layout import replaced_in

Template = tuple[int, int, list[bytes]]
"""A response without its error codes: the version, the correlation id, and the bytes around the codes."""

_THROTTLE_FROM: Final = 3
_RETENTION: Final = range(2, 5)
_EPOCH_FROM: Final = 6
_INSTANCE_FROM: Final = 7

_START: Final = Struct(">ihhi")  # size, API key, version, correlation id
_INT16: Final = Struct(">h")
_INT32: Final = Struct(">i")
_INT64: Final = Struct(">q")
_RESPONSE: Final = Struct(">ii").pack
_KEY: Final = OffsetCommit.api_key
_NONE: Final = ErrorCode.NONE


class _UnusualError(Exception):
    pass


class CommitReader:
    """Reads the commits of one connection. It remembers the last topic, and the last *head*: the bytes from the client id
    to the number of topics.

    The attributes describe the last frame. `request` has the fields of its head, and no topics.
    """

    __slots__ = (
        "_head", "_is_flexible", "_no_tags", "_opening", "_partitions", "_row", "_topic", "_topic_bytes", "_topics",
        "client_id", "request", "version",
    )  # fmt: skip

    def __init__(self) -> None:
        self.version: int | None = None
        self._head = b""

    def read(self, view: memoryview) -> tuple[int, list[PlainTopic], Template] | None:
        """The size, topics and response of the first frame. None unless it is complete and plain."""
        try:
            size, key, version, correlation_id = _START.unpack_from(view)
            size += 4
            if key != _KEY or not _START.size < size <= len(view):
                return None
            frame = view[_START.size : size].tobytes()
            if version != self.version or not frame.startswith(self._head):
                self._read_head(frame, version)
            topics, pieces = self._read_topics(frame)
        except _UnusualError, error, IndexError, UnicodeDecodeError:
            return None
        return size, topics, (version, correlation_id, pieces)

    def _read_head(self, frame: bytes, version: int) -> None:
        is_flexible = version >= OFFSET_COMMIT.flexible
        no_tags = b"\0" if is_flexible else b""
        client_id, at = _string(frame, 0, False)
        if not OFFSET_COMMIT.low <= version <= OFFSET_COMMIT.high or not frame.startswith(no_tags, at):
            raise _UnusualError
        group_id, at = _string(frame, at + is_flexible, is_flexible)
        [generation_id] = _INT32.unpack_from(frame, at)
        member_id, at = _string(frame, at + _INT32.size, is_flexible)
        instance_id, at = _string(frame, at, is_flexible) if version >= _INSTANCE_FROM else (None, at)
        retention_ms = -1
        if version in _RETENTION:
            [retention_ms] = _INT64.unpack_from(frame, at)
            at += _INT64.size
        count, end = _count(frame, at, is_flexible)
        if group_id is None or member_id is None:
            raise _UnusualError
        self.version, self._head, self._is_flexible, self._no_tags = version, frame[:end], is_flexible, no_tags
        self._opening = no_tags + bytes(4 * (version >= _THROTTLE_FROM)) + frame[at:end]
        self._topics = range(count)
        self._topic_bytes = b""
        # A partition, an offset, a leader epoch or an empty field, and the first bytes of the metadata.
        epoch = "i" if version >= _EPOCH_FROM else "0s8x" if version == 1 else "0s"
        self._row = Struct(f">iq{epoch}{'B' if is_flexible else 'h'}")
        self.client_id = client_id or ""
        self.request = OffsetCommit(
            group_id=GroupId(group_id),
            generation_id=generation_id,
            member_id=MemberId(member_id),
            group_instance_id=instance_id,
            topics=(),
            retention_time_ms=retention_ms,
        )

    def _read_topics(self, frame: bytes) -> tuple[list[PlainTopic], list[bytes]]:
        is_flexible, no_tags, row = self._is_flexible, self._no_tags, self._row
        at, piece, topics, pieces = len(self._head), self._opening, [], []
        for _ in self._topics:
            if not (self._topic_bytes and frame.startswith(self._topic_bytes, at)):
                self._read_topic(frame, at)
            at += len(self._topic_bytes)
            piece += self._topic_bytes
            rows: list[Any] = []
            for _ in self._partitions:
                partition, offset, epoch, length = row.unpack_from(frame, at)
                pieces.append(piece + frame[at : at + 4])
                piece, metadata = no_tags, None
                at += row.size
                if length > is_flexible or length < -1:
                    metadata, at = _string(frame, at - 2 + is_flexible, is_flexible)
                if is_flexible and frame[at]:
                    raise _UnusualError
                at += is_flexible
                rows.append((partition, offset, epoch if type(epoch) is int else NO_EPOCH, metadata or ""))
            if is_flexible and frame[at]:
                raise _UnusualError
            at += is_flexible
            piece += no_tags
            topics.append((self._topic, rows))
        if at > len(frame) or frame[at:] != no_tags:
            raise _UnusualError
        pieces.append(piece + no_tags)
        return topics, pieces

    def _read_topic(self, frame: bytes, start: int) -> None:
        """Read what precedes the partitions of a topic."""
        topic: Any
        if self.version == BY_ID:
            topic, at = frame[start : start + UUID_BYTES], start + UUID_BYTES
        else:
            topic, at = _string(frame, start, self._is_flexible)
        count, at = _count(frame, at, self._is_flexible)
        if topic is None:
            raise _UnusualError
        self._topic, self._topic_bytes, self._partitions = topic, frame[start:at], range(count)


def _count(frame: bytes, at: int, is_flexible: bool) -> tuple[int, int]:
    count, at = _length(frame, at) if is_flexible else (_INT32.unpack_from(frame, at)[0], at + _INT32.size)
    if count <= 0:
        raise _UnusualError
    return count, at


def _string(frame: bytes, at: int, is_flexible: bool) -> tuple[str | None, int]:
    """The next read notices a string that reaches beyond the frame."""
    size, at = _length(frame, at) if is_flexible else (_INT16.unpack_from(frame, at)[0], at + _INT16.size)
    if size >= 0:
        return frame[at : at + size].decode(), at + size
    if size < -1:
        raise _UnusualError
    return None, at


def _length(frame: bytes, at: int) -> tuple[int, int]:
    """A length in its shortest encoding, which the response can repeat."""
    if (low := frame[at]) < 0x80:
        return low - 1, at + 1
    if not 0 < (high := frame[at + 1]) < 0x80:
        raise _UnusualError
    return (high << 7) + low - 0x81, at + 2


def write(template: Template, code: int) -> bytes:
    """The response in which every partition has this code."""
    version, correlation_id, pieces = template
    if code is not _NONE:
        code = dict(replaced_in(OFFSET_COMMIT.errors, version)).get(code, code)
    body = _INT16.pack(code).join(pieces)
    return _RESPONSE(4 + len(body), correlation_id) + body
