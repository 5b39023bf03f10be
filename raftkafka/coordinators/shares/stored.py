"""The state of one share-partition in its leader's memory, and its way to the coordinator.

The state changes in memory first. Invariants: one exchange is in flight at a time, and `sync` succeeds only
through an exchange that began after the call. So a client hears nothing from a leader whose claim was void by then (S6).
No two writes of a claim have the same number, and a change builds only on a write that the coordinator has confirmed.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Callable
from math import inf
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.shares.state_exchange import StateLink
from raftkafka.model.api.share_state import NO_BASE, NO_CLAIM, ShareStateResult, ShareStateRow
from raftkafka.model.errors import CorruptionError, ErrorCode
from raftkafka.model.ids import GroupId, LeaderEpoch

_log = logging.getLogger("raftkafka.shares")

_NONE: Final = ErrorCode.NONE
_FINAL: Final = {
    ErrorCode.FENCED_STATE_EPOCH: ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.FENCED_LEADER_EPOCH: ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
}
"""The coordinator's refusals, and what clients are told. Every other error is retried."""

OnSynced = Callable[[ErrorCode], object]


class StoredDeliveries:
    """A share-partition's durable state. `deliveries` is None until the state is loaded and has a start offset. Once
    `error` is set, the object is of no more use. `on_change` is called when the state is loaded, and when it is closed.
    """

    def __init__(
        self,
        group_id: GroupId,
        partition: Partition,
        link: StateLink,
        outcomes: Counter[str],
        on_change: Callable[[], None],
    ) -> None:
        self.deliveries: Deliveries | None = None
        self.error = _NONE
        self._group_id = group_id
        self._partition = partition
        self._epoch = partition.leader_epoch
        self._link = link
        self._outcomes = outcomes
        self._on_change = on_change
        self._claim = NO_CLAIM
        self._unchecked: tuple[snapshot.Summary, bytes] | None = None
        self._stored_version = self._sent_version = 0
        self._number = 0
        self._base = NO_BASE
        """The number of the last write, once it is confirmed."""
        self._is_busy = False
        self._next: list[OnSynced] | None = None
        """Those who wait for the next exchange. None if there need not be one."""
        self._current: list[OnSynced] = []

    @property
    def is_loaded(self) -> bool:
        return self._claim != NO_CLAIM

    @property
    def is_at_rest(self) -> bool:
        return not self._is_busy

    def is_open(self) -> bool:
        """Checks that this broker still leads. No other broker can have led between two consecutive epochs."""
        partition = self._partition
        if partition.leader is None or not 0 <= partition.leader_epoch - self._epoch <= 1:
            self.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        else:
            self._epoch = partition.leader_epoch
        return self.error is _NONE

    def begin_at(self, offset: int) -> None:
        """Give the loaded state its first start offset."""
        self.deliveries = Deliveries(offset, (), self._outcomes)
        self.deliveries.version = 1

    def sync(self, on_synced: OnSynced | None = None) -> None:
        """Load the state or store its changes, or else check the claim. The outcome is NONE, or `error`."""
        if self.error is not _NONE:
            if on_synced is not None:
                on_synced(self.error)
            return
        if self._next is None:
            self._next = []
        if on_synced is not None:
            self._next.append(on_synced)
        if not self._is_busy:
            self._is_busy = True
            self._link.send(self)

    def forget(self, on_synced: OnSynced) -> None:
        """The caller of `sync` waits no longer."""
        for waiting in (self._next or [], self._current):
            if on_synced in waiting:
                waiting.remove(on_synced)

    async def synced(self) -> ErrorCode:
        done: asyncio.Future[ErrorCode] = asyncio.get_running_loop().create_future()

        def on_synced(code: ErrorCode) -> None:
            if not done.done():
                done.set_result(code)

        self.sync(on_synced)
        try:
            return await done
        finally:
            self.forget(on_synced)

    def demand_write(self) -> None:
        """Make the next `sync` store the state even if it is unchanged. A deposed coordinator passes the check of a claim
        until its lease ends, but it cannot commit (S3).
        """
        if self.deliveries is not None:
            self.deliveries.version += 1

    def store_changes(self) -> None:
        """As `sync`, if there is anything to store."""
        if self.deliveries is not None and self.deliveries.version > self._stored_version:
            self.sync()

    def close(self, error: ErrorCode) -> None:
        if self.error is _NONE:
            self.error, self.deliveries = error, None
            waiting, self._current, self._next = self._current + (self._next or []), [], None
            for on_synced in waiting:
                on_synced(error)
            self._on_change()
            self._on_change = lambda: None  # ends the reference cycle with the share-partition

    # For the link

    def next_row(self) -> ShareStateRow | None:
        if not self.is_open():
            return None
        self._current += self._next or ()
        self._next, deliveries = None, self.deliveries
        base, content = NO_BASE, b""
        if deliveries is not None and deliveries.version > self._stored_version:
            base, content = self._encoded(deliveries)
            self._number, self._base, self._sent_version = self._number + 1, NO_BASE, deliveries.version
        return ShareStateRow(
            group_id=self._group_id,
            topic_id=self._partition.topic_partition.topic_id,
            partition=self._partition.topic_partition.partition,
            leader_epoch=self._epoch,
            claim=self._claim,
            number=self._number,
            snapshot=content,
            base=base,
        )

    def _encoded(self, deliveries: Deliveries) -> tuple[int, bytes]:
        """A change and its base, or a whole snapshot."""
        next_offset, spans, losses = deliveries.next_offset, deliveries.spans, deliveries.losses
        changed = spans.take_changes(snapshot.changes_max(len(spans)))
        if changed is None or self._base == NO_BASE:
            return NO_BASE, snapshot.encode(next_offset, spans, self._epoch, losses)
        return self._base, snapshot.encode_change(next_offset, spans, changed, self._epoch, losses)

    def on_result(self, row: ShareStateRow, result: ShareStateResult) -> bool:
        if not self.is_open():
            return False
        if result.error_code in _FINAL:
            self.close(_FINAL[result.error_code])
            return False
        if result.error_code is not _NONE:
            return True
        if row.claim == NO_CLAIM:
            self._load(result)
        self._stored_version, self._base = self._sent_version, row.number
        waiting, self._current, self._is_busy = self._current, [], self._next is not None
        if self._is_busy:
            self._link.send(self)
        for on_synced in waiting:
            on_synced(_NONE)
        return False

    def _load(self, result: ShareStateResult) -> None:
        if result.snapshot:
            try:
                self._unchecked = snapshot.summary(result.snapshot), result.snapshot
            except CorruptionError as error:
                _log.error("%s, group %s: %s; reset its offsets", self._partition, self._group_id, error)
                self.close(ErrorCode.UNKNOWN_SERVER_ERROR)
                return
        self._claim = result.claim
        self._restore()
        self._on_change()

    def awaits_store(self) -> bool:
        """Whether the loaded state needs leader epochs that are being downloaded. Once they are here, it takes effect."""
        if self._unchecked is not None and self.is_open() and self._restore():
            self._on_change()
        return self._unchecked is not None

    def _restore(self) -> bool:
        if self._unchecked is None or (end := self._valid_below(self._unchecked[0])) is None:
            return False
        (summary, content), self._unchecked = self._unchecked, None
        spans = [each for each in snapshot.spans_of(content) if each.first < end]
        if spans:
            spans[-1].last = min(spans[-1].last, end - 1)
        self.deliveries = Deliveries(end, spans, self._outcomes)
        self.deliveries.losses = summary.losses
        if summary.leader_epoch >= 0:  # only a group without members is reset
            # After a loss of records, members may hold keys whose records now get any offset.
            self.deliveries.held_below = end if end == summary.next_offset else inf
        return True

    def _valid_below(self, summary: snapshot.Summary) -> int | None:
        """After an unclean election or a restore, other records get offsets that the state takes for finished."""
        partition, log, epoch = self._partition, self._partition.log, LeaderEpoch(summary.leader_epoch)
        _, end = log.epochs.end_offset_for(epoch, log.log_end_offset)
        if partition.remote and partition.is_remote(end - 1) and epoch < partition.head.last_epoch:
            if (older := partition.remote.epochs(partition)) is None:
                return None
            end = min(end, older.end_offset_for(epoch, end)[1])
        if not 0 <= end < summary.next_offset:
            return summary.next_offset
        _log.warning(
            "%s has lost the records from offset %d on; group %s continues there", self._partition, end, self._group_id
        )
        return end
