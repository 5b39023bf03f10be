"""The leader's view of one partition: how far its followers are, which are in sync, and what is committed.

Pure. Invariants kept here:
- I5: the set that the high watermark waits for contains the committed ISR, and the ISR that is proposed but not committed
  yet. So neither an expansion nor a shrink that the controller may or may not have made can lose a committed record.
- I4: a follower is proposed for the ISR only when it has reached the high watermark and the start of this leader's epoch.
- I1: below `min.insync.replicas` the high watermark is frozen, and so it is while the controller counts on eligible leader
  replicas (KIP-966): they have what was committed when they left the ISR, and must not come to lack anything (I4).
- I7: the high watermark never goes back, and consumers do not learn it until it has reached the start of this epoch.

Times are seconds of one monotonic clock. "Counted" is the offset below which a replica's records count for the high
watermark: what it has synced under `log.flush.policy=group`, what it has at all under `os` and `interval`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from raftkafka.model.api.broker_lifecycle import IsrMember
from raftkafka.model.ids import NO_BROKER_EPOCH, NO_OFFSET, BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionEpoch
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.replica import append_rules
from raftkafka.storage.replica.append_state import AppendState

_NEVER = float("-inf")


class Follower:
    """What the leader knows of one follower since this leadership began; offsets are -1 until it has fetched."""

    __slots__ = (
        "broker_epoch",
        "caught_up_at",
        "counted_offset",
        "fetch_offset",
        "last_fetch_at",
        "last_fetch_leader_end",
        "told_watermark",
    )

    def __init__(self, *, caught_up_at: float) -> None:
        self.fetch_offset: Offset = NO_OFFSET
        self.counted_offset: Offset = NO_OFFSET
        self.broker_epoch: BrokerEpoch = NO_BROKER_EPOCH
        self.caught_up_at = caught_up_at
        self.last_fetch_at = _NEVER
        self.last_fetch_leader_end: Offset = NO_OFFSET
        self.told_watermark: Offset = NO_OFFSET
        """The high watermark last sent to the follower. If it arrived, the follower can serve consumers up to there."""


class LeaderState:
    """The leader's state for one partition and one leader epoch. Attributes are read-only.

    It sets `can_commit`, `replicated_offset` and `high_watermark` of the partition's append state.
    """

    __slots__ = (
        "_elr_kept_in",
        "_followers",
        "_in_sync",
        "_lag_time_max_s",
        "_min_insync_replicas",
        "_offer",
        "_state",
        "elr",
        "epoch_start_offset",
        "inherited_end",
        "isr",
        "leader_epoch",
        "node_id",
        "partition_epoch",
        "proposed_isr",
        "replicas",
    )

    def __init__(
        self,
        state: AppendState,
        *,
        node_id: NodeId,
        leader_epoch: LeaderEpoch,
        partition_epoch: PartitionEpoch,
        replicas: tuple[NodeId, ...],
        isr: tuple[NodeId, ...],
        epoch_start_offset: Offset,
        min_insync_replicas: int,
        now: float,
        lag_time_max_s: float,
        elr: tuple[NodeId, ...] = (),
        predecessor: LeaderState | None = None,
    ) -> None:
        """`predecessor` is this node's state in the epoch before, if it has led that one too."""
        self.node_id = node_id
        self.leader_epoch = leader_epoch
        self.partition_epoch = partition_epoch
        self.replicas = replicas
        self.isr = isr
        self.elr = elr
        self.proposed_isr: tuple[NodeId, ...] | None = None
        self.epoch_start_offset = state.serves_from = epoch_start_offset
        self.inherited_end: Offset = (
            epoch_start_offset if predecessor is None else min(predecessor.inherited_end, epoch_start_offset)
        )
        """Where the log ended when this node took over. No other leader has committed anything above it."""
        self._state = state
        self._elr_kept_in: PartitionEpoch | None = None
        self._offer: tuple[IsrMember, Offset] | None = None
        self._min_insync_replicas = min_insync_replicas
        self._lag_time_max_s = lag_time_max_s
        # ISR members get one lag interval to find the new leader. The progress of other replicas is unknown.
        self._followers = {
            replica: Follower(caught_up_at=now if replica in isr else _NEVER)
            for replica in replicas
            if replica != node_id
        }
        self._in_sync: tuple[Follower, ...] = ()
        self._choose_in_sync()

    @property
    def least_isr(self) -> int:
        """The smallest ISR that may commit: a partition cannot have more in-sync replicas than replicas (KIP-966)."""
        return min(self._min_insync_replicas, len(self.replicas))

    @property
    def high_watermark(self) -> Offset:
        return self._state.high_watermark

    @property
    def can_commit(self) -> bool:
        return self._state.can_commit

    @property
    def must_confirm_isr(self) -> bool:
        """Whether only the ELR prevents commits. The controller holds it until this leader proposes an ISR, even the same."""
        return bool(self.elr) and len(self.isr) >= self.least_isr and self._elr_kept_in != self.partition_epoch

    def is_settled(self) -> bool:
        """Whether all records are committed, and every replica that could be elected has exactly these records."""
        end = self._state.log_end_offset
        return (
            self._state.can_commit
            and self._state.high_watermark == end
            and all(each.fetch_offset == end for each in self._in_sync)
        )

    def hw_serves_consumers(self) -> bool:
        """False until the high watermark reaches the start of this epoch.

        Before that it may be lower than the one that the previous leader reported (KIP-207, I7).
        """
        return self._state.high_watermark >= self._state.serves_from

    @property
    def is_hidden(self) -> bool:
        return self._state.serves_from == INT64_MAX

    def set_hidden(self, is_hidden: bool) -> None:
        """A partition that is being restored serves no consumers."""
        self._state.serves_from = INT64_MAX if is_hidden else self.epoch_start_offset

    def follower(self, node_id: NodeId) -> Follower | None:
        """The state of a replica other than the leader."""
        return self._followers.get(node_id)

    def set_replicas(self, replicas: tuple[NodeId, ...]) -> None:
        """Change the replicas within this leader epoch. New ones start with unknown progress, removed ones are dropped."""
        self.replicas = replicas
        self._followers = {
            replica: self._followers.get(replica) or Follower(caught_up_at=_NEVER)
            for replica in replicas
            if replica != self.node_id
        }
        self._choose_in_sync()

    # Progress

    def on_fetch(
        self, node_id: NodeId, *, fetch_offset: Offset, counted_offset: Offset, broker_epoch: BrokerEpoch, now: float
    ) -> bool:
        """Record that a follower has all records below `fetch_offset`. Return True if the high watermark moved.

        The caller must first check that the fetch's last epoch matches this log. Fetches from non-replicas are ignored.
        So are offsets past the log end, which a matching log cannot have.
        """
        follower = self._followers.get(node_id)
        end = self._state.log_end_offset
        if follower is None or fetch_offset > end:
            return False
        if broker_epoch != follower.broker_epoch:
            if broker_epoch < follower.broker_epoch:
                # A delayed fetch from before the follower restarted does not describe its current log.
                return False
            if follower.broker_epoch != NO_BROKER_EPOCH:
                follower.last_fetch_at, follower.last_fetch_leader_end = _NEVER, NO_OFFSET
            follower.broker_epoch = broker_epoch
        # Kafka's rule (Replica.updateFetchStateOrThrow): a follower that reaches the log end of its previous fetch was
        # caught up at the time of that fetch. Otherwise a follower of a busy leader would never count as caught up.
        if fetch_offset >= end:
            follower.caught_up_at = now
        elif fetch_offset >= follower.last_fetch_leader_end and follower.last_fetch_at > follower.caught_up_at:
            follower.caught_up_at = follower.last_fetch_at
        follower.last_fetch_at = now
        follower.last_fetch_leader_end = end
        follower.fetch_offset = fetch_offset
        before = follower.counted_offset
        counted = follower.counted_offset = min(fetch_offset, counted_offset)
        return counted != before and self._advance()

    def on_same_fetch(self, node_id: NodeId, *, broker_epoch: BrokerEpoch, now: float) -> None:
        """Record a fetch that a follower repeats implicitly through its fetch session (KIP-227)."""
        follower = self._followers.get(node_id)
        if follower is not None and follower.fetch_offset >= 0:
            self.on_fetch(
                node_id,
                fetch_offset=follower.fetch_offset,
                counted_offset=follower.counted_offset,
                broker_epoch=broker_epoch,
                now=now,
            )

    # ISR

    def on_offer(self, node_id: NodeId, broker_epoch: BrokerEpoch) -> None:
        """A follower has an imported log. Unless this log grows first, the next proposal hands the partition over to it.

        The caller knows that the import has all of this log. Nothing is committed meanwhile, because the watermark waits for that follower (I5).
        """
        self._offer = IsrMember(node_id=node_id, broker_epoch=broker_epoch), self._state.log_end_offset

    def isr_proposal(self, now: float, is_eligible: Callable[[NodeId], bool]) -> tuple[IsrMember, ...] | None:
        """The ISR to propose to the controller, or None if no change is needed or a proposal is pending.

        `is_eligible` says whether a broker may join (registered, unfenced, not shutting down). The leader is a member,
        except after `on_offer`. The leader and members that have not fetched yet get broker epoch -1, which means the
        registered epoch.
        """
        if self.proposed_isr is not None:
            return None
        if self._offer is not None:
            member, end = self._offer
            if self._state.log_end_offset == end and is_eligible(member.node_id):
                return (member,)
        target = [each for each in self.replicas if self._belongs(each, now, is_eligible)]
        if len(target) == len(self.isr) and set(target) == set(self.isr) and not self.must_confirm_isr:
            return None
        return tuple([IsrMember(node_id=each, broker_epoch=self._broker_epoch(each)) for each in target])

    def on_isr_proposed(self, isr: Iterable[IsrMember]) -> None:
        """The proposal is about to be sent: from now on the watermark waits for its members as well (I5)."""
        self.proposed_isr = tuple([member.node_id for member in isr])
        self._offer = None
        self._choose_in_sync()

    def on_isr_committed(
        self, isr: tuple[NodeId, ...], partition_epoch: PartitionEpoch, elr: tuple[NodeId, ...] = ()
    ) -> bool:
        """Apply the ISR and ELR that the controller committed in this leader epoch. Return True if the watermark moved.

        Both the controller's response and the image report them, in any order. An update without a newer partition
        epoch is ignored. It does not end a pending proposal, because it may predate that proposal.
        """
        if partition_epoch <= self.partition_epoch:
            return False
        for node_id, follower in self._followers.items():
            if node_id in self.isr and node_id not in isr:
                # It may have left because of its disk, with every record. Only a new fetch shows that it is back.
                follower.caught_up_at = _NEVER
        self.partition_epoch = partition_epoch
        self.isr = isr
        self.elr = elr
        # Any pending proposal was for an older epoch, so it is either committed or can no longer be.
        self.proposed_isr = None
        self._choose_in_sync()
        return self._advance()

    def on_isr_refused(self, *, partition_epoch: PartitionEpoch) -> bool:
        """Handle a refused proposal. `partition_epoch` is the controller's. Return True if the watermark moved.

        Do not call this for a lost response. The outcome is then unknown, and the watermark must wait for both ISRs
        until the image or a retry settles it. A refusal with a newer epoch also leaves the proposal pending until
        `on_isr_committed`, because an earlier attempt may have succeeded.
        """
        if partition_epoch != self.partition_epoch:
            return False
        self.proposed_isr = None
        self._choose_in_sync()
        return self._advance()

    def on_elr_kept(self) -> None:
        """The controller has accepted the same ISR and changed nothing: its `min.insync.replicas` is higher."""
        self._elr_kept_in, self.proposed_isr = self.partition_epoch, None

    def set_min_insync_replicas(self, count: int) -> bool:
        """Adopt the topic's config. True when the watermark moved."""
        if count == self._min_insync_replicas:
            return False
        self._min_insync_replicas = count
        self._choose_in_sync()
        return self._advance()

    # Internals

    def _belongs(self, node_id: NodeId, now: float, is_eligible: Callable[[NodeId], bool]) -> bool:
        follower = self._followers.get(node_id)
        if follower is None:
            return True
        if node_id in self.isr:
            # A follower that has the whole log is in sync, regardless of the time since the last append or fetch.
            return (
                follower.fetch_offset >= self._state.log_end_offset
                or now - follower.caught_up_at <= self._lag_time_max_s
            )
        return (
            follower.counted_offset >= self._state.high_watermark
            and follower.counted_offset >= self.epoch_start_offset
            and now - follower.caught_up_at <= self._lag_time_max_s
            and is_eligible(node_id)
        )

    def _broker_epoch(self, node_id: NodeId) -> BrokerEpoch:
        follower = self._followers.get(node_id)
        return NO_BROKER_EPOCH if follower is None else follower.broker_epoch

    def _choose_in_sync(self) -> None:
        members = {*self.isr, *(self.proposed_isr or ())}
        self._in_sync = tuple([follower for node_id, follower in self._followers.items() if node_id in members])
        self._state.can_commit = len(self.isr) >= self.least_isr and not self.elr
        self._note_replicated()

    def _note_replicated(self) -> None:
        lowest = INT64_MAX
        for follower in self._in_sync:
            if follower.counted_offset < lowest:  # noqa: PLR1730 - min() takes five times as long
                lowest = follower.counted_offset
        self._state.replicated_offset = lowest

    def _advance(self) -> bool:
        self._note_replicated()
        return append_rules.advance_watermark(self._state)
