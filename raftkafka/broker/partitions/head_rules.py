"""Makes the log of a replica continue its head.

Invariant (O3): the object store is never truncated. A leader that lacks what was uploaded, as after an unclean election,
gives up its own records instead. An election cannot wait for a search in the store, so their files stay on the disk (O4).
"""

from __future__ import annotations

import logging

from raftkafka.model.ids import Offset
from raftkafka.model.tiers import Head
from raftkafka.storage.log import Log
from raftkafka.storage.segment.segment import DROPPED_SUFFIX

_log = logging.getLogger("raftkafka.partition")


def continue_head(log: Log, head: Head) -> None:
    """Raises as `LogTruncation.truncate_to`."""
    if not _continues(log, head):
        _log.warning(
            "%s: this leader lacks records that were uploaded, so its log starts again after them, at offset %d",
            log,
            head.end,
        )
        first = max(log.log_start_offset, head.start)
        if first < log.log_end_offset:
            _log.warning(
                "%s: its records from offset %d to %d stay in %s/*%s; remove these files once the history is readable",
                log,
                first,
                log.log_end_offset - 1,
                log.directory,
                DROPPED_SUFFIX,
            )
        log.truncation.truncate_fully_and_start_at(head.end, keep_from=first)
    log.cleanup.advance_log_start(head.start)


def may_follow(log: Log, head: Head, leader_start: Offset) -> bool:
    """False if a follower must start again with the producers of a chunk."""
    end = log.log_end_offset
    if head.start < end <= head.end and log.cleanup.lacks_producers:
        return False
    # The leader has no epochs below its local start, so only the head can vouch for uncommitted records there.
    return not end == leader_start > log.appender.high_watermark or (end == head.end and _continues(log, head))


def _continues(log: Log, head: Head) -> bool:
    start, end = log.log_start_offset, log.log_end_offset
    if end < head.end:
        return False
    if head.last_epoch < 0 or start > head.end or start == end:
        return True
    if start < head.end:
        return log.epochs.span_at(Offset(head.end - 1))[0] == head.last_epoch
    return log.epochs.span_at(start)[0] >= head.last_epoch
