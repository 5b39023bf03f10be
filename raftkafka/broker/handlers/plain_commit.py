"""Decides whether an OffsetCommit can skip the dispatch, and makes its records (docs/design/fast-paths.md).

Layer 3. Invariant: a commit is plain only if the dispatch would store all its offsets at once. Each condition is a call of
the rule that the gate, the authorizer, the handler or the group applies. Nothing here may run where it could pause.
"""

from __future__ import annotations

from typing import Any, Final

from raftkafka.broker.coordinators.log import Encoded
from raftkafka.broker.groups.shard import GroupShard
from raftkafka.broker.handlers.committed_offsets import why_not_offset
from raftkafka.broker.requests.plain_requests import PlainRequests
from raftkafka.group.commits import is_too_long
from raftkafka.group.group import Group
from raftkafka.group.records import CommittedOffset, OffsetRecord, expiry_of
from raftkafka.model.api.committed_offsets import OffsetCommit, PlainTopic
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID, TimestampMs
from raftkafka.model.rights import AclOperation, AclResourceType

OFFSETS_MAX: Final = 128
"""A plain commit cannot pause. So many offsets take about a millisecond."""

Admitted = tuple[GroupShard, Group, list[OffsetRecord], Encoded]

_NONE: Final = ErrorCode.NONE
_READ: Final = AclOperation.READ
_GROUP: Final = AclResourceType.GROUP
_TOPIC: Final = AclResourceType.TOPIC


def admit(
    broker: PlainRequests,
    context: RequestContext,
    request: OffsetCommit,
    topics: list[PlainTopic],
    *,
    knows_epochs: bool,
    now_ms: int,
) -> Admitted | None:
    """What `OffsetWriter.commit` needs next, or None for the dispatch. `topics` replace those of `request`.

    The caller has bounded the size of the frame, so the group id fits in a record.
    """
    services, group_id = broker.services, request.group_id
    shard = services.groups.serving(group_id)
    if shard is None or services.holds_commit(request) or not broker.may(context, _READ, _GROUP, group_id):
        return None
    if shard.outdated_commits(request) is not None:
        return None
    image = broker.store.image
    records: list[OffsetRecord] = []
    expiry_ms = expiry_of(request.retention_time_ms, now_ms=now_ms)
    key: Any
    for key, offsets in topics:
        asked_id, topic_id = (NO_TOPIC_ID, image.topic_ids.get(key)) if type(key) is str else (key, key)
        topic = image.topics.get(topic_id)  # type: ignore[arg-type]
        if topic is None or len(records) + len(offsets) > OFFSETS_MAX:
            return None
        if not broker.may(context, _READ, _TOPIC, topic.name):
            return None
        known = shard.known_partitions(group_id, topic)
        for partition, offset, epoch, metadata in offsets:
            if why_not_offset(topic, asked_id, partition) is not _NONE:
                return None
            if metadata and is_too_long(metadata, shard.parts.node.settings.offset_metadata_max_bytes):
                return None
            value = CommittedOffset(
                offset=offset,
                leader_epoch=epoch,
                metadata=metadata,
                commit_timestamp_ms=TimestampMs(now_ms),
                expire_timestamp_ms=expiry_ms,
                topic_id=topic.topic_id,
                known_partitions=known,
            )
            records.append(OffsetRecord(group_id=group_id, topic=topic.name, partition=partition, value=value))
    if not (rows := shard.log.encoded(records)):
        return None
    # This comes last, because it may create the group or renew the member's session.
    group = shard.admit_commit(request, records, False, knows_epochs)
    return (shard, group, records, rows) if type(group) is Group else None
