"""The requests of a share group's members to a partition's leader (KIP-932): ShareFetch (key 78) and ShareAcknowledge (79).

Both belong to a *share session* of one member on one broker. `session_epoch` 0 opens it, and only ShareFetch
without acknowledgements may do that. Each later request has the next epoch, and -1 closes the session. The end of the
session or of its connection releases the member's records.
"""

from __future__ import annotations

from dataclasses import field
from enum import IntEnum
from typing import Annotated, ClassVar, Final

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import BY_PARTITION, Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import COUNT, KAFKA_ONLY, LAST_UNLESS_DEFAULT, AnyPartition, Int8, Int32, Int64
from raftkafka.model.encoding.kafka_types import fitted
from raftkafka.model.errors import ErrorCode
from raftkafka.model.fetch_memory import Reserved
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_EPOCH, NO_NODE, GroupId, LeaderEpoch, MemberId, NodeId, Offset, TopicId

OPEN_EPOCH: Final = 0
CLOSE_EPOCH: Final = -1
MEMBER_ID_MAX_CHARS: Final = 36
TYPES_MAX: Final = 1 << 17
"""Of one acknowledged range. It is ten times the records that a member can hold in a partition."""

BATCH_OPTIMIZED: Final = 0
RECORD_LIMIT: Final = 1
RESERVE: Final = 2
"""Only the native protocol has this acquire mode, and the types START and RETURN."""
RESERVE_AND_EXPLAIN: Final = 3
"""It acquires as RESERVE does. The client of release 0.6.0 sends a `Failure` only to a node that accepts this mode."""

FAILURE_TYPE_MAX_BYTES: Final = 256
FAILURE_TEXT_MAX_BYTES: Final = 1_024


class AcknowledgeType(IntEnum):
    """GAP says that an acquired offset has no record. START and RETURN say that the work on a record begins, or will not."""

    GAP = 0
    ACCEPT = 1
    RELEASE = 2
    REJECT = 3
    RENEW = 4
    START = 5
    RETURN = 6


class Caution(IntEnum):
    """How a member must treat a reserved record that was lost with an earlier holder."""

    NONE = 0
    ANNOUNCE = 1
    ALONE = 2


@frozen
class Failure:
    """Why the work on a record has failed: the type of an error, and its text. The broker keeps the first 256 and 1,024
    bytes of them.
    """

    type: str
    text: str

    def cut(self) -> Failure:
        """Within the limits, and without characters that UTF-8 cannot encode."""
        return Failure(type=fitted(self.type, FAILURE_TYPE_MAX_BYTES), text=fitted(self.text, FAILURE_TEXT_MAX_BYTES))


@frozen
class AcknowledgementBatch:
    """The acknowledgements for a range of offsets. `acknowledge_types` has one byte for the whole range, or one for
    each offset: 0 gap, 1 accept, 2 release, 3 reject, 4 renew, 5 start or 6 return.

    After a start, the delivery of a reserved record counts. A return gives back a record on which no work has begun, and
    its delivery does not count.

    If a release or a rejection ends a record, its dead letter has the `failure`.
    """

    first_offset: Int64
    last_offset: Int64
    acknowledge_types: bytes
    failure: Annotated[Failure | None, LAST_UNLESS_DEFAULT] = None


@frozen
class SharePartitionRow:
    """The batches are in ascending order. They succeed or fail together."""

    topic_id: TopicId
    partition: AnyPartition
    acknowledgements: tuple[AcknowledgementBatch, ...] = ()


@frozen
class ShareFetch(Request["ShareFetchResponse"]):
    """Acknowledges records, and acquires others. `partitions` are added to the session, and `forgotten` ones leave it.

    With `acquire_mode` 0, the broker may exceed `max_records` to finish a batch, and may leave records to other members.
    Mode 1 does neither. Mode 2 is like 1, but only *reserves* the records: a delivery that ends before the member has
    announced its start does not count. Mode 3 is the same as 2. A request that renews locks needs `is_renew_ack`.
    It acquires nothing, so its wait and its three limits must be 0.
    """

    api_key: ClassVar[int] = 78
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_PARTITION)

    group_id: GroupId
    member_id: MemberId
    session_epoch: Int32
    max_wait_ms: Int32 = 500
    min_bytes: Int32 = 1
    max_bytes: Int32 = 50 << 20
    max_records: Int32 = 500
    acquire_mode: Int8 = BATCH_OPTIMIZED
    is_renew_ack: bool = False
    partitions: tuple[SharePartitionRow, ...] = ()
    forgotten: tuple[SharePartitionRow, ...] = ()


@frozen
class AcquiredRecords:
    """Only reserved records have a `caution`. With 1, the member works on a record only after the broker has confirmed its
    start. With 2, it also works on nothing else until the record is acknowledged.
    """

    first_offset: Offset
    last_offset: Offset
    delivery_count: int
    caution: Annotated[Caution, LAST_UNLESS_DEFAULT] = Caution.NONE


@frozen
class ShareFetchPartitionResponse:
    """`records` holds batches, which may lack other records than the `acquired` ones. Only those are the member's."""

    topic_id: TopicId
    partition: AnyPartition
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    acknowledge_error_code: ErrorCode = ErrorCode.NONE
    acknowledge_error_message: str | None = None
    current_leader: NodeId = NO_NODE
    current_leader_epoch: LeaderEpoch = NO_EPOCH
    acquired: tuple[AcquiredRecords, ...] = ()
    records: Annotated[memoryview | bytes, COUNT, "bytes, which follow the header"] = b""


@frozen
class ShareFetchResponse(Response):
    """It has an entry for each partition of the request, and for those of the session that have records or an error.

    After SHARE_SESSION_NOT_FOUND or INVALID_SHARE_SESSION_EPOCH, the member opens a new session.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    lock_timeout_ms: int = 0
    partitions: tuple[ShareFetchPartitionResponse, ...] = ()
    throttle_time_ms: int = 0
    reserved: Annotated[Reserved | None, KAFKA_ONLY] = field(default=None, compare=False, repr=False)
    """As in `FetchResponse`."""


@frozen
class ShareAcknowledge(Request["ShareAcknowledgeResponse"]):
    """The response waits until the acknowledgements are stored, unless they are all starts."""

    api_key: ClassVar[int] = 79
    facts = Facts(effect=Effect.WRITES, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_PARTITION)

    group_id: GroupId
    member_id: MemberId
    session_epoch: Int32
    is_renew_ack: bool = False
    partitions: tuple[SharePartitionRow, ...] = ()


@frozen
class ShareAcknowledgePartitionResponse:
    """INVALID_RECORD_STATE: the member does not hold one of the records. After COORDINATOR_NOT_AVAILABLE or
    NOT_LEADER_OR_FOLLOWER, the acknowledgements may or may not count. After the former, the session may repeat them.
    """

    topic_id: TopicId
    partition: AnyPartition
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    current_leader: NodeId = NO_NODE
    current_leader_epoch: LeaderEpoch = NO_EPOCH


@frozen
class ShareAcknowledgeResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    lock_timeout_ms: int = 0
    partitions: tuple[ShareAcknowledgePartitionResponse, ...] = ()
    throttle_time_ms: int = 0
