"""A request with acks=all is answered once each of its batches is committed, has failed or has timed out."""

import asyncio
from types import SimpleNamespace

from raftkafka.broker.produce.commits import UNKNOWN_OUTCOME, PendingProduces, RowCommits
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_EPOCH
from raftkafka.record.produce_table import ProduceTable
from raftkafka.storage.replica.waiters import WAIT_MAX_S
from tests.unit.broker.partitions.lone_replica import replica

NONE, NOT_LEADER, TIMED_OUT = ErrorCode.NONE, ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.REQUEST_TIMED_OUT


async def leader():
    one = await replica("a b c")
    one.lead((1, 2))
    return one


def request(waiting, one, *ends):
    """A row for each of `ends`, which waits for the high watermark to reach it."""
    table = ProduceTable(-1, 0, None, False)
    commits = RowCommits(waiting, table)
    for at, end in enumerate(ends):
        row = table.add(b"t" * 16, at, NO_EPOCH, None, 0, 0)
        row.replica, row.base_offset = one.partition, end - 1
        commits.await_commit(one.partition.appender, row, end)

    def start(timeout_s):
        if not commits.begin_timeout(timeout_s):
            return table.response()
        answer = asyncio.get_running_loop().create_future()
        table.on_done = lambda: answer.set_result(table.response())
        return answer

    return SimpleNamespace(start=start)


def outcomes(response):
    assert [row.partition for row in response.partitions] == list(range(len(response.partitions)))
    assert all(
        row.error_message == (None if row.error_code is NONE else UNKNOWN_OUTCOME) for row in response.partitions
    )
    return [(row.error_code, row.base_offset) for row in response.partitions]


async def test_the_answer_waits_for_the_last_record_of_the_last_batch():
    one, waiting = await leader(), PendingProduces(lambda: True)
    answer = request(waiting, one, 1, 3).start(1.0)
    one.fetched(2, 2)
    assert not answer.done()
    one.fetched(2, 3)
    assert (outcomes(answer.result()), waiting.deadlines) == ([(NONE, 0), (NONE, 2)], {})


async def test_batches_that_are_committed_while_the_request_is_read_are_answered_at_once():
    one, waiting = await leader(), PendingProduces(lambda: True)
    commits = request(waiting, one, 1)
    one.fetched(2, 1)
    assert (outcomes(commits.start(1.0)), waiting.deadlines) == ([(NONE, 0)], {})


async def test_a_batch_is_acknowledged_only_if_the_lease_holds_at_its_commit():
    one, leases = await leader(), [True]
    answer = request(PendingProduces(lambda: leases[-1]), one, 1, 2, 3).start(1.0)
    one.fetched(2, 1)
    leases.append(False)
    one.fetched(2, 2)
    one.partition.close(ErrorCode.KAFKA_STORAGE_ERROR)
    assert outcomes(answer.result()) == [(NONE, 0), (NOT_LEADER, -1), (ErrorCode.KAFKA_STORAGE_ERROR, -1)]


async def test_a_timeout_fails_only_the_uncommitted_rows_of_its_own_request():
    one, waiting = await leader(), PendingProduces(lambda: True)
    patient = request(waiting, one, 1, 2).start(2.0)
    one.fetched(2, 1)
    commits = request(waiting, one, 2, 3)
    assert outcomes(await commits.start(1.0)) == [(TIMED_OUT, -1), (TIMED_OUT, -1)]
    assert not patient.done()
    assert outcomes(await patient) == [(NONE, 0), (TIMED_OUT, -1)]
    assert len(one.partition.waiting_commits) == 0


async def test_no_request_waits_longer_than_the_cap():
    loop = asyncio.get_running_loop()
    answer, began = request(PendingProduces(lambda: True), await leader(), 1).start(10 * WAIT_MAX_S), loop.time()
    assert (outcomes(await answer), round(loop.time() - began)) == ([(TIMED_OUT, -1)], WAIT_MAX_S)


async def test_a_request_is_acknowledged_although_a_later_one_has_timed_out():
    one, waiting = await leader(), PendingProduces(lambda: True)
    patient = request(waiting, one, 1).start(2.0)
    await request(waiting, one, 2).start(1.0)
    one.fetched(2, 1)
    assert outcomes(patient.result()) == [(NONE, 0)]


async def test_the_brokers_own_append_waits_for_its_commit_or_its_timeout():
    one, waiting = await leader(), PendingProduces(lambda: True)
    committed, late = [asyncio.ensure_future(waiting.commit_of(one.partition, end, 1.0)) for end in (2, 3)]
    await asyncio.sleep(0.5)
    one.fetched(2, 2)
    assert (await committed, await late, await waiting.commit_of(one.partition, 2, 0.0)) == (NONE, TIMED_OUT, NONE)
