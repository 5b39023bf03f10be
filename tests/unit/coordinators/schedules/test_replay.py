"""A leader's own note may pass the replay, but only if it is committed, in the log and next in turn (D1)."""

from __future__ import annotations

import pytest

from raftkafka.coordinators.rules.schedules import notes
from raftkafka.coordinators.rules.schedules.notes import Cancelled, Returned, Taken
from raftkafka.coordinators.schedules import replay as module
from raftkafka.coordinators.schedules.replay import OwnNote, Replay
from raftkafka.model.schedules import DUE_HEADER
from raftkafka.record.build import encode_records
from tests.unit.broker.replication.lone_replica import LoneReplica

DUE_MS = 1_800_000_000_000
RECORDS = 6
CANCELLED = Cancelled(entry=(DUE_MS, 0))


@pytest.fixture
async def replay(monkeypatch):
    """It has applied the first of its records, and reads one batch at a time."""
    monkeypatch.setattr(module, "READ_BYTES", 1)
    replica = await LoneReplica.open()
    replica.become()
    made = Replay(replica)
    for _ in range(RECORDS):
        append(made, (None, b"v", 1_000, ((DUE_HEADER, b"%d" % DUE_MS),)))
    await made._advance()
    return made


def append(replay, row) -> int:
    return replay.partition.append(memoryview(encode_records([row])), -1, False, 1_000).last_offset


def note(replay, content, **changes) -> None:
    offset = append(replay, (*notes.encode(content), 1_000, ()))
    after = offset if offset > RECORDS else 0
    replay.expect(OwnNote(content, offset, replay.partition.leader_epoch, after)._replace(**changes))


def waiting(replay) -> list[int]:
    return [offset for _, offset in replay.schedule.waiting]


async def test_notes_pass_the_records_and_are_not_applied_again(replay):
    note(replay, Taken(topic_id=bytes(16), partition=0, producer_id=1, sequence=0, since=0, entries=((DUE_MS, 0),)))
    note(replay, Returned())
    note(replay, CANCELLED)
    await replay._advance()
    assert replay.has_notes_below(RECORDS + 3)
    assert (replay.has_reached(3), waiting(replay)) == (False, [1])
    while await replay._advance():
        assert (replay.schedule.taken, waiting(replay)[0]) == (None, 1)
    assert waiting(replay) == list(range(1, RECORDS))


@pytest.mark.parametrize("changes", [{"epoch": 7}, {"after": RECORDS}])
async def test_a_note_that_is_lost_or_follows_an_unread_one_does_not_pass(replay, changes):
    note(replay, CANCELLED, **changes)
    await replay._advance()
    assert waiting(replay) == [0, 1]


async def test_a_note_passes_only_after_its_commit(replay):
    replay.partition.become(isr=(1, 2), partition_epoch=1)
    note(replay, CANCELLED)
    await replay._advance()
    assert waiting(replay) == [0, 1]
    replay.partition.fetched_by(2)
    await replay._advance()
    assert waiting(replay) == [1, 2]


async def test_the_replay_starts_over_if_the_log_loses_a_note_that_has_passed(replay):
    note(replay, CANCELLED)
    await replay._advance()
    replay.partition.become(leader=2, leader_epoch=1, isr=(2,))
    replay.partition.log.truncation.truncate_to(RECORDS)
    assert (replay.has_reached(1), replay._kept_from()) == (False, 0)
    await replay._advance()
    await replay._advance()
    assert waiting(replay) == [0]
