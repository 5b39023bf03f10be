"""Who may write to a partition, and where its high watermark belongs. Layer 1, pure.

Their twins are in `compiled/append/_rules.h`. A new condition belongs in both files.
"""

from __future__ import annotations

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, LeaderEpoch, Offset
from raftkafka.replica.append_state import AppendState
from raftkafka.replica.disk_errors import disk_refusal


def check_writer(state: AppendState, epoch: LeaderEpoch, needs_isr: bool, is_client: bool) -> None:
    """Check that a client, or else a coordinator or a link, may append now.

    Raises:
        ApiError: `state.read_only`; as `check_leader`; NOT_ENOUGH_REPLICAS.
    """
    if is_client and state.read_only is not None:
        raise ApiError(state.read_only.code, state.read_only.message)
    check_leader(state, epoch)
    if needs_isr and not state.can_commit and not state.leader.must_confirm_isr:
        raise ApiError(
            ErrorCode.NOT_ENOUGH_REPLICAS,
            f"{state} has {len(state.leader.isr)} in-sync replicas of the {state.leader.least_isr} that it needs",
        )


def check_leader(state: AppendState, epoch: LeaderEpoch) -> None:
    """Check that this replica is online and leads in the requested epoch (I2).

    Raises:
        ApiError: KAFKA_STORAGE_ERROR, NOT_LEADER_OR_FOLLOWER, or as `check_epoch`.
    """
    if state.offline is not None:
        raise disk_refusal(state.offline)
    if state.leader is None:
        raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if epoch != NO_EPOCH:
        check_epoch(state, epoch)


def check_epoch(state: AppendState, epoch: LeaderEpoch) -> None:
    """Raise ApiError (FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH) unless `epoch` is the current one (KIP-320)."""
    if epoch != state.leader_epoch:
        raise ApiError(ErrorCode.FENCED_LEADER_EPOCH if epoch < state.leader_epoch else ErrorCode.UNKNOWN_LEADER_EPOCH)


def advance_watermark(state: AppendState) -> bool:
    """Raise a leader's high watermark to the lowest counted offset of its ISR (I1, I7). True if it has moved."""
    lowest: int = state.flushed_offset if state.counts_flushed else state.log_end_offset
    if state.replicated_offset < lowest:  # noqa: PLR1730 - min() takes five times as long
        lowest = state.replicated_offset
    if lowest <= state.high_watermark or not state.can_commit:
        return False
    state.high_watermark = Offset(lowest)
    return True
