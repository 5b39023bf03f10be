"""What a response tells a member of a share group about one partition."""

from __future__ import annotations

from typing import Final

from raftkafka.broker.fetch.records import trimmed
from raftkafka.coordinators.shares.acknowledging import FINE, Verdict
from raftkafka.coordinators.shares.reading import Taken
from raftkafka.metadata.image import Image
from raftkafka.model.api.share_fetch import AcquiredRecords, Caution, ShareFetchPartitionResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_EPOCH, NO_NODE, LeaderEpoch, NodeId, Offset, TopicIdPartition

_MOVED: Final = (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH)


def leader_hint(image: Image, key: TopicIdPartition, *codes: ErrorCode) -> tuple[NodeId, LeaderEpoch]:
    """Where a client with one of these errors should ask (KIP-951)."""
    state = image.partition(key) if any(each in _MOVED for each in codes) else None
    return (NO_NODE, NO_EPOCH) if state is None else (state.leader, state.leader_epoch)


def response_row(
    image: Image, key: TopicIdPartition, taken: Taken | None, fetched: Verdict, acknowledged: Verdict
) -> ShareFetchPartitionResponse:
    """A partition that delivers records reports no error of the fetch."""
    (code, message), (ack_code, ack_message) = fetched if taken is None else FINE, acknowledged
    records: bytes | memoryview = b""
    acquired: list[AcquiredRecords] = []
    if taken is not None:
        records = trimmed(taken.pieces[0])[0] if len(taken.pieces) == 1 else b"".join(taken.pieces)
        acquired = [
            AcquiredRecords(
                first_offset=Offset(first),
                last_offset=Offset(last),
                delivery_count=count,
                caution=caution if taken.delivery.reserves else Caution.NONE,
            )
            for first, last, count, caution in taken.delivery.acquired
        ]
    leader, epoch = leader_hint(image, key, code, ack_code) if code or ack_code else (NO_NODE, NO_EPOCH)
    return ShareFetchPartitionResponse(
        topic_id=key.topic_id,
        partition=key.partition,
        error_code=code,
        error_message=message,
        acknowledge_error_code=ack_code,
        acknowledge_error_message=ack_message,
        current_leader=leader,
        current_leader_epoch=epoch,
        acquired=tuple(acquired),
        records=records,
    )
