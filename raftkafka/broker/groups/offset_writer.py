"""Writes the offsets of one shard, and the tombstones of offsets and groups.

Layer 3. Invariants: no pause lies between the last check of a change and its appends, and a committed change becomes
visible in one step. The offsets of a deleted topic end with one record, the topic's tombstone, which precedes every
offset of a new topic of that name. Their own tombstones follow later, for compaction, and the next coordinator writes
those that are missing.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Final, TypeVar

from raftkafka.broker.backlog import Backlog
from raftkafka.broker.coordinators.log import CoordinatorLog, Encoded, Settle
from raftkafka.broker.groups.journal import Journal
from raftkafka.group.effects import GroupState, Now
from raftkafka.group.group import Group
from raftkafka.group.offsets import TopicPartitionTuple
from raftkafka.group.records import GroupLogRecord, OffsetRecord, topic_tombstone
from raftkafka.group.table import GroupTable
from raftkafka.model.api.committed_offsets import OffsetDelete, OffsetDeleteResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import GroupId
from raftkafka.model.settings.values import GroupSettings
from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.model.topics import NAME_MAX_CHARS
from raftkafka.record.build import RECORD_OVERHEAD_MAX
from raftkafka.record.header import HEADER_BYTES

_log = logging.getLogger("raftkafka.groups")
_T = TypeVar("_T")

RECORDS_PER_BATCH: Final = 500
"""Maximum number of tombstones per append."""
TOMBSTONE_MAX_BYTES: Final = RECORD_OVERHEAD_MAX + NAME_MAX_CHARS + 10
"""Without the group id. The key also has a version, two lengths and a partition."""

_NONE: Final = ErrorCode.NONE
_Batches = list[tuple[Sequence[GroupLogRecord], Encoded | None]]


class OffsetWriter:
    """Writes and deletes a shard's offsets. `commits` counts offsets since the shard was loaded; for the metrics."""

    def __init__(
        self,
        *,
        log: CoordinatorLog[GroupLogRecord],
        journal: Journal,
        groups: GroupTable,
        settings: GroupSettings,
        now: Callable[[], Now],
    ) -> None:
        self.commits = 0
        self._log = log
        self._journal = journal
        self._groups = groups
        self._retention_ms = settings.offsets_retention_ms
        self._timeout_s = settings.offsets_commit_timeout_ms / 1000
        self._now = now
        self._topics = set(groups.topics)
        """Topics that may have offsets, including offsets in flight."""
        self._deleted: set[str] = set()
        """Those among them that are deleted and whose tombstones are not appended yet."""
        self._closed = False
        self._removals = Backlog()
        self._removals.add(self._remove_orphans, groups)

    def close(self) -> None:
        self._closed = True

    # Requests

    def commit(
        self,
        group: Group,
        records: Sequence[OffsetRecord],
        rows: Encoded,
        producer: tuple[int, int] | None,
        settle: Settle,
    ) -> None:
        def settled(code: ErrorCode) -> None:
            if code is _NONE:
                # The records count as in flight during the pauses, so the group stays and a deletion covers them.
                self.commits += len(records)
                self._groups.commit(group, records, -1 if producer is None else producer[0])
                group.offsets.settled(sliced_sparsely(records))
            else:
                group.offsets.settled(records)
                if group.is_nothing and not group.membership.generation:
                    self._groups.forget(group)  # the commit that was to create it has failed
            settle(self._log.confirmed(code))

        group.offsets.appended(records)
        topics = {record.topic for record in records}
        if self._deleted and (refusal := self._end_topics(sorted(topics & self._deleted))) is not _NONE:
            settled(refusal)
            return
        self._topics |= topics
        self._log.append(records, settled, producer=producer, rows=rows, checks_lease=False)

    def delete_offsets(self, request: OffsetDelete) -> OffsetDeleteResponse | asyncio.Future[OffsetDeleteResponse]:
        while True:
            if self._closed:
                return OffsetDeleteResponse(error_code=ErrorCode.NOT_COORDINATOR)
            group = self._groups.get(request.group_id)
            if group is None:
                return OffsetDeleteResponse(error_code=ErrorCode.GROUP_ID_NOT_FOUND)
            before = group.version
            decision = group.decide_delete_offsets(request)
            batches = self._encoded(group, decision.records)
            if not self._closed and group in self._groups and before == group.version:
                break
        if not batches:
            return OffsetDeleteResponse(error_code=decision.error_code, topics=decision.topics)
        answer, settle = self._log.awaited(
            lambda code: OffsetDeleteResponse(error_code=code, topics=decision.topics if code is _NONE else ()),
            timeout_s=self._timeout_s,
        )
        self._append(group, batches, settle)
        return answer

    def delete_group(self, group_id: GroupId) -> ErrorCode | asyncio.Future[ErrorCode]:
        group = self._groups.get(group_id)
        refusal = ErrorCode.GROUP_ID_NOT_FOUND if group is None else group.why_not_delete()
        if group is None or refusal is not _NONE:
            return refusal
        answer, settle = self._log.awaited(lambda code: code, timeout_s=self._timeout_s)
        self._delete(group, settle)
        return answer

    def _delete(self, group: Group, settle: Settle) -> None:
        """Joins and commits are rejected from now on, so that no record can follow the tombstones."""

        def settled(code: ErrorCode) -> None:
            if code is not _NONE:
                group.membership.revive()
            settle(code)

        group.membership.die()
        try:
            batches = self._encoded(group, group.deletion())
        except asyncio.CancelledError:
            settled(ErrorCode.COORDINATOR_NOT_AVAILABLE)
            raise
        self._journal.in_turn(lambda code: self._append(group, batches, settled) if code is _NONE else settled(code))

    # Background jobs

    def expire(self) -> None:
        """Write tombstones for expired offsets and groups, and retry what was refused after the deletion of a topic."""
        self._end_deleted_topics()
        for group in sliced(self._groups):
            if group.offsets:
                group.membership.subscriptions.read()
            now = self._now()
            places, ends = group.expiry(retention_ms=self._retention_ms, now=now)
            if self._closed or not self._log.is_led:
                return
            if group not in self._groups or group.membership.state is GroupState.DEAD:
                continue
            if places or ends:
                _log.info("%s: %d records expire", group.group_id, len(places) + ends, extra={"group": group.group_id})
            if ends:
                self._delete(group, _ignore)
            else:
                self._remove(group, places, partial(group.expired, retention_ms=self._retention_ms, now=now))

    def topics_deleted(self, names: set[str]) -> None:
        if gone := names & self._topics:
            self._deleted |= gone
            self._log.outcomes.add(self._end_deleted_topics)

    def _end_deleted_topics(self) -> None:
        for names in sliced(self._split(sorted(self._deleted))):
            self._end_topics([each for each in names if each in self._deleted])

    def _end_topics(self, names: list[str]) -> ErrorCode:
        """Append the tombstones of these deleted topics. Returns why the log has refused them, or NONE."""
        refusals: list[ErrorCode] = []
        is_appended = False

        def settled(code: ErrorCode) -> None:
            if code is not _NONE and not is_appended:
                refusals.append(code)
                return
            # Whatever the outcome, this shard's log has the records, and later offsets follow them.
            readers: dict[Group, None] = {}
            for name in sliced(names):
                readers.update(dict.fromkeys(self._groups.topic_deleted(name)))
            # Once for each group: an offset stays an orphan until its tombstone is committed.
            self._removals.add(self._remove_orphans, readers)

        if names and not self._closed:
            self._log.append([topic_tombstone(each) for each in names], settled)
        if refusals:
            return refusals[0]
        is_appended = True
        self._deleted.difference_update(names)
        self._topics.difference_update(names)
        return _NONE

    def _remove_orphans(self, groups: Iterable[Group]) -> None:
        for group in sliced(groups):
            self._remove(group, group.offsets.orphans(), group.offsets.orphans)

    def _remove(
        self, group: Group, places: list[TopicPartitionTuple], still_due: Callable[..., list[TopicPartitionTuple]]
    ) -> None:
        """Write tombstones that do not depend on each other. `still_due(among=...)` checks them again after a pause."""
        for some in sliced(self._split(places, group.group_id)):
            if self._closed or group not in self._groups or group.membership.state is GroupState.DEAD:
                return
            if due := still_due(among=some):
                self._append(group, [(group.tombstones(due), None)], _ignore)

    # Tombstones

    def _split(self, items: Sequence[_T], group_id: str = "") -> list[list[_T]]:
        """Runs of items whose tombstones fit in one append. A batch that is too large would be refused every time."""
        fitting = (self._log.append_max_bytes - HEADER_BYTES) // (TOMBSTONE_MAX_BYTES + len(group_id.encode()))
        step = max(1, min(fitting, RECORDS_PER_BATCH))
        return [list(items[start : start + step]) for start in range(0, len(items), step)]

    def _encoded(self, group: Group, records: Sequence[GroupLogRecord]) -> _Batches:
        return [(each, self._log.encoded(each)) for each in self._split(records, group.group_id)]

    def _append(self, group: Group, batches: _Batches, settle: Settle) -> None:
        """`settle` receives NONE once all batches are committed, or else the first error."""
        committed: list[OffsetRecord] = []
        ends_group = False
        errors: list[ErrorCode] = []
        left = len(batches)

        def settled(batch: Sequence[GroupLogRecord], code: ErrorCode) -> None:
            nonlocal left, ends_group
            if code is _NONE:
                committed.extend(offsets := [each for each in batch if isinstance(each, OffsetRecord)])
                ends_group = ends_group or len(offsets) < len(batch)
            else:
                errors.append(code)
            left -= 1
            if not left:
                if ends_group:
                    self._groups.forget(group)
                else:
                    group.offsets.apply(*committed)
                settle(self._log.confirmed(errors[0] if errors else _NONE))

        for batch, rows in batches:
            if errors or self._closed:
                # The group's own tombstone must not follow a gap.
                settled(batch, ErrorCode.NOT_COORDINATOR)
            else:
                self._log.append(batch, partial(settled, batch), rows=rows, checks_lease=False)


def _ignore(_: ErrorCode) -> None:
    """Ignore the result: the next expiry retries."""
