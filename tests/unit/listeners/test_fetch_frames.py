"""A Fetch frame gets the same response in a round, in the connection's job, and through an observer."""

import asyncio
from types import SimpleNamespace

import pytest

from raftkafka.model.errors import ErrorCode, InvariantViolationError, StorageError
from raftkafka.wire.kafka.fetch import HIGH, LOW
from tests.support.partitions.fetch_frames import (
    ORDINARY,
    TRANSACTIONS,
    UNCOMMITTED,
    Consumer,
    Orders,
    entries_of,
    fetch_frame,
    summary,
)
from tests.support.partitions.leading_node import next_state
from tests.support.partitions.produce_frames import WAYS

ALL = [(ORDINARY, 8), (TRANSACTIONS, 0), (UNCOMMITTED, 2)]
ENDS = [(ORDINARY, 12), (TRANSACTIONS, 5), (UNCOMMITTED, 3)]
LONG = {"max_wait_ms": 50_000}


@pytest.fixture
async def node():
    return await Orders.with_past()


@pytest.fixture(params=WAYS)
async def client(node, request):
    return await Consumer.connect(node, way=request.param)


async def answer_to(client, *topics, version=HIGH, **fields):
    await client.send(fetch_frame(version, *topics, **fields))
    [response] = client.answers(version)
    return response


async def test_every_version_gets_the_records_and_offsets_of_its_isolation_level(node, client):
    for version in range(LOW, HIGH + 1):
        for level, transactions, aborted in ((0, [0, 1, 2, 3, 4], None), (1, [0, 1, 2, 3], [(7, 0)])):
            response = await answer_to(client, ALL[:2], ALL[2:], version=version, isolation_level=level)
            assert summary(response) == [(ORDINARY, 0, [7, 11]), (TRANSACTIONS, 0, transactions), (UNCOMMITTED, 0, [2])]
            entries = entries_of(response)
            assert [(each.high_watermark, each.last_stable_offset) for each in entries] == [(12, 12), (5, 4), (3, 3)]
            assert version < 5 or [each.log_start_offset for each in entries] == [0, 0, 1]
            told = entries[TRANSACTIONS].aborted_transactions
            assert (told and [(each.producer_id, each.first_offset) for each in told]) == aborted
    assert node.held()[0] == 0
    assert set(client.counted) == {("FETCH", ErrorCode.NONE)}


@pytest.mark.parametrize(
    ("name", "value", "code"),
    [
        ("leader", None, ErrorCode.NOT_LEADER_OR_FOLLOWER),
        ("offline", StorageError("gone"), ErrorCode.KAFKA_STORAGE_ERROR),
        ("leader_epoch", 2, ErrorCode.FENCED_LEADER_EPOCH),
        ("leader_epoch", 0, ErrorCode.UNKNOWN_LEADER_EPOCH),
        ("log_start_offset", 12, ErrorCode.OFFSET_OUT_OF_RANGE),
        ("log_end_offset", 10, ErrorCode.OFFSET_OUT_OF_RANGE),
    ],
)
async def test_each_condition_refuses_its_row(node, client, name, value, code):
    state = node.partitions[ORDINARY].appender
    state.leader_epoch = 1
    assert summary(await answer_to(client, [(ORDINARY, 11)], epoch=1)) == [(ORDINARY, 0, [11])]
    setattr(state, name, value)
    assert summary(await answer_to(client, [(ORDINARY, 11)], epoch=1, **LONG)) == [(ORDINARY, code, [])]
    assert client.counted[-1] == ("FETCH", code)


async def test_unknown_partitions_and_topics_have_the_code_of_their_version(client):
    for version, code in ((11, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION), (HIGH, ErrorCode.UNKNOWN_TOPIC_ID)):
        assert summary(await answer_to(client, [(0, 0)], version=version, name="gone")) == [(0, code, [])]
        assert summary(await answer_to(client, [(3, 0)], version=version)) == [(3, 3, [])]


async def test_a_partition_that_is_listed_twice_is_read_and_sent_once_from_its_last_row(node, client):
    response = await answer_to(client, [(ORDINARY, 0), ENDS[1]], [(ORDINARY, 11)])
    assert summary(response) == [(ORDINARY, 0, [11]), (TRANSACTIONS, 0, []), (ORDINARY, 0, [])]
    assert node.partitions[ORDINARY].counters.bytes_out == len(entries_of(response)[0].records)


async def test_a_waiting_fetch_holds_no_memory_and_is_answered_by_enough_records(node, client):
    for offset in (12, 14):
        await client.send(fetch_frame(HIGH, [(ORDINARY, offset), *ENDS[1:]], min_bytes=100, **LONG))
        node.write(ORDINARY)
        await client.settle()
        assert (client.written, node.held()) == (b"", (0, 3))
        node.write(ORDINARY)
        await client.settle()
        assert summary(*client.answers(HIGH))[0] == (ORDINARY, 0, [offset, offset + 1])


async def test_a_short_wait_ends_although_an_earlier_long_one_has_set_the_timer(node, client):
    await client.send(fetch_frame(HIGH, ENDS, **LONG))
    node.write(ORDINARY)
    await client.settle()
    client.answers(HIGH)
    await client.send(fetch_frame(HIGH, ENDS[1:], max_wait_ms=1))
    async with asyncio.timeout(20):
        while not client.written:
            await asyncio.sleep(0.001)
    assert summary(*client.answers(HIGH)) == [(TRANSACTIONS, 0, []), (UNCOMMITTED, 0, [])]


async def test_fetches_of_one_connection_wait_side_by_side_and_are_answered_in_order(node, client):
    await client.send(fetch_frame(HIGH, ENDS[:1], **LONG), fetch_frame(HIGH, ENDS[1:2], **LONG))
    node.write(TRANSACTIONS)
    await client.settle()
    assert client.written == b""
    node.write(ORDINARY)
    await client.settle()
    assert [*map(summary, client.answers(HIGH))] == [[(ORDINARY, 0, [12])], [(TRANSACTIONS, 0, [5])]]
    assert node.held()[0] == 0


async def test_a_lost_leadership_ends_a_wait(node, client):
    await client.send(fetch_frame(HIGH, ENDS[:1], **LONG))
    node.partitions[ORDINARY].follow(next_state(node.partitions[ORDINARY]))
    await client.settle()
    assert summary(*client.answers(HIGH)) == [(ORDINARY, ErrorCode.NOT_LEADER_OR_FOLLOWER, [])]


async def test_a_woken_fetch_tells_what_has_changed_in_its_other_rows(node, client):
    await client.send(fetch_frame(HIGH, ENDS, **LONG))
    assert node.partitions[UNCOMMITTED].raise_log_start(2)
    node.partitions[TRANSACTIONS].follow(next_state(node.partitions[TRANSACTIONS]))
    await client.settle()
    entries = entries_of(*client.answers(HIGH))
    assert [each.error_code for each in entries] == [0, ErrorCode.NOT_LEADER_OR_FOLLOWER, 0]
    assert (entries[ORDINARY].high_watermark, entries[UNCOMMITTED].log_start_offset) == (12, 2)


async def test_a_right_that_is_revoked_during_a_wait_also_hides_the_rows_without_news(node, client):
    codes = [ErrorCode.NONE]
    node.fetching.checks.rights = SimpleNamespace(is_undecided=lambda _: False, why_not_read=lambda *_: codes[-1])
    await client.send(fetch_frame(HIGH, ENDS, **LONG))
    codes.append(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    node.write(ORDINARY)
    await client.settle()
    assert [(each.error_code, each.high_watermark) for each in entries_of(*client.answers(HIGH))] == [
        (codes[-1], -1)
    ] * 3


@pytest.mark.parametrize("has_session", [False, True])
async def test_a_right_that_is_revoked_during_a_wait_withholds_the_records(node, client, has_session):
    codes = [ErrorCode.NONE]
    node.fetching.checks.rights = SimpleNamespace(is_undecided=lambda _: False, why_not_read=lambda *_: codes[-1])
    session = {}
    if has_session:
        opened = await answer_to(client, ENDS[:1], session_epoch=0, max_wait_ms=0)
        session = {"session_id": opened.session_id, "session_epoch": 1}
    await client.send(fetch_frame(HIGH, *[ENDS[:1]] * (not has_session), **session, **LONG))
    codes.append(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    node.write(ORDINARY)
    await client.settle()
    [response] = client.answers(HIGH)
    assert summary(response) == [(ORDINARY, codes[-1], [])]
    assert entries_of(response)[0].high_watermark == -1


@pytest.mark.parametrize("version", [7, HIGH])
async def test_a_session_reports_only_what_has_changed(node, client, version):
    opened = await answer_to(client, ENDS, version=version, session_epoch=0, max_wait_ms=0)
    session = {"version": version, "session_id": opened.session_id, "max_wait_ms": 0}
    assert summary(await answer_to(client, session_epoch=1, **session)) == []
    node.write(ORDINARY)
    assert summary(await answer_to(client, session_epoch=2, **session)) == [(ORDINARY, 0, [12])]
    assert (await answer_to(client, session_epoch=2, **session)).error_code == ErrorCode.INVALID_FETCH_SESSION_EPOCH


async def test_more_reads_than_a_round_has_time_for_are_all_answered(node, client):
    for index in range(3, 300):
        await node.add({})
        node.write(index)
    await client.send(fetch_frame(HIGH, [(index, 0) for index in range(3, 300)]))
    while not client.written:
        await client.settle()
    assert summary(*client.answers(HIGH)) == [(index, 0, [0]) for index in range(3, 300)]


async def test_a_connection_that_ends_leaves_nothing_behind(node, client):
    await client.send(fetch_frame(HIGH, ENDS, **LONG), fetch_frame(HIGH, ALL), fetch_frame(HIGH, ENDS, **LONG))
    assert all(node.held())
    client.connection.connection_lost(None)
    await client.settle()
    assert node.held() == (0, 0)


async def test_a_fault_in_a_woken_fetch_closes_its_connection(node, client, monkeypatch, caplog):
    def broken(*_):
        raise InvariantViolationError("never")

    await client.send(fetch_frame(HIGH, ENDS, **LONG))
    monkeypatch.setattr(node.partitions[ORDINARY].log.reads, "plan_read", broken)
    node.write(ORDINARY)
    await client.settle()
    assert (client.written, client.is_closed, node.held()[0]) == (b"", True, 0)
    assert "by a fault of this node" in caplog.text
    caplog.clear()


@pytest.mark.parametrize("is_node", [False, True])
async def test_a_quota_bounds_and_throttles_clients_and_never_nodes(node, client, is_node):
    counted = []
    node.quotas.fetch_max_bytes = lambda context, max_bytes: 1
    node.quotas.on_fetch = lambda context, size_bytes: counted.append(size_bytes) or 8_000
    node.quotas.timed = lambda context, work, given: (work(given), 0)
    node.quotas.active, client.context.node_id = True, 2 if is_node else -1
    response = await answer_to(client, ALL[:1])
    assert summary(response) == [(ORDINARY, 0, [7, 11] if is_node else [7])]
    size = len(entries_of(response)[0].records)
    assert (response.throttle_time_ms, counted) == ((0, []) if is_node else (8_000, [size]))
