"""Producers that are served together keep the order, the limits and the isolation of their own connections."""

import asyncio

import pytest

from raftkafka.broker.turns import OF_LOOPS, TURN_S, Turns
from raftkafka.settings.values import FlushPolicy
from tests.support.partitions.leading_node import running
from tests.support.partitions.produce_frames import Client, frame, plain


async def producers(node, count, **options):
    clients = [await Client.connect(node, **options)]
    clients += [await Client.connect(node, beside=clients[0]) for _ in range(count - 1)]
    for each in clients:
        await each.send(frame(plain(0)))
        each.written = b""
        assert each.connection._driver.round is not None
    return clients


def arrive(client, content):
    client.connection.get_buffer(-1)[: len(content)] = content
    client.connection.buffer_updated(len(content))


async def test_a_round_answers_all_producers_without_their_jobs():
    OF_LOOPS[asyncio.get_running_loop()] = Turns(now=lambda: 0.0)
    async with running(1) as node:
        clients = await producers(node, 3)
        for each in clients:
            arrive(each, frame(plain(0)))
        assert not any(each.connection._job.function for each in clients)
        await asyncio.sleep(0)
        assert [each.rows() for each in clients] == [[[(0, offset)]] for offset in (5, 6, 7)]


@pytest.mark.long
async def test_a_round_ends_with_the_turn_and_the_jobs_go_on():
    ends = []
    OF_LOOPS[asyncio.get_running_loop()] = Turns(now=lambda: sum(each.log_end_offset for each in ends) * TURN_S / 50)
    async with running(1) as node:
        clients = await producers(node, 8)
        ends.append(node.partitions[0].log)
        for each in clients:
            arrive(each, frame(plain(0)) * 64)
        await asyncio.sleep(0)
        assert ends[0].log_end_offset < 3 * 64
        await clients[0].settle()
        assert [len(each.rows()) for each in clients] == [64] * 8


@pytest.mark.parametrize(("count", "in_jobs"), [(4, 0), (5, 3)])
async def test_the_producers_that_one_more_turn_can_serve_stay_in_the_round(count, in_jobs):
    ends = []
    OF_LOOPS[asyncio.get_running_loop()] = Turns(now=lambda: sum(each.log_end_offset for each in ends) * TURN_S / 50)
    async with running(1) as node:
        clients = await producers(node, count)
        ends.append(node.partitions[0].log)
        for each in clients:
            arrive(each, frame(plain(0)) * 32)
        await asyncio.sleep(0)
        assert [len(each.rows()) for each in clients] == [32, 32] + [0] * (count - 2)
        assert sum(each.connection._job.function is not None for each in clients) == in_jobs
        await clients[0].settle()
        assert [len(each.rows()) for each in clients[2:]] == [32] * (count - 2)


async def test_a_bug_closes_only_its_own_connection(caplog):
    async with running(1) as node:
        clients = await producers(node, 3)
        clients[1].context.refused_batches = None
        for each in clients:
            arrive(each, frame(plain(0)))
        await clients[0].settle()
        assert [(len(each.rows()), each.is_closed) for each in clients] == [(1, False), (0, True), (1, False)]
        assert "AttributeError" in caplog.text


async def test_a_frame_may_arrive_byte_by_byte():
    async with running(1) as node:
        [client] = await producers(node, 1)
        for byte in frame(plain(0)) * 2:
            await client.send(bytes([byte]))
        assert (client.rows(), client.dispatched) == ([[(0, 3)], [(0, 4)]], 0)


async def test_an_expired_login_writes_nothing():
    async with running(1) as node:
        [client] = await producers(node, 1)
        client.connection._exchange._login.served_until = 0
        await client.send(frame(plain(0)))
        assert (node.partitions[0].log.log_end_offset, client.is_closed) == (3, True)


async def test_no_more_frames_wait_than_the_limit_allows_and_none_overtakes():
    async with running(1, FlushPolicy.GROUP) as node:
        [client] = await producers(node, 1, in_flight_max=3)
        for _ in range(5):
            await client.send(frame(plain(0), acks=1))
        assert (node.partitions[0].log.log_end_offset, client.rows()) == (5, [])


async def test_responses_that_the_socket_does_not_take_follow_in_order():
    async with running(1) as node:
        [client] = await producers(node, 1)
        client.connection.pause_writing()
        await client.send(frame(plain(0)))
        assert not client.written
        arrive(client, frame(plain(0)))
        client.connection.resume_writing()
        await client.settle()
        assert client.rows() == [[(0, 3)], [(0, 4)]]
