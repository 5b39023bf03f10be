"""What a restore derives by itself: the room on the disks, the limits of retention, and the pieces of a repaired log."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from raftkafka.model.api.log_dirs import DescribedLogDir, LogDirPartition
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.tiers import Head
from raftkafka.services.backup.controller import restore_gaps
from raftkafka.services.backup.controller.restore_forecast import Target
from raftkafka.services.backup.controller.restore_retention import raised_limits
from raftkafka.services.backup.controller.restore_room import Room
from raftkafka.services.backup.reader import BackupReader
from raftkafka.storage.backup.trail import Trail
from raftkafka.storage.tier.formats import Block, Entry

KEY = TopicIdPartition(b"0123456789abcdef", 0)
TOPIC = SimpleNamespace(name="t", topic_id=KEY.topic_id, partitions=[SimpleNamespace(index=0)])
HOUR, DAY, NOW = 3_600_000, 86_400_000, 1_700_000_000_000


def directory(free_bytes, log_bytes=None):
    """Its margin is 50 bytes."""
    logs = () if log_bytes is None else (LogDirPartition(topic="t", partition=0, size_bytes=log_bytes, offset_lag=0),)
    return DescribedLogDir(log_dir=f"/{free_bytes}", partitions=logs, total_bytes=1_000, usable_bytes=free_bytes)


def room_with(follower):
    state = SimpleNamespace(leader=1, replicas=(1, 2, 3))
    image = SimpleNamespace(partition=lambda _: state, topics={KEY.topic_id: TOPIC})
    return Room(image, [KEY], {1: [directory(900, 100)], 2: follower})  # Broker 3 is fenced.


@pytest.mark.parametrize(
    ("follower", "room_bytes"),
    [
        ([directory(200, 100)], 150),
        ([directory(200, 40)], 90),
        ([directory(800), directory(200, 100), directory(0)], 150),
        ([directory(300), directory(0)], 150),
    ],
    ids=["in sync", "lagging", "among other disks", "not created yet"],
)
def test_a_follower_keeps_its_margin(follower, room_bytes):
    room = room_with(follower)
    assert room.why_not(KEY, room_bytes) is None
    room.take(KEY, room_bytes)
    assert "broker 2 is nearly full" in room.why_not(KEY, 1)


def test_a_silent_follower_is_not_taken_to_have_room():
    assert "broker 2 does not say" in room_with(None).why_not(KEY, 1)


@pytest.mark.parametrize(
    ("configs", "first_ms", "fixed", "limits"),
    [
        ({}, NOW - 6 * DAY, (), {}),
        ({}, -1, (), {}),
        ({}, NOW - 7 * DAY + 1, (), {"retention.ms": 8 * DAY - 1}),
        ({}, NOW - 30 * DAY, ("retention.ms",), {}),
        ({}, None, (), {"retention.ms": -1}),
        ({"retention.ms": "1000"}, NOW - 5, (), {"retention.ms": HOUR + 5}),
        ({"retention.ms": "1000"}, NOW - 2 * HOUR, (), {"retention.ms": 4 * HOUR}),
        ({"retention.bytes": "499"}, NOW, ("retention.ms",), {"retention.bytes": 500}),
        ({"retention.bytes": "499", "cleanup.policy": "compact"}, -1, (), {}),
    ],
)
def test_only_a_limit_that_would_soon_delete_records_is_raised(configs, first_ms, fixed, limits):
    defaults = {"cleanup.policy": "delete", "retention.ms": str(7 * DAY), "retention.bytes": "-1"}
    target = Target(saved=TOPIC, name="t", configs=defaults | configs, replicas=1)
    point = SimpleNamespace(trails={KEY: SimpleNamespace(size_from=lambda _: 500)})
    raised = raised_limits(point, [target], {KEY: first_ms}, fixed=fixed, now_ms=NOW)
    assert {key: int(value) for each in raised for key, value in each.limits.items()} == limits


def test_a_list_of_gaps_that_is_too_long_says_so(monkeypatch):
    monkeypatch.setattr(restore_gaps, "LIST_CHARS_MAX", 40)
    reason = ", ".join([f"t-0 offsets {each} to {each}" for each in (1, 1, 3, 5)])
    summary = restore_gaps.summary([SimpleNamespace(mirror=SimpleNamespace(reason=reason))])
    assert summary == "t-0 offsets 1 to 1, t-0 offsets 3 to 3, and more in the logs of the controllers"


async def test_blocks_that_a_repair_has_replaced_are_not_read():
    blocks = {"old.index": range(0, 40, 10), "new.index": range(20, 40, 10)}

    async def walk(*_):
        yield Entry("old.index", 0, 20, 0, 0, 0)
        yield Entry("new.index", 20, 40, 0, 0, 0)

    def index(_, entry):
        return SimpleNamespace(blocks=[Block(0, 0, start, start + 10, 1, 0, 0) for start in blocks[entry.name]])

    reader = BackupReader(None, lambda: None, is_own=True)
    reader._objects = SimpleNamespace(walk=walk, index=index)
    trail = Trail(end=30, head=Head(generation=1, manifest="manifest", start=0, end=40))
    found = [(each.start, "/new." in each.name) async for each in reader.pieces("prefix", KEY, trail, 0)]
    assert found == [(0, False), (10, False), (20, True)]
