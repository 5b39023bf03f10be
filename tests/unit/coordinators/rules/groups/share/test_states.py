"""The stored states of a share group's partitions: claims, whole states and changes, and what loading makes of them."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.coordinators.rules.groups.share.chain import RECORD_BYTES
from raftkafka.coordinators.rules.groups.share.loading import restored
from raftkafka.coordinators.rules.groups.share.membership import ShareMembership
from raftkafka.coordinators.rules.groups.share.records import ChangePlace, Kind, Profile, StoredState
from raftkafka.model.api.share_state import ShareStateResult, ShareStateRow
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.share_snapshots import HEADS, RANGE
from tests.unit.coordinators.rules.groups.consumer.groups import NOW

E = ErrorCode
TOPIC = b"t" * 16
PLACE = TopicIdPartition(TOPIC, 0)


def snapshot(ranges: int, *, next_offset: int = 1_000) -> bytes:
    rows = b"".join(RANGE.pack(2 * number, 1, 0, 1) for number in range(ranges))
    return HEADS[1].pack(1, 0, next_offset, ranges, 0, 1, 0, 0, 0) + rows


class Stored:
    """A group that knows one topic, whose first partition has the claim "c". `log` is its compacted log."""

    def __init__(self, ranges: int | None = None) -> None:
        self.group, self.log, self.ranges = ShareMembership("g"), {}, ranges
        self.group.raise_epoch("it is new", NOW)
        self.group.states.know(TOPIC, 2)
        self.exchange()
        if ranges is not None:
            self.exchange(claim="c", number=1, snapshot=snapshot(ranges))

    @property
    def state(self) -> StoredState:
        return self.group.states.get(*PLACE)

    def exchange(self, **row) -> ShareStateResult:
        asked = ShareStateRow(**{"group_id": "g", "topic_id": TOPIC, "partition": 0, "leader_epoch": 4, **row})
        result = self.group.states.exchange(asked, lambda: "c", b"from the start")
        self.write()
        return result

    def change(self, **row) -> ErrorCode:
        """The change has only a head."""
        base = self.state.number
        head = snapshot(self.ranges, next_offset=1_000 + base)[: HEADS[1].size]
        return self.exchange(**{"claim": "c", "number": base + 1, "base": base, "snapshot": head, **row}).error_code

    def write(self) -> None:
        self.written = self.group.take_records()
        self.log |= {(each.kind, each.subject): each.value for each in self.written}
        self.log = {key: value for key, value in self.log.items() if value is not None}

    def kinds_of(self, changes: int) -> str:
        """A letter for each record of so many changes: C for a change, and S for a whole state."""
        letters = ""
        for _ in range(changes):
            assert self.change() is E.NONE
            letters += "".join(each.kind.name[0] for each in self.written if each.value is not None)
            assert restored("g", self.log, 1, NOW)[0].states.get(*PLACE) == self.state
        return letters


def test_a_claim_is_stored_and_needs_a_known_topic_and_no_older_leader_epoch():
    stored = Stored()
    assert stored.log[Kind.STATE, PLACE] == StoredState(leader_epoch=4, claim="c", number=0, snapshot=b"")
    for row, code in (
        ({"topic_id": b"u" * 16}, E.UNKNOWN_TOPIC_OR_PARTITION),
        ({"leader_epoch": 3}, E.FENCED_LEADER_EPOCH),
    ):
        assert (stored.exchange(**row), stored.written) == (ShareStateResult(error_code=code), [])
    assert stored.exchange() == ShareStateResult(claim="c")


def test_only_a_partition_beyond_the_first_count_begins_at_its_start():
    stored = Stored()
    stored.group.states.know(TOPIC, 9)
    assert [stored.exchange(partition=each).snapshot for each in (1, 2)] == [b"", b"from the start"]
    assert not stored.group.states.is_added(b"u" * 16, 0)


def test_a_row_with_a_claim_stores_only_a_newer_snapshot_of_a_claimed_partition():
    stored = Stored(ranges=0)
    rows = [
        ({"number": 2}, E.NONE),
        ({"number": 1, "snapshot": b"repeated"}, E.NONE),
        ({"number": 2, "snapshot": b"new", "partition": 1}, E.FENCED_STATE_EPOCH),
        ({"number": 2, "snapshot": b"new", "claim": "other"}, E.FENCED_STATE_EPOCH),
    ]
    for row, code in rows:
        assert (stored.exchange(**{"claim": "c", **row}), stored.written) == (ShareStateResult(error_code=code), []), (
            row
        )
    assert stored.state == StoredState(leader_epoch=4, claim="c", number=1, snapshot=snapshot(0))


def test_a_reset_voids_the_claim_but_still_fences_older_leaders():
    stored = Stored(ranges=0)
    for partition in (0, 1):
        stored.group.states.reset(TOPIC, partition, b"reset")
    stored.write()
    assert [each.value for each in stored.written] == [
        StoredState(leader_epoch=epoch, claim="", number=0, snapshot=b"reset") for epoch in (4, -1)
    ]


def test_a_change_that_does_not_fit_the_state_stores_nothing():
    stored = Stored(ranges=10)
    before = stored.state
    for row in ({"base": 2, "number": 3}, {"snapshot": b"malformed"}, {"snapshot": snapshot(0)}):
        assert (stored.change(**row), stored.written, stored.state) == (E.OUT_OF_ORDER_SEQUENCE_NUMBER, [], before)


def test_changes_are_written_until_they_would_take_four_times_the_state():
    assert 4 * len(snapshot(10)) == 4 * (RECORD_BYTES + HEADS[1].size), "four changes take exactly that"
    assert Stored(ranges=10).kinds_of(10) == "CCCCS" * 2
    assert Stored(ranges=9).kinds_of(4) == "CCCS"
    assert Stored(ranges=0).kinds_of(3) == "CSC"


def test_the_keys_of_changes_are_used_again_and_go_when_the_state_shrinks():
    stored = Stored(ranges=10)
    stored.kinds_of(9)
    for number, (content, keys) in enumerate(((snapshot(10), 4), (snapshot(5), 2), (b"short", 0)), start=50):
        stored.exchange(claim="c", number=number, snapshot=content)
        assert [subject.sequence for kind, subject in stored.log if kind is Kind.CHANGE] == list(range(keys))
    stored.group.states.forget(TOPIC)
    assert [each.kind for each in stored.group.take_records()] == [Kind.TOPIC, Kind.STATE]


@pytest.mark.parametrize("is_loaded", [False, True])
def test_a_forgotten_topic_leaves_no_key_and_no_claim(is_loaded):
    stored = Stored(ranges=10)
    stored.kinds_of(2)
    if is_loaded:
        stored.group, _ = restored("g", stored.log, 1, NOW)
    stored.group.states.forget(TOPIC)
    stored.write()
    assert [each.kind for each in stored.written] == [Kind.TOPIC, Kind.STATE, Kind.CHANGE, Kind.CHANGE]
    assert (list(stored.log), stored.exchange(claim="c").error_code) == ([(Kind.EPOCH, None)], E.FENCED_STATE_EPOCH)
    assert stored.exchange().error_code is E.UNKNOWN_TOPIC_OR_PARTITION
    stored.group.states.know(TOPIC, 1)
    stored.exchange()
    assert [each.kind for each in stored.written] == [Kind.TOPIC, Kind.STATE]


def test_loading_applies_the_changes_up_to_the_first_that_does_not_follow():
    stored = Stored(ranges=10)
    stored.kinds_of(3)
    keys = [(Kind.CHANGE, ChangePlace(*PLACE, sequence)) for sequence in range(3)]
    second = stored.log[keys[1]]
    rows = [
        (second, 4, []),
        (None, 2, keys[1:]),
        (replace(second, claim="earlier"), 2, keys[1:]),
        (replace(second, base=1), 2, keys[1:]),
    ]
    for value, number, unused in rows:
        group, found = restored("g", stored.log | {keys[1]: value}, 1, NOW)
        assert (group.states.get(*PLACE).number, found) == (number, unused), value


def test_loading_gives_members_a_session_and_leaves_unreadable_values_over():
    member, topic, state = (Kind.MEMBER, "m"), (Kind.TOPIC, TOPIC), (Kind.STATE, PLACE)
    log = Stored().log | {member: Profile(topics=frozenset("t"))}
    group, unused = restored("g", log, 5_000, NOW)
    assert (group.generation, group.due_s, list(group.by_id), unused, group.take_records()) == (2, 5, ["m"], [], [])
    for key, expected in ((member, [member]), (state, [state]), (topic, [topic, state])):
        assert restored("g", log | {key: None}, 1, NOW)[1] == expected
    assert restored("g", log | {(Kind.EPOCH, None): None}, 1, NOW) == (None, list(log))
