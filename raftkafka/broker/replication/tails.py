"""Serves the partitions in which a follower keeps up, from the tails of their logs and without a read.

Layer 3. Invariant: a row is served here only if `progress` has accepted its position in the current leader epoch. This
node then leads, and both logs agree up to the fetch offset. All other rows are left to `broker.fetch.request`.
"""

from __future__ import annotations

from typing import Any, Final

from raftkafka.broker.fetch.records import keep_freed_buffers
from raftkafka.broker.fetch.session import FetchRow, FetchSession
from raftkafka.model.api.fetch import FetchPartitionResponse
from raftkafka.model.record_pieces import RecordPieces

JOIN_BYTES: Final = 16 << 10
"""Appends up to this size together are joined, which is faster than sending each as a buffer of its own."""


def serve_tails(
    session: FetchSession, rows: list[FetchRow], answers: dict[FetchRow, FetchPartitionResponse], max_bytes: int
) -> tuple[list[FetchRow], int]:
    """Add entries for due `rows` to `answers`, without a pause. Return the rows left, and the size of the records."""
    left: list[FetchRow] = []
    left_bytes = max_bytes
    for row in rows:
        partition, wanted = row.partition, row.asked
        if partition is None or (leader := partition.leader) is None or row.noted_epoch != leader.leader_epoch:
            left.append(row)
            continue
        log, high_watermark = partition.log, leader.high_watermark
        if log.tail is None or wanted.log_start_offset < log.log_start_offset:
            left.append(row)
            continue
        if not row.hears:
            row.hear_of(partition)
        records: Any = b""
        if wanted.fetch_offset != log.log_end_offset:
            limit = min(left_bytes, wanted.max_bytes)
            appends, size = log.tail.since(wanted.fetch_offset, limit)
            if not size:
                left.append(row)
                continue
            left_bytes -= size
            if size <= JOIN_BYTES:
                records = b"".join(appends)
            else:
                keep_freed_buffers()
                records = RecordPieces(appends)  # type: ignore[arg-type]
        elif row.sent_watermark == high_watermark and row.sent_log_start == log.log_start_offset:
            del session.due[row]
            continue
        answers[row] = FetchPartitionResponse(
            topic_id=wanted.topic_id,
            partition=wanted.partition,
            high_watermark=high_watermark,
            last_stable_offset=partition.last_stable_offset,
            log_start_offset=log.log_start_offset,
            records=records,
        )
    return left, max_bytes - left_bytes
