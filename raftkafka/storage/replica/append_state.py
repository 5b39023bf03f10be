"""The append state of a partition: the role and the offsets that an append or a fetch reads or changes. Pure.

Invariant (I2): the role and the offsets of a replica are stored only here. Compiled, each field also stands in
`append_state.pxd`.
"""

from typing import Any

from raftkafka.model.errors import ApiError, CorruptionError, StorageError
from raftkafka.model.ids import NO_EPOCH, NO_OFFSET, LeaderEpoch, Offset
from raftkafka.storage.replica.uncommitted import Uncommitted
from raftkafka.storage.replica.waiters import CommitQueue, FetchWaiters


class AppendState:
    """The state of one replica. `Appender` is its subclass, and `Partition` and `LeaderState` share that object."""

    def __init__(self) -> None:
        # Who may write
        self.leader: Any = None
        """The `LeaderState`, or None unless this replica leads."""
        self.leader_epoch: LeaderEpoch = NO_EPOCH
        self.read_only: ApiError | None = None
        """The answer to a client's write, if only a coordinator or a link may write here."""
        self.offline: StorageError | CorruptionError | None = None
        """Why the replica serves no requests."""
        self.can_commit = False
        """False while this node or the controller considers the committed ISR too small. acks=all is then refused and the
        high watermark is frozen.
        """
        self.behind_uncommitted: set[tuple[int, int, int]] | None = None
        """The batches behind those that were not committed when this replica last gave up the lead, as in `next_batches`."""

        # How far the log has come
        self.log_start_offset = self.log_end_offset = self.flushed_offset = self.high_watermark = Offset(0)
        self.tier_start = self.tier_end = Offset(0)
        """The range of the partition's head in the object store."""
        self.replicated_offset: int = NO_OFFSET
        """The lowest counted offset of the followers that the high watermark waits for."""
        self.serves_from = 0
        """A leader serves consumers only once its high watermark has reached this offset. `LeaderState` sets it."""
        self.counts_flushed = False
        """Whether a record counts for the high watermark only once it is synced."""

        # What follows an append
        self.limits_unsynced = False
        """Whether the topic sets `flush.messages` or `flush.ms`."""
        self.wants_sync = False
        """True if, as of the last append or sync, an append may need a sync that the flush policy does not ask for."""
        self.request_sync: Any = None
        """The `request` of the log directory's journal writer, which takes the `Partition`."""
        self.waiting_commits = CommitQueue()
        self.waiting_fetches = FetchWaiters()
        self.last_fetch = 0
        """The number of the last fetch that has listed this replica. It shows repeated rows without a set of all."""
        self.uncommitted: Uncommitted | None = None
        """This leader's part of the backlog, if it has followers."""
        self.bytes_in = self.records_in = 0
        """What this replica has appended as a leader since the start."""

    def earliest_offset(self) -> Offset:
        """Where the partition begins for clients. The log itself knows only its local start.

        A log begins after its head only if the records between were deleted, and so all older ones.
        """
        return self.tier_start if self.log_start_offset <= self.tier_end else self.log_start_offset
