"""The change records that follow the whole state of one share-partition in the log.

Pure; nothing here pauses. Their keys count from 0 after each whole state, so compaction bounds them. A key
may still hold a change of an earlier state, which loading recognizes by its claim and its base.

A small state is written whole, and a large one as changes. The coordinator logs a state whole again once its changes
take four times its size.
"""

from __future__ import annotations

from typing import Final

from raftkafka.coordinators.rules.groups.share.records import ChangePlace, Kind, ShareRecord, StoredChange, StoredState
from raftkafka.model.ids import GroupId, TopicIdPartition
from raftkafka.model.share_snapshots import HEADS, applied

RECORD_BYTES: Final = 150
"""About what a record takes in the log besides its snapshot or change."""
BYTES_PER_SNAPSHOT_BYTE: Final = 4
"""The state is written whole once its changes would take this multiple of its size. So whole states add a quarter to
the cost of a change, and a compacted log holds about five times the state.
"""


def followed_by(state: StoredState, change: StoredChange) -> StoredState | None:
    """The state after the change. None if the change was not made for this state."""
    if (change.claim, change.base) != (state.claim, state.number):
        return None
    if (snapshot := applied(state.snapshot, change.content)) is None:
        return None
    return StoredState(leader_epoch=change.leader_epoch, claim=change.claim, number=change.number, snapshot=snapshot)


class Chain:
    """`tombstones` has one for each key that the log may hold. They are made in advance, so that a deletion of many
    partitions is a short step.
    """

    def __init__(self, group_id: GroupId, place: TopicIdPartition) -> None:
        self.tombstones: list[ShareRecord] = []
        self._group_id = group_id
        self._place = place
        self._length = self._bytes = 0

    def has_room(self, change: StoredChange, state: StoredState) -> bool:
        """Whether to write `change` in place of the `state` to which it leads."""
        return self._bytes + RECORD_BYTES + len(change.content) <= BYTES_PER_SNAPSHOT_BYTE * len(state.snapshot)

    def add(self, change: StoredChange) -> ShareRecord:
        subject = ChangePlace(*self._place, self._length)
        if self._length == len(self.tombstones):
            self.tombstones.append(ShareRecord(kind=Kind.CHANGE, group_id=self._group_id, subject=subject))
        self._length += 1
        self._bytes += RECORD_BYTES + len(change.content)
        return ShareRecord(kind=Kind.CHANGE, group_id=self._group_id, subject=subject, value=change)

    def restart(self, state: StoredState) -> list[ShareRecord]:
        """`state` was written whole. Returns the tombstones of the keys that its number of ranges does not need."""
        self._length = self._bytes = 0
        needed = BYTES_PER_SNAPSHOT_BYTE * max(0, len(state.snapshot) - HEADS[-1].size) // RECORD_BYTES
        spare = self.tombstones[needed:]
        del self.tombstones[needed:]
        return spare
