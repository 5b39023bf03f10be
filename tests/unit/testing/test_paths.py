"""A test cluster takes the paths of a real node, except while a fault needs another one."""

import socket
import struct
from collections import Counter

import pytest

from raftkafka.broker.requests.dispatch import Dispatch
from raftkafka.broker.responses.pending import Pending
from raftkafka.listeners.clients.plain import produce as plain_produce
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.produce import Produce
from raftkafka.model.errors import ErrorCode
from raftkafka.record.build import encode_records
from raftkafka.testing import BlockingCluster
from raftkafka.testing.faults.injection import Injection
from raftkafka.testing.interceptor import NodeInterceptor
from tests.support.protocol.kafka_link import PATIENCE_MS, Link, batch
from tests.support.waiting import wait_until

pytestmark = pytest.mark.skipif(not plain_produce.is_available(), reason="plain frames are not compiled")


@pytest.fixture(autouse=True)
def ways(monkeypatch):
    """How many Produce requests of clients took each way."""
    counts, dispatch, show = Counter(), Dispatch.__call__, NodeInterceptor.appended

    def dispatched(self, context, request):
        counts["dispatch"] += isinstance(request, Produce)
        return dispatch(self, context, request)

    def shown(*arguments):
        counts["plain"] += 1
        return show(*arguments)

    monkeypatch.setattr(Dispatch, "__call__", dispatched)
    monkeypatch.setattr(NodeInterceptor, "appended", shown)
    return counts


@pytest.fixture
def broker(request):
    """A node without a lease leaves its writes to the dispatch, so this one's lease outlasts a busy machine."""
    properties = {"broker.session.timeout.ms": "120000", "log.flush.policy": getattr(request, "param", "group")}
    with BlockingCluster(topics=["orders"], properties=properties) as cluster:
        yield cluster


@pytest.fixture
def link(broker):
    """Python appends the first two batches of a segment."""
    with Link(broker.bootstrap) as link:
        assert [link.produce("orders") for _ in range(2)] == [(0, 0), (0, 1)]
        yield link


def write_plain(link, ways):
    """Write once without the dispatch. Return the next offset."""
    ways.clear()
    code, offset = link.produce("orders")
    assert (code, ways["plain"], ways["dispatch"]) == (0, 1, 0)
    return offset + 1


def write(link, records, timeout_ms=PATIENCE_MS):
    rows = [{"name": "orders", "partition_data": [{"index": 0, "records": bytes(records)}]}]
    response = link.ask("Produce", 7, transactional_id=None, acks=-1, timeout_ms=timeout_ms, topic_data=rows)
    return response.responses[0].partition_responses[0].error_code


@pytest.mark.parametrize("broker", ["group", "os"], indirect=True)
def test_writes_skip_the_dispatch_and_the_story_counts_each(broker, link, ways):
    count = write_plain(link, ways) + 3
    for acks in (0, 1, -1):
        link.produce("orders", acks=acks)
    assert (ways["plain"], ways["dispatch"]) == (4, 0)
    assert f"client shop writes to orders ({count} times)" in broker.story()
    assert len(broker.records("orders")) == count


@pytest.mark.long
@pytest.mark.parametrize("ending", ["times", "cancel", "heal"])
def test_a_fault_hits_an_open_connection_and_leaves_no_trace(broker, link, ways, ending):
    offset = write_plain(link, ways)
    fault = broker.fail("Produce", "NOT_ENOUGH_REPLICAS", times=2 if ending == "times" else None)
    assert [link.produce("orders")[0] for _ in range(2)] == [ErrorCode.NOT_ENOUGH_REPLICAS] * 2
    if ending == "cancel":
        fault.cancel()
    elif ending == "heal":
        broker.heal()
    assert write_plain(link, ways) == offset + ways.total()
    assert fault.hits == 2


def test_a_delay_hits_a_plain_frame(broker, link, ways):
    offset = write_plain(link, ways)
    with broker.delay("Produce", 1) as fault:
        assert link.produce("orders") == (0, offset)
        assert fault.hits == 1
    write_plain(link, ways)


def test_faults_of_other_apis_leave_the_writes_alone(broker, link, ways):
    with broker.hold("orders"), broker.fail("OffsetCommit", "NOT_COORDINATOR"):
        write_plain(link, ways)


@pytest.mark.parametrize("next_epoch", [0, 1])
def test_no_batch_overtakes_a_failed_first_one(broker, link, ways, next_epoch):
    def numbered(sequence, epoch=0):
        return encode_records([(None, b"book", 1, ())], producer_id=7, producer_epoch=epoch, base_sequence=sequence)

    broker.fail("Produce", "NOT_ENOUGH_REPLICAS")
    assert write(link, numbered(0)) == ErrorCode.NOT_ENOUGH_REPLICAS
    assert write(link, numbered(1)) == ErrorCode.NOT_ENOUGH_REPLICAS
    with Link(broker.bootstrap) as other:
        other.produce("orders")
        write_plain(other, ways)
    assert write(link, numbered(0, next_epoch)) == ErrorCode.NONE
    write_plain(link, ways)


def test_the_story_has_a_compiled_write_that_is_not_committed(broker, link, ways, monkeypatch):
    count = write_plain(link, ways)
    with monkeypatch.context() as patch:
        patch.setattr("raftkafka.broker.partitions.partition.Partition.announce", lambda _: None)
        assert write(link, batch(), timeout_ms=1) == ErrorCode.REQUEST_TIMED_OUT
    assert not ways["dispatch"]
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
def test_commits_skip_the_dispatch_except_during_a_fault_and_the_story_has_each(broker, link, monkeypatch):
    plain, show = [], NodeInterceptor.committed
    monkeypatch.setattr(NodeInterceptor, "committed", lambda *given: (plain.append(given[-1]), show(*given)))

    def commit(offset):
        rows = [{"partition_index": 0, "committed_offset": offset, "committed_metadata": ""}]
        member = {"group_id": "billing", "generation_id_or_member_epoch": -1, "member_id": ""}
        response = link.ask("OffsetCommit", 8, **member, topics=[{"name": "orders", "partitions": rows}])
        return response.topics[0].partitions[0].error_code

    link.ask("FindCoordinator", 1, key="billing", key_type=0)
    wait_until(lambda: commit(1) == ErrorCode.NONE)
    plain.clear()
    assert commit(2) == ErrorCode.NONE
    assert "client shop commits for group billing: orders-0 at 2" in broker.story()
    fault = broker.fail("OffsetCommit", "NOT_COORDINATOR")
    assert [commit(3), commit(4)] == [ErrorCode.NOT_COORDINATOR, ErrorCode.NONE]
    assert (fault.hits, plain) == (1, [ErrorCode.NONE] * 2)
    assert "client shop commits for group billing: orders-0 at 4" in broker.story()
