"""Changes reach the log in their order and without gaps, and no response rests on one that is not committed."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.groups.journal import RECORDS_PER_BATCH, RETRY_S, STEP_RECORDS_MAX, Journal
from raftkafka.model.errors import ErrorCode
from raftkafka.record.build import RECORD_OVERHEAD_MAX
from tests.unit.coordinators.common.scripted import ScriptedPartition, settled

E = ErrorCode
RECORD_BYTES = len(b"keyvalue") + RECORD_OVERHEAD_MAX


def change(count=1, key=b"key", value=b"value"):
    return [SimpleNamespace(group_id="g", row=(key, value))] * count


@pytest.fixture
def partition():
    return ScriptedPartition()


@pytest.fixture
async def journal(partition, failed_tasks):
    made = Journal(partition.coordinator_log(lambda record: record.row), timeout_s=5)
    yield made
    made.close()
    assert not failed_tasks


def response(journal, position):
    return journal.once_committed(position, lambda code: code)


async def together(*steps):
    """The results of these steps, all of which come before the journal appends anything."""
    results = await in_slices(lambda: [step() for step in steps])
    await settled()
    return results


async def test_a_response_waits_for_the_commit_of_its_own_position(partition, journal):
    partition.is_held = True
    _, queued = await together(lambda: journal.write(change(2)), lambda: response(journal, 2))
    appended = response(journal, 2)
    assert journal.write(change()) == 3
    later = response(journal, 3)
    for end, done in [(1, [False, False, False]), (2, [True, True, False]), (3, [True, True, True])]:
        partition.commit(end)
        await settled()
        assert [each.done() for each in (queued, appended, later)] == done, end
    assert [queued.result(), appended.result(), later.result(), response(journal, 3)] == [E.NONE] * 4


async def test_a_response_waits_for_the_last_of_several_batches(partition, journal):
    partition.is_held, partition.config.segment_bytes = True, 1
    write = lambda: journal.write(change())  # noqa: E731
    _, first, _, second = await together(write, lambda: response(journal, 1), write, lambda: response(journal, 2))
    partition.commit(1)
    await settled()
    assert (first.done(), second.done()) == (True, False)


@pytest.mark.parametrize("end", ["lease", "leadership", "epoch"])
async def test_a_coordinator_that_may_be_replaced_confirms_nothing(partition, journal, end):
    partition.is_held = True
    answer = response(journal, journal.write(change()))
    if end == "leadership":
        partition.depose()
    else:
        partition.has_lease, partition.leader_epoch = (False, 3) if end == "lease" else (True, 5)
        partition.commit()
    assert await answer is E.NOT_COORDINATOR
    assert await response(journal, 1) is not E.NONE


async def test_a_failed_commit_keeps_its_cause(partition, journal):
    partition.is_held = True
    answer = response(journal, journal.write(change()))
    partition.leader = None
    partition.waiting_commits.fail(E.UNKNOWN_TOPIC_OR_PARTITION)
    assert await answer is E.COORDINATOR_NOT_AVAILABLE


async def test_batches_end_between_steps_at_a_count_or_at_half_the_size_limit(partition, journal):
    step = STEP_RECORDS_MAX
    for limit, changes, sizes in [
        (1 << 30, [1, 2, 3], [6]),
        (1 << 30, [10] * (RECORDS_PER_BATCH // 10) + [1], [RECORDS_PER_BATCH, 1]),
        (4 * RECORD_BYTES, [1, 1, 1, 1, 1], [2, 2, 1]),
        (4 * RECORD_BYTES + 1, [1, 1, 1, 1], [3, 1]),
        (1, [step, 2 * step + 1], [step, step, step, 1]),
    ]:
        partition.config.segment_bytes, partition.batches = limit, []
        await together(*[lambda count=count: journal.write(change(count)) for count in changes])
        assert [len(each) for each in partition.batches] == sizes, limit
        assert response(journal, journal.written) is E.NONE


async def test_a_turn_comes_after_the_earlier_records_and_before_the_later_ones(partition, journal, failed_tasks):
    seen = []
    look = lambda: journal.in_turn(lambda code: seen.append((code, len(partition.rows))))  # noqa: E731
    write = lambda: journal.write(change(value=None))  # noqa: E731
    await together(look, write, look, look, lambda: journal.in_turn(lambda _: 1 / 0), write, look)
    look()
    assert seen == [(E.NONE, 0), (E.NONE, 1), (E.NONE, 1), (E.NONE, 2), (E.NONE, 2)]
    assert failed_tasks.pop()


@pytest.mark.parametrize(
    ("refusal", "told"),
    [
        (E.NOT_ENOUGH_REPLICAS, E.COORDINATOR_NOT_AVAILABLE),
        (E.RECORD_LIST_TOO_LARGE, E.COORDINATOR_NOT_AVAILABLE),
        (E.KAFKA_STORAGE_ERROR, E.NOT_COORDINATOR),
    ],
)
async def test_refused_records_fail_their_requests_at_once_and_are_written_later(partition, journal, refusal, told):
    partition.is_held, turns = True, []
    journal.write(change(key=b"a"))
    partition.refusal = refusal
    _, waiting, *_ = await together(
        lambda: journal.write(change(key=b"b")),
        lambda: response(journal, 2),
        lambda: journal.in_turn(turns.append),
        lambda: journal.write(change(key=b"c")),
    )
    journal.in_turn(turns.append)
    assert (waiting.result(), response(journal, 2), turns) == (told, told, [told, told])
    earlier = response(journal, 1)
    partition.commit()
    assert await earlier is E.NONE

    await asyncio.sleep(RETRY_S)
    partition.refusal, partition.is_held = E.NONE, False
    journal.write(change(key=b"d"))
    await settled()
    assert len(partition.rows) == 1, "a new change does not hasten the retry"
    await asyncio.sleep(RETRY_S)
    assert [key for key, _ in partition.rows] == [b"a", b"b", b"c", b"d"]
    assert (journal.refusal, response(journal, 4), turns) == (E.NONE, E.NONE, [told, told])


async def test_a_turn_does_not_wait_for_a_retry(partition, journal):
    partition.refusal, turns = E.NOT_ENOUGH_REPLICAS, []
    journal.write(change())
    await asyncio.sleep(RETRY_S / 2)
    journal.in_turn(turns.append)
    assert turns == [E.COORDINATOR_NOT_AVAILABLE]


async def test_a_refused_turn_does_not_wait_behind_queued_records(journal):
    turns = []
    *_, told_at_once = await together(
        lambda: journal.write(change()), journal.close, lambda: journal.in_turn(turns.append), turns.copy
    )
    assert told_at_once == turns == [E.NOT_COORDINATOR]


async def test_a_segment_limit_that_is_too_low_is_logged_once(partition, journal, caplog):
    partition.refusal = E.RECORD_LIST_TOO_LARGE
    journal.write(change())
    await asyncio.sleep(3 * RETRY_S)
    assert caplog.text.count("segment.bytes") == 1


async def test_a_closed_journal_fails_its_requests_and_appends_nothing(partition, journal):
    turns = []
    _, waiting, *_ = await together(
        lambda: journal.write(change()),
        lambda: response(journal, 1),
        lambda: journal.in_turn(turns.append),
        journal.close,
    )
    assert [waiting.result(), *turns, response(journal, journal.write(change()))] == [E.NOT_COORDINATOR] * 3
    await asyncio.sleep(2 * RETRY_S)
    assert not partition.batches


async def test_no_change_follows_one_that_cannot_be_encoded_and_only_its_group_does_not_retry(
    partition, journal, failed_tasks
):
    def store(group_id, records):
        group = SimpleNamespace(group_id=group_id, written=journal.write(records))
        return journal.once_stored(group, "stored", lambda code: code)

    odd, other = await together(lambda: store("odd", [SimpleNamespace(group_id="odd")]), lambda: store("g", change()))
    assert (odd.result(), other.result(), partition.batches) == (E.UNKNOWN_SERVER_ERROR, E.NOT_COORDINATOR, [])
    assert failed_tasks.pop()
