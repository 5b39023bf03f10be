"""ShareFetch (78) and ShareAcknowledge (79), versions 1 and 2. The codecs are written by hand because this is a hot path.

Records are passed on unchanged, in the buffers that they were read into.
"""

from __future__ import annotations

from collections.abc import Sequence
from struct import Struct
from typing import Final

from raftkafka.model.api.share_fetch import (
    BATCH_OPTIMIZED,
    TYPES_MAX,
    AcknowledgementBatch,
    ShareAcknowledge,
    ShareAcknowledgePartitionResponse,
    ShareAcknowledgeResponse,
    ShareFetch,
    ShareFetchPartitionResponse,
    ShareFetchResponse,
    SharePartitionRow,
)
from raftkafka.model.encoding.kafka_types import UUID_BYTES, FlexibleWriter, unsigned_varint
from raftkafka.model.ids import GroupId, MemberId, PartitionIndex, TopicId
from raftkafka.model.slices import sliced_rows, sliced_sparsely
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.endpoints import Addresses, endpoint_array
from raftkafka.wire.native.codec import Buffer

LOW: Final = 1
HIGH: Final = 2
RENEW_FROM: Final = 2


_LIMITS: Final = Struct(">iiiii4x")  # session epoch, longest wait, least and most bytes, most records; no batch size
_RANGE: Final = Struct(">qq")
_NUMBER_AND_ERROR: Final = Struct(">ih").pack  # the throttle time or a partition
_SOUND: Final = Struct(">i6xiix").pack  # a partition without its two errors, and its leader
_LEADER: Final = Struct(">iix").pack
_ACQUIRED: Final = Struct(">qqhx").pack
_INT16: Final = Struct(">h").pack
_INT32: Final = Struct(">i").pack
_NO_RECORDS: Final = b"\1\1\0"


def read_fetch(given: Cursor, version: int, names: TopicNames) -> ShareFetch:
    group_id, member_id = GroupId(given.string() or ""), MemberId(given.string() or "")
    session_epoch, max_wait_ms, min_bytes, max_bytes, max_records = given.fields(_LIMITS)
    acquire_mode, is_renew_ack = (given.int8(), given.int8()) if version >= RENEW_FROM else (BATCH_OPTIMIZED, 0)
    partitions = _partitions(given, names)
    forgotten: list[SharePartitionRow] = []
    for _ in sliced_rows(range(given.count())):
        topic_id = TopicId(bytes(given.take(UUID_BYTES)))
        forgotten += [
            SharePartitionRow(topic_id=topic_id, partition=PartitionIndex(given.int32()))
            for _ in sliced_sparsely(range(given.count()))
        ]
        given.tags()
    given.tags()
    return ShareFetch(
        group_id=group_id,
        member_id=member_id,
        session_epoch=session_epoch,
        max_wait_ms=max_wait_ms,
        min_bytes=min_bytes,
        max_bytes=max_bytes,
        max_records=max_records,
        acquire_mode=acquire_mode,
        is_renew_ack=bool(is_renew_ack),
        partitions=partitions,
        forgotten=tuple(forgotten),
    )


def read_acknowledge(given: Cursor, version: int, names: TopicNames) -> ShareAcknowledge:
    request = ShareAcknowledge(
        group_id=GroupId(given.string() or ""),
        member_id=MemberId(given.string() or ""),
        session_epoch=given.int32(),
        is_renew_ack=version >= RENEW_FROM and bool(given.int8()),
        partitions=_partitions(given, names),
    )
    given.tags()
    return request


def _partitions(given: Cursor, names: TopicNames) -> tuple[SharePartitionRow, ...]:
    rows: list[SharePartitionRow] = []
    for _ in sliced_rows(range(given.count())):
        _, topic_id, _ = given.topic(names, by_id=True)
        for _ in sliced_rows(range(given.count())):
            index, batches = PartitionIndex(given.int32()), []
            for _ in sliced_sparsely(range(given.count())):
                first, last = given.fields(_RANGE)
                # An array of int8 has the form of a byte string. One type too many is enough to be refused.
                types = bytes(given.view[given.skip_records() : given.at][: TYPES_MAX + 1])
                batches.append(AcknowledgementBatch(first_offset=first, last_offset=last, acknowledge_types=types))
                given.tags()
            rows.append(SharePartitionRow(topic_id=topic_id, partition=index, acknowledgements=tuple(batches)))
            given.tags()
        given.tags()
    return tuple(rows)


def write_fetch(response: ShareFetchResponse, addresses: Addresses) -> list[Buffer]:
    """Both versions have the same response."""
    out: list[Buffer] = []
    topics = _by_topic(response.partitions)
    pieces = [_head(response), _INT32(response.lock_timeout_ms), unsigned_varint(len(topics) + 1)]
    for topic_id, rows in sliced_rows(topics):
        pieces += (topic_id, unsigned_varint(len(rows) + 1))
        for one in sliced_sparsely(rows):
            if one.error_code or one.acknowledge_error_code:
                pieces += (
                    _NUMBER_AND_ERROR(one.partition, one.error_code),
                    _message(one.error_message),
                    _INT16(one.acknowledge_error_code),
                    _message(one.acknowledge_error_message),
                    _LEADER(one.current_leader, one.current_leader_epoch),
                )
            else:
                pieces.append(_SOUND(one.partition, one.current_leader, one.current_leader_epoch))
            if not (size := len(one.records)):
                pieces.append(_NO_RECORDS)
                continue
            out += (b"".join([*pieces, unsigned_varint(size + 1)]), one.records)
            pieces = [unsigned_varint(len(one.acquired) + 1)]
            pieces += [
                _ACQUIRED(each.first_offset, each.last_offset, each.delivery_count)
                for each in sliced_sparsely(one.acquired)
            ]
            pieces.append(b"\0")
        pieces.append(b"\0")
    out.append(b"".join([*pieces, _tail(response, addresses)]))
    return out


def write_acknowledge(response: ShareAcknowledgeResponse, version: int, addresses: Addresses) -> list[Buffer]:
    topics = _by_topic(response.partitions)
    lock_timeout = _INT32(response.lock_timeout_ms) if version >= RENEW_FROM else b""
    pieces = [_head(response), lock_timeout, unsigned_varint(len(topics) + 1)]
    for topic_id, rows in sliced_rows(topics):
        pieces += (topic_id, unsigned_varint(len(rows) + 1))
        for one in sliced_sparsely(rows):
            pieces += (
                _NUMBER_AND_ERROR(one.partition, one.error_code),
                _message(one.error_message),
                _LEADER(one.current_leader, one.current_leader_epoch),
                b"\0",
            )
        pieces.append(b"\0")
    return [b"".join([*pieces, _tail(response, addresses)])]


def _by_topic[Row: (ShareFetchPartitionResponse, ShareAcknowledgePartitionResponse)](
    rows: Sequence[Row],
) -> list[tuple[TopicId, list[Row]]]:
    """Clients key the topics of a response by their ids, so each must appear once."""
    topics: dict[TopicId, list[Row]] = {}
    for each in sliced_sparsely(rows):
        topics.setdefault(each.topic_id, []).append(each)
    return list(topics.items())


def _head(response: ShareFetchResponse | ShareAcknowledgeResponse) -> bytes:
    return _NUMBER_AND_ERROR(response.throttle_time_ms, response.error_code) + _message(response.error_message)


def _tail(response: ShareFetchResponse | ShareAcknowledgeResponse, addresses: Addresses) -> bytes:
    """The addresses of the leaders that the response names (KIP-951), and no tagged fields."""
    return endpoint_array({each.current_leader for each in response.partitions}, addresses) + b"\0"


def _message(text: str | None) -> bytes:
    if text is None:
        return b"\0"
    out = FlexibleWriter()
    out.string(text)
    return out.done()
