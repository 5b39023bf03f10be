"""The check in the background finds the objects that a restore point needs and the store has lost."""

from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.model.ids import TopicIdPartition
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.services.backup.controller import object_check
from raftkafka.services.backup.controller.object_check import ObjectCheck
from raftkafka.storage.backup import names
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import Ledger
from raftkafka.storage.backup.trail import ROW, Trail

FIRST, SECOND, LEDGER = names.name_of("p", (1, 1)), names.name_of("p", (1, 2)), names.name_of("p", (1, 9), names.LEDGER)


KEY = TopicIdPartition(b"id", 0)
OLD, NEW = PointId(1, 0, 0, is_complete=True), PointId(2, 1_000, 0, is_complete=True)
EVERYTHING = {FIRST, SECOND, LEDGER, OLD.name("p"), NEW.name("p")}


def point_with(*tokens, kept=(NEW,)):
    """The last extent is empty, and so has no object."""
    sizes = {**dict.fromkeys(tokens, 10), 7: 0}
    rows = b"".join(ROW.pack(False, 1, token, 0, 0, size, 0, token, token + 1, 0) for token, size in sizes.items())
    topic = Mock()
    topic.name = "t"
    return Mock(
        ledger=Ledger(parts=[(1, 9)]),
        trails={KEY: Trail(rows=rows)},
        kept=kept,
        id=kept[-1],
        image=Mock(topics={KEY.topic_id: topic}),
    )


class Checked:
    """A backup with these points, whose store has the objects in `listed`. `meanwhile` is the newest after the listing."""

    def __init__(self, monkeypatch, listed, *points, meanwhile=None):
        monkeypatch.setattr(object_check, "POINT_PAUSE_S", 0)
        monkeypatch.setattr(object_check.runner, "failed", lambda cause, **_: self.causes.append(cause))
        self.causes, self.replace, chain = [], Mock(), Mock(newest=points[-1])

        async def pages(directory):
            chain.newest = meanwhile or chain.newest
            yield [name for name in listed if name.startswith(directory)]

        async def read(prefix, point_id):
            if point_id.name(prefix) not in listed:
                raise BadObjectError("it is missing")
            return next(each for each in points if each.id == point_id)

        self.store = Mock(list=pages, get_versioned=AsyncMock())
        objects = Mock(prefix=lambda: "p", store=self.store)
        made = ObjectCheck(objects, chain, Mock(point=read), replace=self.replace, repair=AsyncMock(), delay_ms=0)
        self.check = made.check


@pytest.mark.parametrize(
    ("lost", "still_needed", "missing"),
    [(None, (1, 2), None), (FIRST, (1, 2), {FIRST}), (LEDGER, (1, 2), {LEDGER}), (FIRST, (2, 3), None)],
)
async def test_only_objects_that_were_needed_throughout_the_listing_are_replaced(
    monkeypatch, lost, still_needed, missing
):
    backup = Checked(monkeypatch, EVERYTHING - {lost}, point_with(1, 2), meanwhile=point_with(*still_needed))
    await backup.check()
    assert [each.args for each in backup.replace.call_args_list] == ([("p", missing)] if missing else [])
    assert bool(backup.causes) == (lost is not None)


@pytest.mark.parametrize(
    ("lost", "said"), [(FIRST, "they lack records of t-0"), (OLD.name("p"), "1 cannot be read at all")]
)
async def test_a_loss_of_an_older_point_is_named_unless_that_is_dropped_meanwhile(monkeypatch, lost, said):
    points = point_with(1, 2, kept=(OLD,)), point_with(2, kept=(OLD, NEW))
    backup = Checked(monkeypatch, EVERYTHING - {lost}, *points)
    await backup.check()
    (cause,) = backup.causes
    assert f"{lost}, which 1 of 2 restore points need (from 1970-01-01T00:00:00.000Z to 1970-01-01T00:00:00" in cause
    assert said in cause
    backup.replace.assert_not_called()

    backup.store.get_versioned.side_effect = StoreError("it is down")
    await backup.check()
    assert backup.causes == [cause, cause]

    backup = Checked(monkeypatch, EVERYTHING - {lost}, *points, meanwhile=point_with(2))
    await backup.check()
    assert backup.causes == []


async def test_a_store_that_is_not_mounted_has_lost_nothing(monkeypatch):
    backup = Checked(monkeypatch, (), point_with(1, 2))
    backup.store.get_versioned.return_value = None
    await backup.check()
    backup.replace.assert_not_called()
    assert backup.causes == []
