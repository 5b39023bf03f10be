"""The plan of a topic names the earlier restore point that has its deleted records."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from raftkafka.model.ids import TopicIdPartition
from raftkafka.ports.object_store import BadObjectError
from raftkafka.services.backup.controller import earlier_records

TOPIC = SimpleNamespace(topic_id=b"t" * 16, name="t", mirror=None, partitions=[SimpleNamespace(index=0)])
DAMAGED = "damaged"


async def notes_on(logs):
    """Each restore point has a log's start and end, or None without the topic. They are a second apart."""
    ids = [SimpleNamespace(number=at, time_ms=at * 1000, is_complete=True) for at in range(len(logs))]

    async def point(prefix, point_id):
        log = logs[point_id.number]
        if log == DAMAGED:
            raise BadObjectError(DAMAGED)
        if log is None:
            return SimpleNamespace(id=point_id, image=SimpleNamespace(topics={}), trails={})
        trails = {TopicIdPartition(TOPIC.topic_id, 0): SimpleNamespace(start=log[0], saved_end=log[1])}
        return SimpleNamespace(id=point_id, image=SimpleNamespace(topics={TOPIC.topic_id: TOPIC}), trails=trails)

    backup = SimpleNamespace(prefix="p", ids=ids)
    request = SimpleNamespace(topic="t", allows_partial=False)
    return await earlier_records.notes(SimpleNamespace(point=point), backup, await point("p", ids[-1]), request)


@pytest.mark.parametrize(
    ("logs", "ending"),
    [
        ([None, (0, 5), (0, 9), (7, 9), (7, 12)], "00:00:02.000Z has offsets 0 to 6 of t-0"),
        ([(0, 5), (6, 8), (9, 9), (12, 12)], "00:00:01.000Z has offsets 6 to 7 of t-0"),
        ([DAMAGED, (5, 5)], "earlier points may have them, and rk backup list --all shows their times"),
    ],
)
async def test_the_newest_point_with_deleted_records_is_named(logs, ending):
    (note,) = await notes_on(logs)
    assert note.endswith(ending)


@pytest.mark.parametrize("logs", [[DAMAGED, (0, 5)], [(3, 4), (3, 5)], [DAMAGED, None, None, (3, 5)], [(3, 5)]])
async def test_there_is_no_note_if_no_point_has_more(logs):
    assert await notes_on(logs) == []
