"""Who may write to a partition, what follows an append, and where the high watermark belongs. Pure."""

from typing import Final, Protocol

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, LeaderEpoch
from raftkafka.storage.replica.append_state import AppendState
from raftkafka.storage.replica.disk_errors import disk_refusal

_NO_EPOCH: Final = NO_EPOCH


class Syncing(Protocol):
    """A replica, as the append that needs a sync sees it."""

    def sync_if_due(self) -> bool: ...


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
    if epoch != _NO_EPOCH:
        check_epoch(state, epoch)


def check_epoch(state: AppendState, epoch: LeaderEpoch) -> None:
    """Raise ApiError (FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH) unless `epoch` is the current one (KIP-320)."""
    if epoch != state.leader_epoch:
        raise ApiError(ErrorCode.FENCED_LEADER_EPOCH if epoch < state.leader_epoch else ErrorCode.UNKNOWN_LEADER_EPOCH)


def announce(state: AppendState, replica: Syncing, size_bytes: int, records: int) -> None:
    """Count a leader's append, and tell the flusher, the followers and the high watermark that the log has grown."""
    state.bytes_in += size_bytes
    state.records_in += records
    if state.wants_sync and state.limits_unsynced:
        replica.sync_if_due()
    elif state.counts_flushed or state.wants_sync:
        state.request_sync(replica)
    if state.uncommitted is not None:
        state.uncommitted.add(state.log_end_offset, state.bytes_in)
    state.waiting_fetches.log_end_moved()
    if not state.counts_flushed:
        note_local_progress(state)


def note_local_progress(state: AppendState) -> None:
    """This replica has written or synced more."""
    if state.leader is not None and advance_watermark(state):
        watermark_moved(state)


def advance_watermark(state: AppendState) -> bool:
    """Raise a leader's high watermark to the lowest counted offset of its ISR (I1, I7). True if it has moved."""
    lowest = min(state.flushed_offset if state.counts_flushed else state.log_end_offset, state.replicated_offset)
    if lowest <= state.high_watermark or not state.can_commit:
        return False
    state.high_watermark = lowest  # type: ignore[assignment]
    return True


def watermark_moved(state: AppendState) -> None:
    """Tell all that wait for the high watermark."""
    if state.uncommitted is not None:
        state.uncommitted.commit(state.high_watermark)
    state.waiting_commits.complete(state.high_watermark)
    state.waiting_fetches.watermark_moved()
