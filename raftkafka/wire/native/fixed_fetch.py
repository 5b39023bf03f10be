"""The usual forms of Fetch in fixed width: the request of a follower in a session, and a response without errors.

Every replicated batch costs one row of each. Each function returns None for any other form, which then takes
the general codec in `wire.native.fetch`. Invariant: both codecs give equal values.
"""

from __future__ import annotations

import struct
from operator import attrgetter
from typing import Any, Final

from raftkafka.model.api.fetch import Fetch, FetchPartition, FetchPartitionResponse, FetchResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_EPOCH, NO_NODE
from raftkafka.wire.native.codec import Buffer
from raftkafka.wire.native.fixed_width import INT32, INT64, ROWS_MAX, UINT32, UUID, FixedWidth, exactly

_LENGTHS: Final = struct.Struct(">II")

_OPENING: Final = struct.Struct(">4sIBB")
"""A request up to the characters of its client id: key and version, the correlation id, and the head of a string."""
_KEY_AND_VERSION: Final = bytes((0x85, Fetch.api_key, 0, 0x1A))
_SHORT_STRING: Final = 0x78

_REQUEST: Final = FixedWidth(
    head=[exactly(b"\x8b"), INT32, INT64, INT32, INT32, INT32, exactly(b"\x00"), INT32, INT32],
    row=[exactly(b"\x88"), UUID, INT32, INT32, INT64, INT32, INT64, INT64, INT32],
    tail=[exactly(b"\x80\x60")],  # no forgotten partitions, no rack
)
_RESPONSE: Final = FixedWidth(
    head=[exactly(b"\x82"), UINT32, exactly(b"\x84")],
    row=[exactly(b"\x8b"), UUID, INT32, exactly(b"\x00"), INT64, INT64, INT64, exactly(b"\xf6\x20\x20\x20"), INT32],
    tail=[exactly(b"\x00\x00"), INT32],  # no error, no throttle time
)

_exceptions_of: Final = attrgetter(
    "error_code",
    "diverging_epoch",
    "current_leader",
    "current_leader_epoch",
    "preferred_read_replica",
    "aborted_transactions",
)
_NO_EXCEPTIONS: Final = (ErrorCode.NONE, None, NO_NODE, NO_EPOCH, NO_NODE, ())


def pack_fetch(correlation_id: int, client_id: str, request: Fetch) -> list[Buffer] | None:
    if request.replica_id < 0 or request.forgotten or request.rack_id or request.isolation_level:
        return None
    if len(request.partitions) > ROWS_MAX:
        return None
    name, pack_row = client_id.encode(), _REQUEST.pack_row
    head = (
        request.replica_id,
        request.replica_epoch,
        request.max_wait_ms,
        request.min_bytes,
        request.max_bytes,
        request.session_id,
        request.session_epoch,
    )
    try:
        rows = [
            pack_row(
                each.topic_id,
                each.partition,
                each.current_leader_epoch,
                each.fetch_offset,
                each.last_fetched_epoch,
                each.log_start_offset,
                each.flushed_offset,
                each.max_bytes,
            )
            for each in request.partitions
        ]
        opening = _OPENING.pack(_KEY_AND_VERSION, correlation_id, _SHORT_STRING, len(name))
        header = opening + name + _REQUEST.pack(head, rows, ())
    except struct.error:
        return None
    return [_LENGTHS.pack(4 + len(header), len(header)) + header]


def unpack_fetch(header: memoryview) -> tuple[int, str, Fetch] | None:
    """The correlation id, the client id and the request."""
    if len(header) < _OPENING.size:
        return None
    key_and_version, correlation_id, kind, name_bytes = _OPENING.unpack_from(header)
    body_at = _OPENING.size + name_bytes
    if key_and_version != _KEY_AND_VERSION or kind != _SHORT_STRING:
        return None
    body: Any = _REQUEST.unpack(header[body_at:])
    if body is None:
        return None
    try:
        client_id = str(header[_OPENING.size : body_at], "utf-8")
    except UnicodeDecodeError:
        return None
    (replica_id, replica_epoch, max_wait_ms, min_bytes, max_bytes, session_id, session_epoch), rows, _ = body
    partitions = [
        FetchPartition(
            topic_id=topic_id,
            partition=partition,
            current_leader_epoch=leader_epoch,
            fetch_offset=fetch_offset,
            last_fetched_epoch=last_epoch,
            log_start_offset=log_start,
            flushed_offset=flushed,
            max_bytes=limit,
        )
        for topic_id, partition, leader_epoch, fetch_offset, last_epoch, log_start, flushed, limit in rows
    ]
    request = Fetch(
        replica_id=replica_id,
        replica_epoch=replica_epoch,
        max_wait_ms=max_wait_ms,
        min_bytes=min_bytes,
        max_bytes=max_bytes,
        session_id=session_id,
        session_epoch=session_epoch,
        partitions=tuple(partitions),
    )
    return correlation_id, client_id, request


def pack_fetch_response(correlation_id: int, response: FetchResponse) -> list[Buffer] | None:
    partitions = response.partitions
    if len(partitions) > ROWS_MAX or response.throttle_time_ms or response.error_code:
        return None
    if list(map(_exceptions_of, partitions)).count(_NO_EXCEPTIONS) != len(partitions):
        return None
    frame: list[Buffer] = [b""]
    rows, pack_row, size = [], _RESPONSE.pack_row, 0
    try:
        for each in partitions:
            if count := len(each.records):
                frame.append(each.records)
                size += count
            rows.append(
                pack_row(
                    each.topic_id,
                    each.partition,
                    each.high_watermark,
                    each.last_stable_offset,
                    each.log_start_offset,
                    count,
                )
            )
        header = _RESPONSE.pack((correlation_id,), rows, (response.session_id,))
        frame[0] = _LENGTHS.pack(4 + len(header) + size, len(header)) + header
    except struct.error:
        return None
    return frame


def unpack_fetch_response(header: memoryview, records: memoryview, correlation_id: int) -> FetchResponse | None:
    message = _RESPONSE.unpack(header)
    if message is None or message[0][0] != correlation_id:
        return None
    _, rows, (session_id,) = message
    stop = 0
    partitions = [
        FetchPartitionResponse(
            topic_id=topic_id,
            partition=partition,
            high_watermark=high_watermark,
            last_stable_offset=stable,
            log_start_offset=log_start,
            records=records[stop : (stop := stop + count)],
        )
        for topic_id, partition, high_watermark, stable, log_start, count in rows
    ]
    return FetchResponse(partitions=tuple(partitions), session_id=session_id) if stop == len(records) else None
