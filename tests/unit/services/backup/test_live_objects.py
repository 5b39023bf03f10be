"""Garbage collection keeps every object that a restore point needs or may come to need (O9)."""

from types import SimpleNamespace

from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.tiers import NO_HEAD, Head
from raftkafka.services.backup.controller.live_objects import LiveObjects
from raftkafka.storage.backup import names
from raftkafka.storage.backup.points import Ledger, Point
from tests.unit.storage.backup.trails import trail

HEAD = Head(generation=4, manifest="oldest.manifest", end=10)
SAVED = TopicIdPartition(b"saved", 0)


def point_id(number, token=0):
    return names.PointId(number=number, time_ms=1_000, token=token, is_complete=True)


def image(*topic_ids):
    return SimpleNamespace(topics=set(topic_ids))


def backup():
    """It keeps the restore points 5 and 7. The older one has the floor 3, and needs three objects of generation 1."""
    oldest = Point(
        floor=3,
        kept=[point_id(4), point_id(5)],
        departed={},
        committing=(),
        ledger=Ledger(parts=[(1, 99)]),
        trails={SAVED: trail(10, 30, head=HEAD)},
        image=image(b"saved"),
    )
    newest = oldest._replace(
        floor=6,
        kept=[point_id(5), point_id(7)],
        departed={b"deleted": None},
        ledger=Ledger(),
        trails={SAVED: trail(30, 40, head=Head(generation=9))},
        image=image(b"saved", b"young"),
    )
    return LiveObjects("p", last_number=7, oldest=oldest, newest=newest, coming=[image(), image(b"coming")])


def test_a_restore_point_is_garbage_once_the_newest_one_does_not_list_it():
    """One with a later number may be on its way. Another controller may have used the last number too."""
    stay = [point_id(5), point_id(7), point_id(8)]
    garbage = [each.name("p") for each in (point_id(4), point_id(6), point_id(7, token=1))]
    assert backup().garbage([*garbage, *[each.name("p") for each in stay]]) == garbage


def test_an_object_below_the_oldest_floor_is_garbage_unless_that_restore_point_needs_it():
    stay = [names.name_of("p", each) for each in [(1, 10), (1, 20), (3, 0), (8, 0)]]
    stay += [names.name_of("p", (1, 99), names.LEDGER), "p/backup/notes.txt", "points/p/notes.txt"]
    garbage = [names.name_of("p", each) for each in [(1, 0), (1, 30), (2, 10)]]
    assert backup().garbage([*stay, *garbage]) == garbage


def test_without_a_restore_point_only_the_objects_of_the_next_ones_stay():
    live = LiveObjects("p", last_number=7, oldest=None, newest=None, coming=[image(b"saved")])
    garbage = [point_id(7).name("p"), names.name_of("p", (7, 0))]
    assert live.garbage([*garbage, point_id(8).name("p"), names.name_of("p", (8, 0))]) == garbage
    assert live.heads(SAVED) == [NO_HEAD]


def test_a_remote_log_stays_from_the_head_of_the_oldest_restore_point():
    assert backup().heads(SAVED) == [HEAD]


def test_a_partition_that_only_later_restore_points_have_keeps_its_whole_remote_log():
    live = backup()
    for topic_id in (b"saved", b"young", b"deleted", b"coming"):
        assert live.heads(TopicIdPartition(topic_id, 1)) == [NO_HEAD], topic_id
    assert live.heads(TopicIdPartition(b"forgotten", 0)) == []


def test_only_the_directories_of_this_cluster_are_searched():
    assert sorted(backup().directories) == ["p/backup", "points/p"]
