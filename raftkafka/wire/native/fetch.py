"""Fetch (1): the response is written out by hand, because every batch that is read passes here.

The records of all partitions follow the response's header in the order of its partitions, as views, never copied.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.api.fetch import (
    EpochEndOffset,
    Fetch,
    FetchPartition,
    FetchPartitionResponse,
    FetchResponse,
    ForgottenPartition,
)
from raftkafka.model.encoding.fields import INT32_MAX, INT64_MAX, Int8
from raftkafka.model.encoding.shape import (
    COUNT,
    ERROR,
    ID,
    OFFSET,
    STRING,
    UUID,
    UUID_BYTES,
    Shape,
    array,
    field_of,
    malformed,
    nullable,
)
from raftkafka.model.ids import BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.record.committed import without_aborted
from raftkafka.wire.native.codec import Api, Buffer, split_records
from raftkafka.wire.native.fixed_fetch import pack_fetch, pack_fetch_response, unpack_fetch, unpack_fetch_response

_ISOLATION: Final = field_of(Int8)
_FORGOTTEN_ALL: Final = array(Shape(ForgottenPartition).field)
_DIVERGING: Final = nullable(Shape(EpochEndOffset).field)


def encode_fetch(request: Fetch) -> tuple[object, list[Buffer]]:
    """Equivalent to a `Shape`, but three times as fast."""
    body = [
        request.replica_id,
        request.replica_epoch,
        request.max_wait_ms,
        request.min_bytes,
        request.max_bytes,
        request.isolation_level,
        request.session_id,
        request.session_epoch,
        [
            [
                each.topic_id,
                each.partition,
                each.current_leader_epoch,
                each.fetch_offset,
                each.last_fetched_epoch,
                each.log_start_offset,
                each.flushed_offset,
                each.max_bytes,
            ]
            for each in request.partitions
        ],
        [[each.topic_id, each.partition] for each in request.forgotten],
        request.rack_id,
    ]
    return body, []


def decode_fetch(body: object, records: memoryview) -> Fetch:
    if len(records):
        malformed("Fetch carries no records")
    if type(body) is not list or len(body) != 11 or type(body[8]) is not list:
        malformed("expected Fetch")
    replica_id, replica_epoch, wait_ms, min_bytes, max_bytes, isolation, session_id, session_epoch, rows, gone, rack = (
        body
    )
    if (
        type(replica_id) is not int
        or not -1 <= replica_id <= INT32_MAX
        or type(wait_ms) is not int
        or not 0 <= wait_ms <= INT32_MAX
        or type(min_bytes) is not int
        or not 0 <= min_bytes <= INT32_MAX
        or type(max_bytes) is not int
        or not 0 <= max_bytes <= INT32_MAX
        or type(session_id) is not int
        or not 0 <= session_id <= INT32_MAX
        or type(session_epoch) is not int
        or not -1 <= session_epoch <= INT32_MAX
    ):
        malformed("a field of Fetch has the wrong type or range")
    return Fetch(
        replica_id=NodeId(replica_id),
        replica_epoch=BrokerEpoch(OFFSET.decode(replica_epoch)),
        max_wait_ms=wait_ms,
        min_bytes=min_bytes,
        max_bytes=max_bytes,
        isolation_level=_ISOLATION.decode(isolation),
        session_id=session_id,
        session_epoch=session_epoch,
        partitions=tuple([_decode_fetch_partition(item) for item in sliced_rows(rows)]),
        forgotten=() if gone == [] else _FORGOTTEN_ALL.decode(gone),
        rack_id="" if rack == "" else STRING.decode(rack),
    )


def _decode_fetch_partition(item: object) -> FetchPartition:
    """Three times as fast as a `Shape`: an idle consumer sends one per partition and poll."""
    if type(item) is not list or len(item) != 8:
        malformed("expected FetchPartition")
    topic_id, partition, leader_epoch, fetch_offset, last_epoch, log_start, flushed, max_bytes = item
    if (
        type(topic_id) is not bytes
        or len(topic_id) != UUID_BYTES
        or type(partition) is not int
        or not 0 <= partition <= INT32_MAX
        or type(leader_epoch) is not int
        or not -1 <= leader_epoch <= INT32_MAX
        or type(fetch_offset) is not int
        or not -1 <= fetch_offset <= INT64_MAX
        or type(last_epoch) is not int
        or not -1 <= last_epoch <= INT32_MAX
        or type(log_start) is not int
        or not -1 <= log_start <= INT64_MAX
        or type(flushed) is not int
        or not -1 <= flushed <= INT64_MAX
        or type(max_bytes) is not int
        or not 0 <= max_bytes <= INT32_MAX
    ):
        malformed("a field of FetchPartition has the wrong type or range")
    return FetchPartition(
        topic_id=TopicId(topic_id),
        partition=PartitionIndex(partition),
        current_leader_epoch=LeaderEpoch(leader_epoch),
        fetch_offset=Offset(fetch_offset),
        last_fetched_epoch=LeaderEpoch(last_epoch),
        log_start_offset=Offset(log_start),
        flushed_offset=Offset(flushed),
        max_bytes=max_bytes,
    )


def encode_fetch_response(response: FetchResponse) -> tuple[object, list[Buffer]]:
    """Body `[partitions, error_code, throttle_time_ms, session_id]`; the last field of a partition is its byte count."""
    # Native clients get no list of aborted transactions.
    records = [p.records if not p.aborted_transactions else _committed(p) for p in sliced(response.partitions)]
    partitions = [
        [
            bytes(p.topic_id),
            int(p.partition),
            int(p.error_code),
            int(p.high_watermark),
            int(p.last_stable_offset),
            int(p.log_start_offset),
            _DIVERGING.encode(p.diverging_epoch),
            int(p.current_leader),
            int(p.current_leader_epoch),
            int(p.preferred_read_replica),
            len(its),
        ]
        for p, its in sliced(zip(response.partitions, records, strict=True))
    ]
    body = [partitions, int(response.error_code), response.throttle_time_ms, response.session_id]
    return body, [each for each in records if len(each)]


def _committed(one: FetchPartitionResponse) -> bytes:
    aborted = [(each.producer_id, each.first_offset) for each in one.aborted_transactions]
    return without_aborted(one.records, aborted)


def decode_fetch_response(body: object, records: memoryview) -> FetchResponse:
    if type(body) is not list or len(body) != 4 or type(body[0]) is not list:
        malformed("expected FetchResponse")
    items = body[0]
    for item in items:
        if type(item) is not list or len(item) != 11:
            malformed("expected FetchPartitionResponse")
    views = split_records(records, [COUNT.decode(item[10]) for item in items])
    return FetchResponse(
        partitions=tuple([_decode_partition(item, view) for item, view in zip(items, views, strict=True)]),
        error_code=ERROR.decode(body[1]),
        throttle_time_ms=COUNT.decode(body[2]),
        session_id=COUNT.decode(body[3]),
    )


def _decode_partition(item: list[object], records: memoryview) -> FetchPartitionResponse:
    return FetchPartitionResponse(
        topic_id=TopicId(UUID.decode(item[0])),
        partition=PartitionIndex(COUNT.decode(item[1])),
        error_code=ERROR.decode(item[2]),
        high_watermark=Offset(OFFSET.decode(item[3])),
        last_stable_offset=Offset(OFFSET.decode(item[4])),
        log_start_offset=Offset(OFFSET.decode(item[5])),
        diverging_epoch=_DIVERGING.decode(item[6]),
        current_leader=NodeId(ID.decode(item[7])),
        current_leader_epoch=LeaderEpoch(ID.decode(item[8])),
        preferred_read_replica=NodeId(ID.decode(item[9])),
        records=records,
    )


API: Final = Api(
    decode_request=decode_fetch,
    encode_response=encode_fetch_response,
    encode_request=encode_fetch,
    decode_response=decode_fetch_response,
    pack_request=pack_fetch,
    unpack_request=unpack_fetch,
    pack_response=pack_fetch_response,
    unpack_response=unpack_fetch_response,
)
