"""Writes the offsets of one shard, and the tombstones of offsets and groups.

Invariants: no pause lies between the last check of a change and its appends, and a committed change becomes
visible in one step. No reader depends on the *corrections*, which follow in the background: a tombstone for each offset of
a deleted topic, the topic's id for each offset that was stored without one, and the start of each added partition.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Final

from raftkafka.broker.backlog import Backlog
from raftkafka.coordinators.common.log import CoordinatorLog, Encoded, Settle
from raftkafka.coordinators.groups.journal import Journal
from raftkafka.coordinators.rules.groups.effects import GroupState, Now
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.coordinators.rules.groups.offsets import TopicPartitionTuple
from raftkafka.coordinators.rules.groups.records import CommittedOffset, GroupLogRecord, OffsetRecord
from raftkafka.coordinators.rules.groups.table import GroupTable
from raftkafka.model.api.committed_offsets import OffsetDelete, OffsetDeleteResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import GroupId
from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.model.topics import NAME_MAX_CHARS
from raftkafka.record.build import RECORD_OVERHEAD_MAX
from raftkafka.record.header import HEADER_BYTES
from raftkafka.settings.values import GroupSettings

_log = logging.getLogger("raftkafka.groups")

RECORDS_PER_BATCH: Final = 500
"""Maximum number of tombstones or corrections per append."""
TOMBSTONE_MAX_BYTES: Final = RECORD_OVERHEAD_MAX + NAME_MAX_CHARS + 10
"""Without the group id. The key also has a version, two lengths and a partition."""
VALUE_MAX_BYTES: Final = 80
"""Of an offset, without its metadata."""
RETRY_S: Final = 1.0
"""The delay after the log has refused a correction."""

_NONE: Final = ErrorCode.NONE
_PASSING: Final = (ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.NOT_COORDINATOR)
"""The refusals that end when replicas or the lease return."""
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
        self._changed: set[str] = set()
        """The names of deleted and grown topics whose offsets are yet to be searched for."""
        self._closed = False
        self._retry: asyncio.TimerHandle | None = None
        self._corrections = Backlog()
        self._corrections.add(self._correct)

    def close(self) -> None:
        self._closed = True
        if self._retry is not None:
            self._retry.cancel()

    # Requests

    def commit(
        self,
        group: Group,
        records: Sequence[OffsetRecord],
        rows: Encoded,
        producer: tuple[int, int] | None,
        settle: Settle,
        *,
        is_brief: bool = False,
    ) -> None:
        """For `is_brief`, see `CoordinatorLog.append`. It needs few records and no `producer`."""

        def settled(code: ErrorCode) -> None:
            if code is _NONE:
                # The records count as in flight during the pauses, so the group stays and a deletion covers them.
                self.commits += len(records)
                self._groups.commit(group, records, -1 if producer is None else producer[0])
                group.offsets.settled(records if is_brief else sliced_sparsely(records))
            else:
                group.offsets.settled(records)
                if group.is_nothing and not group.membership.generation:
                    self._groups.forget(group)  # the commit that was to create it has failed
            settle(self._log.confirmed(code))

        group.offsets.appended(records)
        self._log.append(records, settled, producer=producer, rows=rows, checks_lease=False, is_brief=is_brief)

    def delete_offsets(self, request: OffsetDelete) -> OffsetDeleteResponse | asyncio.Future[OffsetDeleteResponse]:
        while True:
            if self._closed:
                return OffsetDeleteResponse(error_code=ErrorCode.NOT_COORDINATOR)
            group = self._groups.get(request.group_id)
            if group is None:
                return OffsetDeleteResponse(error_code=ErrorCode.GROUP_ID_NOT_FOUND)
            # While the other offsets do not know a partition, its start would replace the deleted offset.
            for name in sliced(sorted({each.name for each in request.topics})):
                self._store_starts(group, name)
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
        """Write tombstones for expired offsets and groups, and the corrections that had to wait."""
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
        self._correct()

    def _remove(
        self, group: Group, places: list[TopicPartitionTuple], still_due: Callable[..., list[TopicPartitionTuple]]
    ) -> None:
        """Write tombstones that do not depend on each other. `still_due(among=...)` checks them again after a pause."""
        for some in sliced(self._split(places, group.group_id)):
            if self._closed or group not in self._groups or group.membership.state is GroupState.DEAD:
                return
            if due := still_due(among=some):
                self._append(group, [(group.tombstones(due), None)], _ignore)

    # Corrections

    def topics_changed(self, names: set[str]) -> None:
        def search(_: ErrorCode) -> None:
            self._changed |= names
            self._corrections.add(self._correct_changed)

        # The last offsets of these topics may still be in flight.
        self._log.when_committed(search)

    def _correct_changed(self) -> None:
        """The changes that come during one search share the next one."""
        names, self._changed = self._changed, set()
        if names:
            self._correct(names)

    def _correct(self, names: set[str] | None = None) -> None:
        """Write the corrections of these topics, or of all."""
        for group in sliced(self._groups):
            topics = group.offsets.topics if names is None else group.offsets.topics & names
            for topic in sliced(sorted(topics)):
                self._store_starts(group, topic)
            places = [each for topic in sliced(sorted(topics)) for each in group.offsets.places_in(topic)]
            for start in sliced(range(0, len(places), RECORDS_PER_BATCH)):
                if self._closed or self._retry is not None:
                    return
                self._write_corrections(group, group.offsets.corrections(places[start : start + RECORDS_PER_BATCH]))

    def _store_starts(self, group: Group, topic: str) -> None:
        """Write the starts that the group lacks in a grown topic, and behind them its offsets with the new size."""
        offsets = group.offsets
        if (growth := offsets.live.growth_of(topic)) is None:
            return
        starts, places = offsets.missing_starts(topic), offsets.places_in(topic)
        is_complete = True
        for some in sliced(self._split(list(starts), group.group_id)):
            if (
                offsets.live.growth_of(topic) != growth
                or offsets.known_partitions(topic, growth) >= growth.partition_count
            ):
                return  # another call has done the work during a pause, or will do it
            missing = [each for each in some if offsets.get(topic, each) is None]
            # A start must not replace an offset that is changing, and it is still needed if that change fails.
            due = [((topic, each), starts[each]) for each in missing if not offsets.is_changing(topic, each)]
            is_complete = self._write_corrections(group, due) and is_complete and len(due) == len(missing)
        for among in sliced(self._split(places, group.group_id)):
            if is_complete and offsets.live.growth_of(topic) == growth:
                self._write_corrections(group, offsets.knowing(growth, among))

    def _write_corrections(
        self, group: Group, changes: Iterable[tuple[TopicPartitionTuple, CommittedOffset | None]]
    ) -> bool:
        """Returns whether the log has taken all of them. Never pauses."""
        if self._closed or group not in self._groups or group.membership.state is GroupState.DEAD:
            return False
        records = [
            OffsetRecord(group_id=group.group_id, topic=topic, partition=partition, value=value)
            for (topic, partition), value in changes
        ]
        codes: list[ErrorCode] = []

        def settled(code: ErrorCode) -> None:
            codes.append(code)
            self._retry_if_refused(code)

        sizes = [VALUE_MAX_BYTES + len(each.value.metadata.encode()) for each in records if each.value is not None]
        for batch in self._split(records, group.group_id, value_bytes=max(sizes, default=0)):
            self._append(group, [(batch, None)], settled)
        return not any(codes)

    def _retry_if_refused(self, code: ErrorCode) -> None:
        if code in _PASSING and self._retry is None and not self._closed:
            self._retry = asyncio.get_running_loop().call_later(RETRY_S, self._correct_again)

    def _correct_again(self) -> None:
        self._retry = None
        self._corrections.add(self._correct)

    # Appends

    def _split[T](self, items: Sequence[T], group_id: str, *, value_bytes: int = 0) -> list[list[T]]:
        """Runs of items whose records fit in one append. A batch that is too large would be refused every time."""
        record_bytes = TOMBSTONE_MAX_BYTES + len(group_id.encode()) + value_bytes
        fitting = (self._log.append_max_bytes - HEADER_BYTES) // record_bytes
        step = max(1, min(fitting, RECORDS_PER_BATCH))
        return [list(items[start : start + step]) for start in range(0, len(items), step)]

    def _encoded(self, group: Group, records: Sequence[GroupLogRecord]) -> _Batches:
        return [(each, self._log.encoded(each)) for each in self._split(records, group.group_id)]

    def _append(self, group: Group, batches: _Batches, settle: Settle) -> None:
        """`settle` receives NONE once all batches are committed, or else the first error."""
        in_flight = [each for batch, _ in batches for each in batch if isinstance(each, OffsetRecord)]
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
                group.offsets.settled(in_flight)
                if ends_group:
                    self._groups.forget(group)
                else:
                    group.offsets.apply(*committed)
                settle(self._log.confirmed(errors[0] if errors else _NONE))

        # Until they are applied, no correction may follow these records.
        group.offsets.appended(in_flight)
        for batch, rows in batches:
            if errors or self._closed:
                # The group's own tombstone must not follow a gap.
                settled(batch, ErrorCode.NOT_COORDINATOR)
            else:
                self._log.append(batch, partial(settled, batch), rows=rows, checks_lease=False)


def _ignore(_: ErrorCode) -> None:
    """Ignore the result: the next expiry retries."""
