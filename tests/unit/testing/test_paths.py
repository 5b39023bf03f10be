"""A test cluster sees every request of an open connection: for its story, and for a fault that begins at any time."""

import socket
import struct

import pytest

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.responses.pending import Pending
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.errors import ErrorCode
from raftkafka.record.build import encode_records
from raftkafka.testing import BlockingCluster
from raftkafka.testing.faults.injection import Injection
from tests.support.protocol.kafka_link import PATIENCE_MS, Link, batch
from tests.support.waiting import wait_until


@pytest.fixture
def broker(request):
    """Its lease outlasts a busy machine."""
    properties = {"broker.session.timeout.ms": "120000", "log.flush.policy": getattr(request, "param", "group")}
    with BlockingCluster(topics=["orders"], properties=properties) as cluster:
        yield cluster


@pytest.fixture
def link(broker):
    with Link(broker.bootstrap) as link:
        assert [link.produce("orders") for _ in range(2)] == [(0, 0), (0, 1)]
        yield link


def next_offset(link):
    """Write once."""
    code, offset = link.produce("orders")
    assert code == ErrorCode.NONE
    return offset + 1


def write(link, records, timeout_ms=PATIENCE_MS):
    rows = [{"name": "orders", "partition_data": [{"index": 0, "records": bytes(records)}]}]
    response = link.ask("Produce", 7, transactional_id=None, acks=-1, timeout_ms=timeout_ms, topic_data=rows)
    return response.responses[0].partition_responses[0].error_code


@pytest.mark.parametrize("broker", ["group", "os"], indirect=True)
def test_the_story_counts_each_write(broker, link):
    count = next_offset(link) + 3
    for acks in (0, 1, -1):
        link.produce("orders", acks=acks)
    assert f"client shop writes to orders ({count} times)" in broker.story()
    assert len(broker.records("orders")) == count


@pytest.mark.long
@pytest.mark.parametrize("ending", ["times", "cancel", "heal"])
def test_a_fault_hits_an_open_connection_and_leaves_no_trace(broker, link, ending):
    offset = next_offset(link)
    fault = broker.fail("Produce", "NOT_ENOUGH_REPLICAS", times=2 if ending == "times" else None)
    assert [link.produce("orders")[0] for _ in range(2)] == [ErrorCode.NOT_ENOUGH_REPLICAS] * 2
    if ending == "cancel":
        fault.cancel()
    elif ending == "heal":
        broker.heal()
    assert next_offset(link) == offset + 1
    assert fault.hits == 2


def test_a_delay_hits_an_open_connection(broker, link):
    offset = next_offset(link)
    with broker.delay("Produce", 1) as fault:
        assert link.produce("orders") == (0, offset)
        assert fault.hits == 1
    next_offset(link)


@pytest.mark.parametrize("next_epoch", [0, 1])
def test_no_batch_overtakes_a_failed_first_one(broker, link, next_epoch):
    def numbered(sequence, epoch=0):
        return encode_records([(None, b"book", 1, ())], producer_id=7, producer_epoch=epoch, base_sequence=sequence)

    broker.fail("Produce", "NOT_ENOUGH_REPLICAS")
    assert write(link, numbered(0)) == ErrorCode.NOT_ENOUGH_REPLICAS
    assert write(link, numbered(1)) == ErrorCode.NOT_ENOUGH_REPLICAS
    with Link(broker.bootstrap) as other:
        other.produce("orders")
        next_offset(other)
    assert write(link, numbered(0, next_epoch)) == ErrorCode.NONE
    next_offset(link)


@pytest.fixture
def unsynced(monkeypatch):
    """Call it to keep the later appends of all partitions from being synced."""
    partitions, lead = [], Partition.lead
    monkeypatch.setattr(
        Partition, "lead", lambda it, *given, **named: partitions.append(it) or lead(it, *given, **named)
    )

    def begin():
        for each in partitions:
            each.appender.request_sync = lambda _: None

    return begin


def test_the_story_has_a_write_that_is_not_committed(unsynced, broker, link):
    count = next_offset(link)
    unsynced()
    assert write(link, batch(), timeout_ms=1) == ErrorCode.REQUEST_TIMED_OUT
    assert "refuses Produce for orders from client shop: REQUEST_TIMED_OUT" in broker.story()
    assert f"writes to orders ({count} times)" in broker.story()


@pytest.mark.parametrize("offset", [0, 2], ids=["at once", "after a wait"])
def test_a_fetch_takes_a_detour_only_during_a_fault(broker, link, monkeypatch, offset):
    detours, finish = [], Injection.finish

    def finishing(self, context, request, response):
        detours.append(type(request))
        return finish(self, context, request, response)

    def fetch():
        rows = [
            {"topic": "orders", "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 999}]}
        ]
        response = link.ask("Fetch", 4, replica_id=-1, max_wait_ms=5, min_bytes=1, max_bytes=999, topics=rows)
        return response.responses[0].partitions[0].error_code

    monkeypatch.setattr(Injection, "finish", finishing)
    assert fetch() == ErrorCode.NONE
    broker.fail("Fetch", "KAFKA_STORAGE_ERROR")
    assert fetch() != ErrorCode.NONE
    assert fetch() == ErrorCode.NONE
    assert detours == [Fetch]


def test_a_closed_connection_cancels_its_pending_response(broker, monkeypatch):
    waiting = []

    def begin(*_):
        waiting.append(Pending())
        return waiting[-1]

    monkeypatch.setattr(Injection, "begin", begin)
    with Link(broker.bootstrap) as link:
        link.send("ListGroups", 0)
        wait_until(lambda: waiting)
        link._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    wait_until(waiting[0].cancelled)


@pytest.mark.long
def test_a_fault_hits_one_commit_and_the_story_has_the_others(broker, link):
    def commit(offset):
        rows = [{"partition_index": 0, "committed_offset": offset, "committed_metadata": ""}]
        member = {"group_id": "billing", "generation_id_or_member_epoch": -1, "member_id": ""}
        response = link.ask("OffsetCommit", 8, **member, topics=[{"name": "orders", "partitions": rows}])
        return response.topics[0].partitions[0].error_code

    link.ask("FindCoordinator", 1, key="billing", key_type=0)
    wait_until(lambda: commit(1) == ErrorCode.NONE)
    assert commit(2) == ErrorCode.NONE
    assert "client shop commits for group billing: orders-0 at 2" in broker.story()
    fault = broker.fail("OffsetCommit", "NOT_COORDINATOR")
    assert ([commit(3), commit(4)], fault.hits) == ([ErrorCode.NOT_COORDINATOR, ErrorCode.NONE], 1)
    assert "client shop commits for group billing: orders-0 at 4" in broker.story()
