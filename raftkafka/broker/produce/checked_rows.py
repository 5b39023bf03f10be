"""Checks the rows of one Produce request, on the event loop or in a thread. Layer 3.

Invariant: a row becomes a `CheckedPartition` without a verdict only if its records may be stored as they are.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final, NamedTuple

from raftkafka.model.api.produce import Produce, ProducePartition, ProduceResponse
from raftkafka.model.bad_records import BadRecordsError
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.record.compression import Workspace, WorkspaceFullError
from raftkafka.record.framing import check_base_offset, only_batch
from raftkafka.record.header import COMPRESSION_MASK, HEADER_BYTES
from raftkafka.record.packed import FULL, unfolded_size
from raftkafka.record.produced import Rules, UnusableBatchError, check_produced

_FLAGS_AT: Final = 22  # the low byte of the attributes


@frozen
class CheckedPartition(ProducePartition):
    """A row whose `records` are ready to be stored, unless `verdict` is the reason to refuse them."""

    verdict: ApiError | None
    is_early: bool = False
    """The verdict is on the row's framing or its transaction. As in Kafka, it precedes those on `acks` and the records."""


def refused_early(row: ProducePartition, error: ApiError) -> CheckedPartition:
    """The row with an early verdict. It adds no partition to a transaction."""
    return CheckedPartition(
        topic_id=row.topic_id,
        partition=row.partition,
        leader_epoch=row.leader_epoch,
        records=row.records,
        verdict=ApiError(error.code, error.message),  # the traceback would keep its frames alive
        is_early=True,
    )


def early_verdict(row: ProducePartition) -> ApiError | None:
    return row.verdict if type(row) is CheckedPartition and row.is_early else None


def refused_whole(
    context: RequestContext, request: Produce, code: ErrorCode, message: str | None = None
) -> ProduceResponse | None:
    """The outcome of a request whose rows all fail with an error that producers do not retry. May pause."""
    if request.acks:
        return request.refusal(code, message)
    context.unanswered = code
    return None


def copied(row: ProducePartition) -> ProducePartition:
    """The row with bytes of its own. Those of a request are valid only until its handler returns."""
    records = memoryview(bytearray(row.records))
    if type(row) is not ProducePartition:
        return replace(row, records=records)  # slow, but it keeps the verdict
    return ProducePartition(
        topic_id=row.topic_id, partition=row.partition, leader_epoch=row.leader_epoch, records=records
    )


class RowChecks(NamedTuple):
    """What the checks know of the request."""

    now_ms: int
    is_kafka: bool
    is_compiled: bool

    def run(self, row: ProducePartition, rules: Rules, workspace: Workspace) -> CheckedPartition:
        """It uses nothing that the event loop changes, so it may run in a thread. Raises WorkspaceFullError."""
        records = row.records
        flags = records[_FLAGS_AT] if self.is_compiled and len(records) > HEADER_BYTES else 0
        if not flags & COMPRESSION_MASK:
            return self._examined(row, rules, workspace)
        size = unfolded_size(records, flags & COMPRESSION_MASK, rules, self.now_ms, workspace)
        if size >= 0:
            workspace.spent_bytes += len(records) + size
            return CheckedPartition(
                topic_id=row.topic_id,
                partition=row.partition,
                leader_epoch=row.leader_epoch,
                records=records,
                verdict=None,
            )
        if size == FULL and not workspace.grows:
            raise WorkspaceFullError
        room_bytes = len(workspace.room)
        checked = self._examined(row, rules, workspace)
        if checked.verdict is not None:
            workspace.spent_bytes += room_bytes  # the first attempt may have filled it
        return checked

    def _examined(self, row: ProducePartition, rules: Rules, workspace: Workspace) -> CheckedPartition:
        try:
            records = sent = only_batch(row.records) if self.is_kafka else row.records
        except ApiError as error:
            return refused_early(row, error)
        verdict: ApiError | None = None
        try:
            if self.is_kafka:
                check_base_offset(sent)
            records, _ = check_produced(sent, rules, self.now_ms, workspace)
            if records is not sent:
                workspace.spent_bytes += len(sent) + len(records)  # rebuilt
        except BadRecordsError as error:
            verdict = BadRecordsError(error.code, error.message, error.records)  # without the traceback, as below
        except ApiError as error:
            unusable = isinstance(error, UnusableBatchError) or error.code is ErrorCode.UNSUPPORTED_COMPRESSION_TYPE
            code = ErrorCode.UNKNOWN_SERVER_ERROR if unusable and self.is_kafka else error.code
            verdict = ApiError(code, error.message)  # the traceback would keep the decompressed records alive
        return CheckedPartition(
            topic_id=row.topic_id,
            partition=row.partition,
            leader_epoch=row.leader_epoch,
            records=records,
            verdict=verdict,
        )
