"""Rebuilds groups by replaying a partition of `__consumer_offsets`.

Pure. The last record of each key wins; a tombstone deletes the key. A group that has both a classic record
and a group epoch has the kind of the later one, because compaction may have removed the tombstone between them.
"""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.coordinators.rules.groups.classic import restoring
from raftkafka.coordinators.rules.groups.consumer import codec
from raftkafka.coordinators.rules.groups.consumer.loading import Key, restored
from raftkafka.coordinators.rules.groups.consumer.values import ConsumerRecord, Kind
from raftkafka.coordinators.rules.groups.effects import GroupLimits, Now
from raftkafka.coordinators.rules.groups.live_topics import WITHOUT_METADATA, LiveTopics
from raftkafka.coordinators.rules.groups.records import (
    GroupLogRecord,
    GroupRecord,
    OffsetRecord,
    StoredGroup,
    decode,
    is_topic_tombstone,
)
from raftkafka.coordinators.rules.groups.share import loading as share_loading
from raftkafka.coordinators.rules.groups.share import records as share_records
from raftkafka.coordinators.rules.groups.share.records import ShareRecord
from raftkafka.coordinators.rules.groups.table import GroupTable
from raftkafka.model.errors import ProtocolError
from raftkafka.model.ids import NO_TOPIC_ID, GroupId, TopicId
from raftkafka.model.slices import sliced


class LoadedGroups:
    """Fed with records in the order of the log. `unreadable` counts those that are unrecognized or damaged.

    `session_timeout_of` returns the session timeout of a consumer group, in milliseconds. Without it, the records of
    such groups are skipped. `share_timeout_of` does the same for share groups. `leftovers` are the tombstones of the keys that no group uses.
    `offsets_topic_id` is the id of the topic that is read.
    """

    def __init__(
        self,
        limits: GroupLimits,
        session_timeout_of: Callable[[GroupId], int] | None = None,
        share_timeout_of: Callable[[GroupId], int] | None = None,
        *,
        live: LiveTopics = WITHOUT_METADATA,
        offsets_topic_id: TopicId = NO_TOPIC_ID,
    ) -> None:
        self._offsets_topic_id = offsets_topic_id
        self._readers: dict[str, set[GroupId]] = {}
        """By topic, the groups with offsets that have no id. A topic's tombstone must find these."""
        self._share_timeout_of = share_timeout_of
        self._shares: dict[GroupId, dict[share_loading.Key, bytes]] = {}
        self.leftovers: list[GroupLogRecord] = []
        self._session_timeout_of = session_timeout_of
        self._consumers: dict[GroupId, dict[Key, bytes]] = {}
        self._is_classic: dict[GroupId, bool] = {}
        self.unreadable = 0
        self.offsets = 0
        self._stored: dict[GroupId, StoredGroup] = {}
        self._table = GroupTable(limits, live)

    @property
    def topics_without_ids(self) -> list[str]:
        """The topics that may have live offsets without an id."""
        return list(self._readers)

    def feed(self, key: bytes | None, value: bytes | None, producer_id: int = -1) -> None:
        """`producer_id` identifies the record's transaction; -1 if it has none."""
        try:
            record = decode(key or b"", value, self._offsets_topic_id)
            if record is None and self._session_timeout_of is not None:
                self._feed_consumer(codec.decode_key(key or b""), value)
            if record is None and self._share_timeout_of is not None:
                self._feed_share(share_records.decode_key(key or b""), value)
        except ProtocolError:
            self.unreadable += 1
            return
        if record is None:
            return
        if isinstance(record, OffsetRecord) and is_topic_tombstone(record):
            for group_id in sliced(self._readers.pop(record.topic, ())):
                self._table.made(group_id).offsets.cancel(record.topic)
        elif isinstance(record, OffsetRecord):
            if record.value is not None and record.value.topic_id == NO_TOPIC_ID:
                self._readers.setdefault(record.topic, set()).add(record.group_id)
            self._table.commit(self._table.made(record.group_id), (record,), producer_id)
        elif record.value is not None:
            self._stored[record.group_id] = record.value
            self._is_classic[record.group_id] = True
        else:
            self._stored.pop(record.group_id, None)

    def _feed_consumer(self, key: ConsumerRecord | None, value: bytes | None) -> None:
        """Most values are replaced by later ones, so they are decoded only at the end."""
        if key is None:
            return
        if value is not None:
            self._consumers.setdefault(key.group_id, {})[key.kind, key.subject] = value
            if key.kind is Kind.EPOCH:
                self._is_classic[key.group_id] = False
        elif (values := self._consumers.get(key.group_id)) is not None:
            values.pop((key.kind, key.subject), None)
            if not values:
                del self._consumers[key.group_id]

    def _feed_share(self, key: ShareRecord | None, value: bytes | None) -> None:
        if key is not None and value is not None:
            self._shares.setdefault(key.group_id, {})[key.kind, key.subject] = value
        elif key is not None and (values := self._shares.get(key.group_id)) is not None:
            values.pop((key.kind, key.subject), None)
            if not values:
                del self._shares[key.group_id]

    def end_transaction(self, producer_id: int, *, commits: bool) -> None:
        self._table.end_transaction(producer_id, commits=commits)

    def groups(self, now: Now) -> GroupTable:
        """All loaded groups, with fresh sessions for their members. May pause."""
        table = self._table
        consumers = {each for each, raw in sliced(self._consumers.items()) if self._restore(each, raw, now)}
        for group_id, stored in sliced(self._stored.items()):
            table.made(group_id).membership = restoring.restored(table.limits, stored, now)
        consumers |= {each for each, raw in sliced(self._shares.items()) if self._restore_share(each, raw, now)}
        for group in sliced(table):
            if self._stored.pop(group.group_id, None) is None and not group.offsets and group.group_id not in consumers:
                table.forget(group)
            self.offsets += len(group.offsets)
        return table

    def _restore(self, group_id: GroupId, raw: dict[Key, bytes], now: Now) -> bool:
        """Returns whether the group is a consumer group."""
        assert self._session_timeout_of is not None
        used: set[Key] = set()
        if (Kind.EPOCH, None) in raw and not (group_id in self._stored and self._is_classic[group_id]):
            values = {key: self._decoded(codec.decode_value, key[0], value) for key, value in sliced(raw.items())}
            membership, used = restored(group_id, values, self._session_timeout_of(group_id), now)
            self._table.made(group_id).membership = membership
            if self._stored.pop(group_id, None) is not None:
                self.leftovers.append(GroupRecord(group_id=group_id, value=None))
        self.leftovers += [
            ConsumerRecord(kind=kind, group_id=group_id, subject=subject)
            for kind, subject in sliced(raw)
            if (kind, subject) not in used
        ]
        return bool(used)

    def _restore_share(self, group_id: GroupId, raw: dict[share_loading.Key, bytes], now: Now) -> bool:
        """Returns whether the group is a share group."""
        assert self._share_timeout_of is not None
        values = {key: self._decoded(share_records.decode_value, key[0], value) for key, value in sliced(raw.items())}
        membership, unused = share_loading.restored(group_id, values, self._share_timeout_of(group_id), now)
        self.leftovers += [ShareRecord(kind=kind, group_id=group_id, subject=subject) for kind, subject in unused]
        if membership is not None:
            self._table.made(group_id).membership = membership
        return membership is not None

    def _decoded[K, V](self, decode_value: Callable[[K, bytes], V], kind: K, raw: bytes) -> V | None:
        try:
            return decode_value(kind, raw)
        except ProtocolError:
            self.unreadable += 1
            return None
