"""Decides where a follower truncates or restarts its log.

Pure. Invariant I3: a log is truncated only where the leader's epochs prove that it diverges, never to a high
watermark. Finding that point may take several fetches, and each truncation moves closer to it (KIP-101, KIP-279).
Records below the leader's log start need no proof: the leader has deleted them and their epochs, and a follower may drop them.
"""

from __future__ import annotations

from raftkafka.model.api.fetch import EpochEndOffset
from raftkafka.model.ids import Offset
from raftkafka.storage.replica.epochs import EpochHistory


def truncation_offset(*, epochs: EpochHistory, log_end_offset: Offset, diverging: EpochEndOffset) -> Offset:
    """The offset at which to truncate the follower's log. If it is below the log start, the log restarts there.

    `epochs` is the follower's history. `diverging` holds the leader's largest epoch <= the follower's last epoch, and
    its end offset on the leader. If the follower has this epoch, the logs agree up to the smaller end. Otherwise the
    follower truncates to the end of its next lower epoch, and the next fetch checks that one.
    """
    epoch, own_end = epochs.end_offset_for(diverging.epoch, log_end_offset)
    if epoch < 0 or diverging.end_offset < 0:
        # The logs have no epoch in common: nothing shows that any of these records is the leader's.
        return Offset(0)
    if epoch != diverging.epoch:
        return own_end
    return min(diverging.end_offset, own_end)


def restart_offset(
    *, log_start_offset: Offset, log_end_offset: Offset, leader_log_start_offset: Offset
) -> Offset | None:
    """After OFFSET_OUT_OF_RANGE, return the offset at which to start an empty log, or None to keep the log and retry.

    A log that ends before the leader's log start has missed records that retention removed, so it is discarded. A log
    that extends past the leader's end is kept until the next fetch proves the divergence by epoch. An empty log is the
    exception, because it has no epoch to compare and no records to lose.
    """
    if log_end_offset < leader_log_start_offset:
        return leader_log_start_offset
    if log_start_offset == log_end_offset != leader_log_start_offset:
        return leader_log_start_offset
    return None
