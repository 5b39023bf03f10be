"""Counts what happens to the records of each share group on this broker.

Clients choose group ids, so only a limited number of groups have their own counts.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Container
from typing import Final

from raftkafka.coordinators.rules.shares.losses import Loss, Lost
from raftkafka.coordinators.shares.loss_log import LossLog
from raftkafka.model.ids import GroupId
from raftkafka.ports.probe import GROUP_ID_MAX_CHARS, SHARE_GROUPS_MAX

OTHERS: Final = GroupId("")
"""Stands for all groups that have no counts of their own."""
KEPT_S: Final = 3_600.0
"""How long counts outlive the group's last share-partition. An alert about them must have time to fire."""


class Outcomes:
    """Treat `by_group` as read-only."""

    def __init__(self) -> None:
        self.by_group: dict[GroupId, Counter[str]] = {}
        self.log = LossLog()
        self._unused_since_s: dict[GroupId, float] = {}

    def of(self, group_id: GroupId) -> Counter[str]:
        """The counts to which a share-partition of this group adds."""
        by_group = self.by_group
        if group_id not in by_group and (len(by_group) >= SHARE_GROUPS_MAX or len(group_id) > GROUP_ID_MAX_CHARS):
            group_id = OTHERS
        self._unused_since_s.pop(group_id, None)
        return by_group.setdefault(group_id, Counter())

    def lose(self, group_id: GroupId, place: str, loss: Loss, lost: Lost) -> None:
        """Count and log a loss that is stored."""
        self.of(group_id)[loss.outcome] += lost.records
        self.log.note(group_id, place, loss, lost)

    def total(self) -> Counter[str]:
        return sum(self.by_group.values(), Counter())

    def tidy(self, in_use: Container[GroupId], now_s: float) -> None:
        """`in_use` has every group with a share-partition on this broker."""
        for group_id, counts in list(self.by_group.items()):
            if group_id == OTHERS or group_id in in_use:
                continue
            if self._unused_since_s.setdefault(group_id, now_s) + KEPT_S < now_s or not counts:
                del self.by_group[group_id], self._unused_since_s[group_id]
