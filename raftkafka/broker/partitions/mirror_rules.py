"""What changes for a partition while a link writes it, and after its promotion (docs/design/links.md)."""

from __future__ import annotations

from raftkafka.metadata.links import Mirror, read_only
from raftkafka.metadata.protected_topics import refusal_for
from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TimestampMs
from raftkafka.model.topics import INTERNAL_TOPICS, SCHEMAS_TOPIC
from raftkafka.record.markers import Marker
from raftkafka.storage.log import Appended, Log


def write_refusal(topic: str, mirror: Mirror | None, has_registry: bool = False) -> ApiError | None:
    """The error for a client's write, if any. During a promotion or a restore, it is one that clients retry."""
    if mirror is None:
        if has_registry and topic == SCHEMAS_TOPIC:
            return refusal_for(topic, "clients cannot write or delete its records")
        if topic not in INTERNAL_TOPICS:
            return None
        # Only the coordinator may write here, because its state must match the log.
        return ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"Cannot append to internal topic {topic}")
    if mirror.is_restoring:
        return ApiError(ErrorCode.NOT_ENOUGH_REPLICAS, read_only(topic, mirror).message)
    if mirror.state in (MirrorState.PROMOTING, MirrorState.FORCING):
        return ApiError(ErrorCode.NOT_ENOUGH_REPLICAS, f"Topic '{topic}' is being promoted.")
    return read_only(topic, mirror)


def forget_foreign_producers(log: Log, promoted: Mirror | None) -> None:
    """A producer of this cluster may have the id of one that wrote at the source (L9). Every new leader repeats
    this, because its table derives from the log.
    """
    index = log.topic_partition.partition
    if promoted is not None and index < len(promoted.end_offsets):
        log.producers.forget_batches(below=promoted.end_offsets[index], ids_below=promoted.foreign_ids_below)


def append_stand_in_marker(
    log: Log, producer_id: int, now_ms: TimestampMs, least_epoch: int, commits: bool
) -> Appended:
    """End the open transaction of one of the source's producers, in place of a marker that the source cannot deliver."""
    entry = log.producers.entries[producer_id]
    return log.appender.append_marker(
        Marker(commits, max(entry.coordinator_epoch, 0)),
        producer_id=producer_id,
        producer_epoch=max(entry.epoch, least_epoch),
        leader_epoch=log.appender.leader_epoch,
        now_ms=now_ms,
        is_stand_in=True,
    )
