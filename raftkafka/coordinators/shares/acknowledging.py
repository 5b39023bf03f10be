"""Applies the acknowledgements of one request, and tells their outcome once they are stored.

Invariant (S3): success is reported only for what the coordinator has committed. That includes an
acknowledgement that changes nothing here, because an earlier one may not be stored yet. A start is not stored.

Kafka undoes an acknowledgement that it cannot store, so Java and franz-go send it again. Here it stays applied, and the
repetition only waits for the next write.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from raftkafka.coordinators.rules.shares.acknowledgements import check_form, ending_runs, only_start, without_repeats
from raftkafka.coordinators.shares.sessions import Session
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.coordinators.shares.syncing import NOT_STORED
from raftkafka.coordinators.shares.table import ShareTable
from raftkafka.metadata.image import Image
from raftkafka.model.api.share_fetch import AcknowledgementBatch, SharePartitionRow
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced_rows

Verdict = tuple[ErrorCode, str | None]
FINE: Final[Verdict] = (ErrorCode.NONE, None)


def check_right(context: RequestContext, image: Image, key: TopicIdPartition) -> None:
    """A session outlasts the check of a request, so each use of a partition asks. Raises ApiError."""
    why_not_read, topic = context.why_not_read, image.topics.get(key.topic_id)
    if why_not_read is not None and topic is not None and (code := why_not_read(context, topic.name)):
        raise ApiError(code, "The client may not read this topic.")


def verdict_of(outcome: ErrorCode) -> Verdict:
    """Of an exchange with the coordinator."""
    if outcome is ErrorCode.NONE:
        return FINE
    if outcome is NOT_STORED:
        return outcome, "The group's coordinator has not stored the state in time."
    if outcome is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        return outcome, "The share group does not exist, or has not subscribed to this topic."
    return outcome, "The partition has a new leader, or the group's offsets were reset."


def _share_of(table: ShareTable, session: Session, key: TopicIdPartition) -> SharePartition:
    """Raises ApiError, but never KAFKA_STORAGE_ERROR: Java would repeat the acknowledgement until it times out."""
    share = session.holds.get(key)
    if share is not None and share.stored.is_open():
        return share
    try:
        share = table.find(session.group_id, table.led(key))
    except ApiError as error:
        if error.code is not ErrorCode.KAFKA_STORAGE_ERROR:
            raise
        raise ApiError(
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "The replica is offline, so its locks have ended."
        ) from None
    if share is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "The group does not read this partition here.")
    return share


class Acknowledging:
    """`verdicts` has every partition of the request. Those of `unstored` are not final yet."""

    __slots__ = ("_applied", "_session", "unstored", "verdicts")

    def __init__(
        self,
        table: ShareTable,
        image: Image,
        context: RequestContext,
        session: Session,
        rows: Sequence[SharePartitionRow],
        *,
        may_renew: bool,
    ) -> None:
        """May pause between two partitions."""
        self.verdicts: dict[TopicIdPartition, Verdict] = {}
        self.unstored: list[SharePartition] = []
        self._session = session
        self._applied: dict[SharePartition, tuple[list[AcknowledgementBatch], int]] = {}
        """The batches of each of `unstored`, and the start offset before them."""
        merged: dict[TopicIdPartition, list[AcknowledgementBatch]] = {}
        for row in sliced_rows(rows):
            merged.setdefault(TopicIdPartition(row.topic_id, row.partition), []).extend(row.acknowledgements)
        ended = 0
        for key, batches in sliced_rows(list(merged.items())):
            self.verdicts[key] = FINE
            if not batches:
                continue
            try:
                if key.topic_id not in image.topics:
                    raise ApiError(ErrorCode.UNKNOWN_TOPIC_ID, "The topic does not exist.")
                check_form(batches, may_renew=may_renew, is_native=context.is_native)
                is_stored = not only_start(batches)
                check_right(context, image, key)
                share = _share_of(table, session, key)
                if (deliveries := share.stored.deliveries) is None:
                    raise ApiError(ErrorCode.INVALID_RECORD_STATE, "The member holds no record of this partition.")
                start, new = deliveries.start_offset, batches
                if (earlier := session.unconfirmed.get(key)) is not None and earlier[0] is share:
                    new = without_repeats(batches, earlier[1])
                ended += deliveries.acknowledge(session.member_id, new, share.settings, table.context.now_s())
            except ApiError as error:
                self.verdicts[key] = error.code, error.message
                continue
            if is_stored:
                self.unstored.append(share)
                self._applied[share] = batches, start
                share.changed()
        if ended:
            now_s = table.context.loop_time()
            self.unstored[0].pace.note(ended, session.working_since_s, now_s)
            session.working_since_s = now_s
            if session.suspect is not None and session.tour is not None:
                session.tour.miss(session)  # it was not called while it held the suspect

    def settle(self, outcomes: Mapping[SharePartition, ErrorCode]) -> None:
        for share in self.unstored:
            key, outcome = share.partition.topic_partition, outcomes.get(share, NOT_STORED)
            self.verdicts[key] = verdict_of(outcome)
            if outcome is NOT_STORED and (ending := ending_runs(*self._applied[share])):
                self._session.unconfirmed[key] = share, ending
        self.unstored = []
