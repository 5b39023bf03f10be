"""Rebuilds groups by replaying a partition of `__consumer_offsets`.

Layer 1, pure. The last record of each key wins; a tombstone deletes the key.
"""

from __future__ import annotations

from raftkafka.group.classic import ClassicMembership
from raftkafka.group.effects import GroupLimits, Now
from raftkafka.group.records import OffsetRecord, StoredGroup, decode, is_topic_tombstone
from raftkafka.group.table import GroupTable
from raftkafka.model.errors import ProtocolError
from raftkafka.model.ids import GroupId
from raftkafka.model.slices import sliced


class LoadedGroups:
    """Fed with records in the order of the log. `unreadable` counts those that are unrecognized or damaged."""

    def __init__(self, limits: GroupLimits) -> None:
        self.unreadable = 0
        self.offsets = 0
        self._stored: dict[GroupId, StoredGroup] = {}
        self._table = GroupTable(limits)

    def feed(self, key: bytes | None, value: bytes | None, producer_id: int = -1) -> None:
        """`producer_id` identifies the record's transaction; -1 if it has none."""
        try:
            record = decode(key or b"", value)
        except ProtocolError:
            self.unreadable += 1
            return
        if record is None:
            return
        if isinstance(record, OffsetRecord) and is_topic_tombstone(record):
            self._table.topic_deleted(record.topic)
        elif isinstance(record, OffsetRecord):
            self._table.commit(self._table.made(record.group_id), (record,), producer_id)
        elif record.value is not None:
            self._stored[record.group_id] = record.value
        else:
            self._stored.pop(record.group_id, None)

    def end_transaction(self, producer_id: int, *, commits: bool) -> None:
        self._table.end_transaction(producer_id, commits=commits)

    def groups(self, now: Now) -> GroupTable:
        """All loaded groups, with fresh sessions for their members. May pause."""
        table = self._table
        for group_id, stored in sliced(self._stored.items()):
            table.made(group_id).membership = ClassicMembership.restored(table.limits, stored, now)
        for group in sliced(table):
            if self._stored.pop(group.group_id, None) is None and not group.offsets:
                table.forget(group)
            self.offsets += len(group.offsets)
        return table
