"""The partitions of the members of a team that is too large for each to read all."""

from __future__ import annotations

from raftkafka.coordinators.rules.groups.share import assignor
from raftkafka.coordinators.rules.groups.share.assignor import SEATS_MAX, Subscribed, assignment, crowded_now, is_large
from raftkafka.model.ids import TopicIdPartition

A, B = b"a" * 16, b"b" * 16


def topics(*counts: int) -> list[Subscribed]:
    return [Subscribed(name, name.encode() * 16, count) for name, count in zip("ab", counts, strict=False)]


def places(rows) -> list[tuple[bytes, int]]:
    assert all(each.partitions for each in rows)
    return [(each.topic_id, index) for each in rows for index in each.partitions]


def test_a_team_is_large_once_several_members_exceed_the_seats():
    half = SEATS_MAX // 2
    rows = [(2, (half,), False), (2, (half, 1), True), (1, (4 * SEATS_MAX,), False), (SEATS_MAX + 1, (1,), True)]
    for members, counts, expected in rows:
        assert is_large(members, topics(*counts)) is expected, (members, counts)


def test_a_team_whose_topics_do_not_exist_has_no_partitions():
    assert assignment("m", 0, SEATS_MAX, []) == ()


def test_the_even_parts_alone_cover_each_partition_once(monkeypatch):
    monkeypatch.setattr(assignor, "SEATS_MAX", 2)
    found = [places(assignment("m", rank, 3, topics(4, 2))) for rank in range(3)]
    assert found == [[(A, 0), (A, 3)], [(A, 1), (B, 0)], [(A, 2), (B, 1)]]


def test_each_member_id_selects_a_full_share_of_the_seats(monkeypatch):
    monkeypatch.setattr(assignor, "SEATS_MAX", 120)
    found = [places(assignment(f"m{number}", 19, 20, topics(12))) for number in range(20)]
    assert {len(each) for each in found} == {6}
    assert len(set(map(tuple, found))) > 5


def test_a_crowded_partition_is_added_only_to_its_own_topic_and_only_if_it_exists(monkeypatch):
    monkeypatch.setattr(assignor, "SEATS_MAX", 2)
    crowded = [TopicIdPartition(B, 1), TopicIdPartition(B, 2)]
    assert places(assignment("m", 0, 3, topics(4, 2), crowded)) == [(A, 0), (A, 3), (B, 1)]


def test_a_partition_is_crowded_once_its_records_occupy_half_of_its_readers(monkeypatch):
    for seats, least in ((24, 3), (4, 1)):
        monkeypatch.setattr(assignor, "SEATS_MAX", seats)
        found = crowded_now((), topics(4), lambda key: key.partition)
        assert sorted(each.partition for each in found) == list(range(least, 4))


def test_a_partition_that_stays_crowded_is_listed_once_and_a_calm_one_stays_while_there_is_room(monkeypatch):
    monkeypatch.setattr(assignor, "SEATS_MAX", 4)
    before = (TopicIdPartition(A, 0), TopicIdPartition(A, 1))
    assert crowded_now(before, topics(4), lambda key: key.partition == 1) == before
    assert sorted(crowded_now(before, topics(4), lambda key: key.partition in (1, 2))) == [*before, (A, 2)]
