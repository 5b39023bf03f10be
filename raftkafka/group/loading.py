"""Rebuilds groups by replaying a partition of `__consumer_offsets`.

Layer 1, pure. The last record of each key wins; a tombstone deletes the key.
"""

from __future__ import annotations

from raftkafka.group.classic import ClassicMembership
from raftkafka.group.effects import GroupLimits, Now
from raftkafka.group.group import Group
from raftkafka.group.records import OffsetRecord, StoredGroup, decode
from raftkafka.model.errors import ProtocolError
from raftkafka.model.ids import GroupId


class LoadedGroups:
    """Fed with records in the order of the log. `unreadable` counts those that are unrecognized or damaged."""

    def __init__(self, limits: GroupLimits) -> None:
        self.unreadable = 0
        self.offsets = 0
        self._limits = limits
        self.in_transactions: dict[int, set[GroupId]] = {}
        """Groups with offsets in open transactions, by producer id."""
        self._stored: dict[GroupId, StoredGroup] = {}
        self._groups: dict[GroupId, Group] = {}

    def feed(self, key: bytes | None, value: bytes | None, producer_id: int = -1) -> None:
        """`producer_id` identifies the record's transaction; -1 if it has none."""
        try:
            record = decode(key or b"", value)
        except ProtocolError:
            self.unreadable += 1
            return
        if record is None:
            return
        if isinstance(record, OffsetRecord) and producer_id >= 0:
            self._group(record.group_id).offsets.hold(producer_id, [record])
            self.in_transactions.setdefault(producer_id, set()).add(record.group_id)
        elif isinstance(record, OffsetRecord):
            self._group(record.group_id).offsets.apply(record)
        elif record.value is not None:
            self._stored[record.group_id] = record.value
        else:
            self._stored.pop(record.group_id, None)

    def end_transaction(self, producer_id: int, *, commits: bool) -> None:
        for group_id in self.in_transactions.pop(producer_id, ()):
            self._group(group_id).offsets.end_transaction(producer_id, commits=commits)

    def groups(self, now: Now) -> dict[GroupId, Group]:
        """All loaded groups, with fresh sessions for their members."""
        for group_id, stored in self._stored.items():
            self._group(group_id).membership = ClassicMembership.restored(self._limits, stored, now)
        found = {
            group_id: group for group_id, group in self._groups.items() if group_id in self._stored or group.offsets
        }
        self.offsets = sum(len(group.offsets) for group in found.values())
        return found

    def _group(self, group_id: GroupId) -> Group:
        group = self._groups.get(group_id)
        if group is None:
            group = self._groups[group_id] = Group(group_id, self._limits)
        return group
