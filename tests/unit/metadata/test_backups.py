"""The newest point never goes back, one restore runs at a time, and only a running one has marked topics."""

import pytest

from raftkafka.metadata import command_codec, snapshot
from raftkafka.metadata.commands import DeleteTopic, NoteSaved
from raftkafka.model.backup import RestoreState, Saved
from raftkafka.model.errors import ErrorCode
from tests.unit.metadata.restoring import create_marked, new_cluster, set_restore

SAVED = Saved(number=1 << 40, point="point", time_ms=1 << 41, complete_ms=1 << 39)
STALE = ErrorCode.INVALID_UPDATE_VERSION


def test_an_earlier_point_is_refused():
    cluster = new_cluster()
    assert cluster.apply(NoteSaved(saved=SAVED)).changes.backup
    cluster.apply(NoteSaved(saved=Saved(number=SAVED.number - 1, point="earlier")), expect=STALE)
    assert cluster.image.backup.saved == SAVED
    cluster.apply(NoteSaved(saved=Saved(number=SAVED.number)))
    assert cluster.image.backup.saved.point == ""


@pytest.mark.parametrize("end", [RestoreState.DONE, RestoreState.CANCELLED])
def test_only_the_running_restore_ends_and_then_another_begins(end):
    cluster = new_cluster()
    cluster.apply(set_restore("first", end), expect=STALE)
    cluster.apply(set_restore("first"))
    for refused in (set_restore("first"), set_restore("second"), set_restore("second", end)):
        cluster.apply(refused, expect=STALE)
    cluster.apply(set_restore("first", end))
    assert (cluster.image.backup.running, cluster.image.backup.restore.state) == (None, end)
    cluster.apply(set_restore("first", end), expect=STALE)
    cluster.apply(set_restore("second"))
    assert cluster.image.backup.running.restore_id == "second"


def test_no_topic_is_marked_without_a_running_restore():
    cluster, end = new_cluster("t"), set_restore(state=RestoreState.DONE)
    cluster.apply(end, expect=ErrorCode.POLICY_VIOLATION)
    cluster.apply(DeleteTopic(topic_id=cluster.image.topic_ids["t"]), end)
    cluster.apply(create_marked("t"), expect=ErrorCode.RESOURCE_NOT_FOUND)


def test_the_commands_and_the_image_come_back_as_they_were():
    cluster, commands = new_cluster(), (NoteSaved(saved=SAVED), set_restore(), create_marked("t"))
    assert command_codec.decode(command_codec.encode(commands)) == commands
    for command in commands:
        cluster.apply(command)
        assert snapshot.decode(snapshot.encode(cluster.image)) == cluster.image
