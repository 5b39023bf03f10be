"""Share groups: their records in `__consumer_offsets`, and the snapshots and changes that these hold."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Final

from raftkafka.coordinators.rules.groups.share import records
from raftkafka.coordinators.rules.groups.share.records import (
    ChangePlace,
    Kind,
    Profile,
    ShareRecord,
    StoredChange,
    StoredState,
)
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.rules.shares.losses import Losses
from raftkafka.coordinators.rules.shares.spans import Span, State
from raftkafka.model.ids import GroupId, LeaderEpoch, PartitionIndex, TopicId, TopicIdPartition
from raftkafka.model.share_snapshots import applied
from tests.compatibility.formats.groups import key_and_value, write_record
from tests.compatibility.formats.kinds import Format

_FIRST: Final = 5_000_000_000
_RANGES: Final = (
    (_FIRST, _FIRST + 70_000, 0, 1, False),
    (_FIRST + 70_002, _FIRST + 70_002, 3, 2, False),
    (_FIRST + 70_003, _FIRST + 70_004, 4, 25, False),
    (_FIRST + 70_006, _FIRST + 70_006, 0, 3, True),
)
"""First and last offset, state, deliveries, and whether the records have crashed."""
_NEXT: Final = _FIRST + 70_009
_LOSSES: Final = (5_000_000_001, 5_000_000_002, 5_000_000_003)


def _read_record(content: bytes, _: Any) -> Any:
    key, value = key_and_value(content)
    found = records.decode_key(key)
    assert found is not None
    return found if value is None else replace(found, value=records.decode_value(found.kind, value))


def _records() -> dict[str, Any]:
    place, epoch = TopicIdPartition(TopicId(bytes(range(16))), PartitionIndex(70_002)), LeaderEpoch(70_003)
    profile = Profile(rack_id="rack-3", client_id="client-4", client_host="/192.0.2.5", topics=frozenset({"a", "b"}))
    state = StoredState(leader_epoch=epoch, claim="claim-4", number=5_000_000_005, snapshot=b"snapshot-6")
    change = StoredChange(
        leader_epoch=epoch, claim="claim-4", number=5_000_000_006, base=5_000_000_005, content=b"change-7"
    )
    rows: dict[str, Any] = {
        "Epoch": (Kind.EPOCH, None, 70_002),
        "Member": (Kind.MEMBER, "member-2", profile),
        "Topic": (Kind.TOPIC, place.topic_id, 70_002),
        "State": (Kind.STATE, place, state),
        "Change": (Kind.CHANGE, ChangePlace(*place, 70_008), change),
        "Change, deleted": (Kind.CHANGE, ChangePlace(*place, 70_008), None),
    }
    return {
        name: ShareRecord(kind=kind, group_id=GroupId("group-1"), subject=subject, value=value)
        for name, (kind, subject, value) in rows.items()
    }


def _spans(ranges: Any) -> list[Span]:
    return [
        Span(first, last, State(state), deliveries, 1, has_crashed=has_crashed)
        for first, last, state, deliveries, has_crashed in ranges
    ]


def _write_snapshot(value: Any) -> bytes:
    next_offset, epoch, losses, ranges = value
    return snapshot.encode(next_offset, _spans(ranges), epoch, Losses(*losses))


def _read_snapshot(content: bytes, _: Any) -> Any:
    found = snapshot.summary(content)
    ranges = [(s.first, s.last, int(s.state), s.deliveries, s.has_crashed) for s in snapshot.spans_of(content)]
    return found.next_offset, found.leader_epoch, tuple(found.losses), tuple(ranges)


def _snapshots() -> dict[str, Any]:
    return {
        "Reset": (_NEXT, -1, (0, 0, 0), ()),
        "Version 0": (_NEXT, 70_001, (0, 0, 0), _RANGES),
        "Version 1": (_NEXT, 70_001, _LOSSES, _RANGES),
    }


def _write_change(value: Any) -> bytes:
    _, changed, (next_offset, epoch, losses, ranges) = value
    spans = Deliveries(next_offset, _spans(ranges)).spans
    return snapshot.encode_change(next_offset, spans, changed, epoch, Losses(*losses))


def _read_change(content: bytes, value: Any) -> Any:
    before, changed, _ = value
    return before, changed, _read_snapshot(applied(_write_snapshot(before), content) or b"", None)


def _changes() -> dict[str, Any]:
    before = (_NEXT, 70_001, (0, 0, 0), _RANGES)
    ranges = ((_FIRST + 2, _FIRST + 70_000, 0, 1, False), *_RANGES[1:], (_NEXT, _NEXT + 1, 3, 1, False))
    changed = ((_FIRST, _FIRST + 1), (_NEXT, _NEXT + 2))
    return {
        "Version 0": (before, changed, (_NEXT + 3, 70_002, (0, 0, 0), ranges)),
        "Version 1": (before, changed, (_NEXT + 3, 70_002, _LOSSES, ranges)),
    }


_EFFECT: Final = "share groups repeat finished records or lose unfinished ones with an upgrade"

FORMATS: Final = (
    Format(
        name="share-group-records",
        head="Records of share groups, laid out as in group-records.txt",
        effect=_EFFECT,
        more=_records,
        write=write_record,
        read=_read_record,
        names={**vars(records), "frozenset": frozenset},
    ),
    Format(
        name="share-snapshots",
        head="Snapshots of share-partitions: next offset, leader epoch, losses, ranges",
        effect=_EFFECT,
        more=_snapshots,
        write=_write_snapshot,
        read=_read_snapshot,
        names={},
    ),
    Format(
        name="share-changes",
        head="Changes of share-partitions: the snapshot before, the offsets that have changed, the snapshot after",
        effect=_EFFECT,
        more=_changes,
        write=_write_change,
        read=_read_change,
        names={},
    ),
)
