"""A share-partition's durable state, with the account of the records that it loses.

Invariant: a loss is counted in the write that finishes its records, and is logged and exported only once that write
is committed. A leader that is deposed before then reports nothing, because its successor still has the records.
If a leader fails just as that write commits, the log and the metric may miss the loss. `rk` still shows it, because it
reads the stored counts. A reset of the group clears those.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from functools import partial

from raftkafka.broker.partitions.partition import Partition
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.rules.shares.losses import Loss, Lost
from raftkafka.coordinators.shares.outcomes import Outcomes
from raftkafka.coordinators.shares.state_exchange import StateLink
from raftkafka.coordinators.shares.stored import StoredDeliveries
from raftkafka.model.api.share_state import NO_CLAIM, ShareStateResult, ShareStateRow
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import GroupId
from raftkafka.ports.clock import Clock


class AccountedDeliveries(StoredDeliveries):
    def __init__(
        self,
        group_id: GroupId,
        partition: Partition,
        link: StateLink,
        on_change: Callable[[], None],
        *,
        counts: Outcomes,
        clock: Clock,
    ) -> None:
        self._early: Counter[str] = Counter()
        super().__init__(group_id, partition, link, self._early, on_change)
        self._counts = counts
        self._clock = clock
        self._is_reset = False
        """An operator has set the start offset, perhaps below the log start, and no leader has stored the state since."""

    def count_outcomes(self, deliveries: Deliveries, *, has_members: bool) -> None:
        """Only so many groups get counts of their own, so one that nothing happens to takes none."""
        if deliveries.outcomes is self._early and (has_members or self._early or deliveries.letters_due):
            deliveries.outcomes = self._counts.of(self._group_id)
            deliveries.outcomes.update(self._early)

    def drop_deleted(self, deliveries: Deliveries, loss: Loss | None) -> None:
        """Skip the records that neither tier has."""
        if (earliest := self._partition.earliest_offset) > deliveries.start_offset:
            deliveries.skip(range(earliest), None if self._is_reset else loss)
            self.store_changes()
        if self._is_reset and deliveries.next_offset <= self._partition.log.log_end_offset:
            # The next leader must know that every deletion from here on is a loss.
            self._is_reset = False
            self.demand_write()
            self.store_changes()

    def _report(self, booked: dict[Loss, Lost], code: ErrorCode) -> None:
        if code is ErrorCode.NONE:
            place = f"{self._partition.topic}-{self._partition.topic_partition.partition}"
            for loss, lost in booked.items():
                self._counts.lose(self._group_id, place, loss, lost)

    def next_row(self) -> ShareStateRow | None:
        if self.deliveries is not None and self.deliveries.lost:
            self._current.append(partial(self._report, self.deliveries.book_losses(self._clock.now_ms())))
        return super().next_row()

    def on_result(self, row: ShareStateRow, result: ShareStateResult) -> bool:
        if row.claim == NO_CLAIM and snapshot.is_readable(result.snapshot):
            self._is_reset = snapshot.summary(result.snapshot).leader_epoch < 0
        return super().on_result(row, result)
