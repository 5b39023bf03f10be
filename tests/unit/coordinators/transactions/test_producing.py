"""A batch opens a transaction only with its coordinator's consent, and requests keep their order meanwhile (KIP-890)."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.coordinators.transactions import verifying
from raftkafka.coordinators.transactions.verifying import ATTEMPTS_MAX
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.context import RequestContext
from raftkafka.model.encoding.shape import STRING_MAX_CHARS
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import PAUSE
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from raftkafka.ports.peer import PeerUnavailableError
from raftkafka.record.build import encode_values
from raftkafka.record.header import HEADER_BYTES, TRANSACTIONAL, set_attributes
from raftkafka.record.markers import Marker
from tests.unit.coordinators.transactions.shards import settled
from tests.unit.coordinators.transactions.shop import shop as shop  # noqa: PLC0414 - the fixture

E = ErrorCode


def row(partition, sequence=0, *, producer=(7, 4), attributes=TRANSACTIONAL, size=None):
    key = getattr(partition, "topic_partition", partition)
    ids = {"producer_id": producer[0], "producer_epoch": producer[1], "base_sequence": sequence}
    batch = encode_values([b"one"], timestamp_ms=1, **ids)
    set_attributes(batch, 0, attributes)
    return ProducePartition(topic_id=key.topic_id, partition=key.partition, records=memoryview(batch)[:size])


async def codes(outcome):
    return [each.error_code for each in (await outcome if inspect.isawaitable(outcome) else outcome).partitions]


class Leader:
    """Leads `orders` and `bills`. The coordinator on node 2 takes a second, and then answers with `verdict(topics)`."""

    def __init__(self, world, orders, bills):
        self.world, self.orders, self.bills = world, orders, bills
        self.asked, self.verdict = [], lambda topics: E.NONE
        self.appends = world.produce
        world.peers.answer = self._answer

    async def _answer(self, node, request):
        if not hasattr(request, "verify_only"):
            raise PeerUnavailableError("it serves no followers")
        assert node == 2
        self.asked.append(request)
        await asyncio.sleep(1)
        code = self.verdict([each.name for each in request.topics])
        if isinstance(code, Exception):
            raise code
        return SimpleNamespace(topics=[SimpleNamespace(partitions=[SimpleNamespace(error_code=code)])])

    def send(self, *rows, adds=False, acks=1, name="shop", context=None):
        request = Produce(acks=acks, timeout_ms=1, partitions=rows, transactional_id=name, adds_partitions=adds)
        return self.appends(context or RequestContext(listener="PLAINTEXT", client_address="test"), request)

    def abort(self, partition):
        ids = {"producer_id": 7, "producer_epoch": 4}
        partition.append_marker(Marker(False, 0), **ids, epoch=partition.leader_epoch, now_ms=1)

    def ends(self):
        return self.orders.log.log_end_offset, self.bills.log.log_end_offset

    def topics_asked(self):
        return [[each.name for each in request.topics] for request in self.asked]


@pytest.fixture
async def leader(os_world, failed_tasks):
    """`bills` has a follower that never fetches."""
    os_world.start_brokers(1, 2)
    os_world.run()
    os_world.coordinators = os_world.create(TRANSACTIONS_TOPIC, 2)
    yield Leader(os_world, await os_world.leading("orders"), await os_world.leading("bills", 1, 2))
    assert not failed_tasks


async def test_a_refusal_appends_nothing_and_becomes_an_error_that_producers_know(leader):
    retried = [E.NOT_COORDINATOR, E.COORDINATOR_NOT_AVAILABLE, E.COORDINATOR_LOAD_IN_PROGRESS]
    retried += [E.UNKNOWN_TOPIC_OR_PARTITION, E.OPERATION_NOT_ATTEMPTED]
    retried += [PeerUnavailableError(""), ApiError(E.NOT_COORDINATOR)]
    for verdict, adds, code, why in (
        *[(each, True, E.NOT_ENOUGH_REPLICAS, "coordinator is unavailable") for each in retried],
        (E.CONCURRENT_TRANSACTIONS, False, E.NOT_ENOUGH_REPLICAS, "still completes"),
        (E.CONCURRENT_TRANSACTIONS, True, E.CONCURRENT_TRANSACTIONS, "not complete yet"),
        (E.PRODUCER_FENCED, False, E.INVALID_PRODUCER_EPOCH, ""),
        (E.INVALID_TXN_STATE, False, E.TRANSACTION_ABORTABLE, "no open transaction"),
        (E.INVALID_PRODUCER_ID_MAPPING, False, E.INVALID_PRODUCER_ID_MAPPING, "another producer id"),
    ):
        leader.verdict, leader.asked = lambda _, verdict=verdict: verdict, []
        (answer,) = (await leader.send(row(leader.orders), adds=adds)).partitions
        assert (answer.error_code, why in (answer.error_message or "")) == (code, True), verdict
        (asked,) = leader.asked
        assert (asked.transactional_id, asked.producer_id, asked.producer_epoch) == ("shop", 7, 4)
        assert (asked.verify_only, asked.transaction_version) == ((False, 2) if adds else (True, 0))
    leader.world.lease = False
    assert await leader.world.verifier.admit([leader.orders], "shop", (7, 4), adds=True) is E.NOT_LEADER_OR_FOLLOWER
    leader.world.lease = True
    leader.world.delete(leader.world.coordinators)
    assert await codes(leader.send(row(leader.orders))) == [E.NOT_ENOUGH_REPLICAS]
    assert leader.ends() == (0, 0)


async def test_the_coordinator_is_asked_once_for_each_transaction_and_partition(leader):
    orders, bills = leader.orders, leader.bills
    assert await codes(leader.send(row(orders))) == [E.NONE]
    assert await codes(leader.send(row(orders, 1), row(bills))) == [E.NONE] * 2
    assert not inspect.isawaitable(leader.send(row(orders, 2), row(bills, 1)))
    assert await leader.world.verifier.admit([orders], "shop", (7, 4), adds=False) is E.NONE
    leader.abort(orders)
    assert await codes(leader.send(row(bills, 2), row(orders, 3))) == [E.NONE] * 2
    assert leader.topics_asked() == [["orders"], ["bills"], ["orders"]]


async def test_only_the_partitions_outside_the_transaction_are_refused(leader):
    rows = row(leader.orders), row(leader.bills)
    leader.verdict = lambda _: E.PRODUCER_FENCED
    assert (await codes(leader.send(*rows)), len(leader.asked)) == ([E.INVALID_PRODUCER_EPOCH] * 2, 1)
    leader.verdict = lambda topics: E.INVALID_TXN_STATE if "orders" in topics else E.NONE
    refused, passed = (await leader.send(*rows)).partitions
    assert (refused.error_code, passed.error_code, leader.ends()) == (E.TRANSACTION_ABORTABLE, E.NONE, (0, 1))
    assert refused.error_message == "the producer has no open transaction with this partition"


async def test_a_consent_that_a_marker_has_overtaken_does_not_count(leader):
    """It may refer to the transaction that the marker has ended."""
    leader.verdict = lambda _: leader.abort(leader.orders) or E.NONE
    assert await codes(leader.send(row(leader.orders), adds=True)) == [E.CONCURRENT_TRANSACTIONS]
    assert await codes(leader.send(row(leader.bills), row(leader.orders))) == [E.NOT_ENOUGH_REPLICAS] * 2
    assert (len(leader.asked), leader.ends()) == (2 * ATTEMPTS_MAX, (2 * ATTEMPTS_MAX, 0))
    with pytest.raises(ApiError, match="no open transaction"):
        leader.bills.log.producers.check_transaction(7, 4)
    sent = leader.send(row(leader.orders))
    await asyncio.sleep(1.5)
    leader.verdict = lambda _: E.NONE
    assert await codes(sent) == [E.NONE]


async def test_ids_that_no_producer_can_have_do_not_reach_the_coordinator(leader):
    longest = "x" * STRING_MAX_CHARS
    for name, producer_id, code in (
        ("shop", -2, E.INVALID_PRODUCER_ID_MAPPING),
        (longest + "x", 7, E.INVALID_PRODUCER_ID_MAPPING),
        (longest, -1, E.NONE),
    ):
        assert await leader.world.verifier.admit([leader.orders], name, (producer_id, 4), adds=True) is code
    assert len(leader.asked) == 1


async def test_batches_that_cannot_open_a_transaction_get_the_logs_answer_unverified(leader):
    world, orders = leader.world, leader.orders
    followed = world.create("followed", 2, 1)
    await world.until(lambda: world.replicas.get(followed) is not None)
    leader.abort(orders)
    for batch, code in (
        (row(orders, producer=(7, 3)), E.INVALID_PRODUCER_EPOCH),
        (row(orders, size=HEADER_BYTES - 10), E.CORRUPT_MESSAGE),
        (row(followed), E.NOT_LEADER_OR_FOLLOWER),
        (row(world.coordinators._replace(topic_id=b"?" * 16)), E.UNKNOWN_TOPIC_ID),
        (row(orders, producer=(8, 0), attributes=0), E.NONE),
    ):
        assert await codes(leader.send(batch, adds=True)) == [code]
    assert await codes(leader.send(row(orders), name=None)) != [E.NONE]
    assert not leader.asked


async def test_a_partition_whose_lead_arrives_during_a_verification_asks_for_a_retry(leader, monkeypatch):
    """Its batch is not verified, and the log's answer to that would fail the transaction."""
    with monkeypatch.context() as patch:
        patch.setattr(leader.bills.appender, "leader", None)
        sent = leader.send(row(leader.orders), row(leader.bills))
        await asyncio.sleep(0.5)
    assert await codes(sent) == [E.NONE, E.NOT_LEADER_OR_FOLLOWER]
    assert await codes(leader.send(row(leader.bills))) == [E.NONE]


async def test_a_verification_that_ends_after_the_lead_has_gone_sends_the_producer_away(leader, monkeypatch):
    leader.verdict = lambda _: E.NOT_COORDINATOR
    with monkeypatch.context() as patch:
        sent = leader.send(row(leader.orders))
        await asyncio.sleep(0.5)
        patch.setattr(leader.orders.appender, "leader", None)
        assert await codes(sent) == [E.NOT_LEADER_OR_FOLLOWER]


async def test_acks_are_checked_after_the_partition_and_the_transaction(leader):
    leader.verdict = lambda topics: E.INVALID_TXN_STATE if "orders" in topics else E.NONE
    missing = row(leader.orders.topic_partition._replace(partition=9))
    told = await codes(leader.send(row(leader.orders), row(leader.bills), missing, acks=2))
    assert (told, leader.ends()) == ([E.TRANSACTION_ABORTABLE, E.INVALID_REQUIRED_ACKS, E.UNKNOWN_TOPIC_ID], (0, 0))


@pytest.mark.parametrize("before", [0, 1])
async def test_a_transactional_batch_without_an_id_refuses_the_request_and_joins_no_transaction(leader, before):
    world, orders = leader.world, leader.orders
    await leader.send(row(orders))
    plain = row(leader.bills, producer=(8, 0), attributes=0)
    foreign = row(orders, 1)
    foreign = replace(foreign, records=memoryview(bytearray(plain.records) * before + foreign.records))
    appends = world.produce
    context, code = RequestContext(listener="PLAINTEXT", client_address="test"), E.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    request = Produce(acks=1, timeout_ms=1, partitions=(plain, foreign))
    assert await codes(appends(context, request)) == [code] * 2
    assert (appends(context, replace(request, acks=0)), context.unanswered, leader.ends()) == (None, code, (1, 0))


async def test_only_transactional_batches_of_different_producers_spoil_a_request(leader):
    orders, bills = leader.orders, leader.bills
    bare = row(bills, producer=(8, 4), size=HEADER_BYTES)
    bare.records[8:12] = (HEADER_BYTES - 12).to_bytes(4, "big")
    for other in (row(bills, producer=(7, 5)), row(bills, producer=(8, 4)), bare):
        assert await codes(leader.send(row(orders), other)) == [E.INVALID_PRODUCER_ID_MAPPING] * 2
    assert await codes(leader.send(row(orders), row(bills, producer=(8, 0), attributes=0))) == [E.NONE] * 2


async def test_the_first_batch_decides_the_sequence_with_which_an_unknown_producer_begins(leader):
    """An older client goes on counting across transactions. One that lets the leader add partitions begins with 0."""
    leader.verdict = lambda _: E.NOT_COORDINATOR
    await leader.send(row(leader.orders, 5))
    leader.verdict = lambda _: E.NONE
    assert await codes(leader.send(row(leader.orders, 6))) == [E.OUT_OF_ORDER_SEQUENCE_NUMBER]
    assert await codes(leader.send(row(leader.orders, 5))) == [E.NONE]
    assert await codes(leader.send(row(leader.bills, 5), adds=True)) == [E.OUT_OF_ORDER_SEQUENCE_NUMBER]


async def test_the_batch_behind_one_that_the_coordinator_could_not_confirm_gets_the_same_error(leader):
    context = RequestContext(listener="PLAINTEXT", client_address="test")
    verdicts = iter([E.NOT_COORDINATOR])
    leader.verdict = lambda _: next(verdicts, E.NONE)
    in_flight = [await codes(leader.send(row(leader.orders, sequence), context=context)) for sequence in range(3)]
    assert in_flight == [[E.NOT_ENOUGH_REPLICAS]] * 3
    assert [await codes(leader.send(row(leader.orders, each), context=context)) for each in range(3)] == [[E.NONE]] * 3


async def test_no_request_overtakes_an_earlier_one_of_its_transactional_id(leader):
    orders, bills = leader.orders, leader.bills
    await leader.send(row(orders))
    verdicts = iter([E.NOT_COORDINATOR, E.NONE])
    leader.verdict = lambda _: next(verdicts)
    first = leader.send(row(orders, 1), row(bills))
    second = leader.send(row(orders, 2), row(bills))
    await asyncio.sleep(0.1)
    early = leader.send(row(orders, 3))
    assert await codes(first) == [E.NONE, E.NOT_ENOUGH_REPLICAS]
    late = leader.send(row(orders, 4))
    answers = [await asyncio.wait_for(codes(each), 5) for each in (second, early, late, leader.send())]
    assert answers == [[E.NONE, E.NONE], [E.NONE], [E.NONE], []]
    assert not leader.appends.producing._waits.queued


async def test_a_verified_request_is_answered_as_its_acks_demand(leader):
    unanswered = row(leader.orders)
    assert leader.send(unanswered, acks=0) is None
    unanswered.records[:] = bytes(len(unanswered.records))  # the connection reuses its buffer
    await asyncio.sleep(1.5)
    assert await codes(leader.send(row(leader.bills), acks=-1)) == [E.REQUEST_TIMED_OUT]
    assert leader.ends() == (1, 1)
    leader.verdict = lambda _: KeyError()
    context = RequestContext(listener="PLAINTEXT", client_address="test")
    leader.send(row(leader.orders, producer=(8, 0)), acks=0, context=context)
    with pytest.raises(KeyError):  # the connection logs it
        await context.appending
    assert not leader.appends.producing._waits.queued


async def test_the_coordinators_own_node_admits_a_few_added_partitions_without_a_wait(shop, monkeypatch):
    def is_admitted(*partitions):
        return shop.world.verifier.admit_at_once(partitions, shop.name, (shop.producer_id, shop.epoch))

    monkeypatch.setattr(verifying, "AT_ONCE_MAX", 2)
    await shop.add()
    assert [is_admitted(*[shop.orders] * count) for count in (3, 2)] == [False, True]
    request = Produce(acks=1, timeout_ms=1, partitions=(shop.row(0),), transactional_id=shop.name)
    answer = shop.world.produce(RequestContext(listener="PLAINTEXT", client_address="test"), request)
    assert answer.partitions[0].error_code is E.NONE
    shop.world.transactions.stop()
    await settled()
    assert is_admitted(shop.orders), "an open transaction needs no coordinator"


async def test_a_request_that_arrives_during_a_pause_of_an_admitted_one_waits_for_it(shop):
    def interrupt():
        if shop.orders.log.log_end_offset and not behind:
            PAUSE.set(None)
            behind.append(shop.world.produce(replace(client), replace(request, partitions=(shop.row(2),))))

    await shop.add()
    client, behind = RequestContext(listener="PLAINTEXT", client_address="test"), []
    request = Produce(acks=1, timeout_ms=1, partitions=(shop.row(0), shop.row(1)), transactional_id=shop.name)
    context = contextvars.copy_context()
    context.run(PAUSE.set, interrupt)
    paused = context.run(shop.world.produce, client, request)
    assert (await codes(paused), await codes(behind[0])) == ([E.NONE] * 2, [E.NONE])


async def test_the_coordinator_sweeps_its_shards_and_outlives_their_failures(shop, monkeypatch, failed_tasks):
    with monkeypatch.context() as patch:
        patch.setattr(shop.shard, "sweep", lambda: 1 / 0)
        await shop.world.transactions.sweep()
    assert failed_tasks == [TaskKind.TRANSACTION_EXPIRY]
    shop.world.clock.now_ms = lambda: 1 << 40
    await shop.world.transactions.sweep()
    await settled()
    assert shop.shard.get(shop.name) is None
