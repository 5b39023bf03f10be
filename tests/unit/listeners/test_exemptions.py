"""No limit on connections applies to the cluster secret, and a client without it gains nothing from that."""

import asyncio
import contextlib
import socket
import ssl
from math import inf
from unittest.mock import Mock

import pytest

from raftkafka.adapters.sockets import handshakes
from raftkafka.adapters.sockets.budget import SocketBudget
from raftkafka.adapters.tls.listener import ListenerTls
from raftkafka.client.connection.connection import (
    Connection,
    ConnectionClosedError,
    ConnectionFailedError,
    NodeCredentials,
)
from raftkafka.listeners.admission import CANDIDATES_MAX, Admission, Census
from raftkafka.listeners.clients import connection
from raftkafka.listeners.clients.arrivals import Arrivals
from raftkafka.model.api.cluster import ApiVersions, Metadata
from raftkafka.model.api.sasl import CLUSTER_SECRET, SaslHandshake
from raftkafka.model.cluster_secret import ChangingSecret
from raftkafka.model.context import CONSOLE_CLIENT_ID
from raftkafka.model.errors import RaftKafkaError
from raftkafka.settings.address_limits import address_limits
from raftkafka.settings.tls import TlsSettings
from raftkafka.settings.values import NetworkSettings
from raftkafka.wire.node_auth import Acting, tls_mark
from tests.support.security.certificates import certify
from tests.support.waiting import eventually
from tests.unit.listeners.requests import metadata

pytestmark = pytest.mark.long

SECRET = b"s" * 32
OPERATOR = Acting(user="admin", host="127.0.0.1")


def rate(per_second):
    return Arrivals(rate=lambda: inf, rate_of=lambda _: per_second, now=lambda: 0.0)


LIMITS = {
    "total": lambda: {"connections_max": 0},
    "address": lambda: {"connections_per_ip_max": 0},
    "override": lambda: {"connections_per_ip_overrides": address_limits("127.0.0.1:0")},
    "quota": lambda: {"arrivals": rate(0)},
}


class Port:
    """The listener of the nodes, and its clients. `served` has the context of each dispatched request."""

    def __init__(self, serve, stack, has_tls):
        self._serve, self._stack, self.has_tls, self.served = serve, stack, has_tls, []

    async def start(self, secret=SECRET, **options):
        tls = ListenerTls("SSL", TlsSettings(keystore=certify("kafka-1").keystore)) if self.has_tls else None
        options = {"handshake_timeout_ms": 600_000, **options}
        self.server = await self._serve(self._answer, secret=secret, serves_nodes=True, tls=tls, **options)

    def _answer(self, context, _):
        self.served.append(context)
        return metadata()

    async def open(self, secret=None, acting=None, client_id="test", mark=None):
        tls = None
        if self.has_tls:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
            if mark:
                tls.set_alpn_protocols([mark])
        login = secret and NodeCredentials(node_id=1, secret=secret, acting=acting)
        opened = await Connection.open(
            "127.0.0.1", self.server.port, client_id=client_id, node_auth=login, tls=tls, connect_timeout_s=60
        )
        self._stack.callback(opened.abort)
        return opened

    async def serves(self, *login, **options):
        try:
            return await (await self.open(*login, **options)).request(Metadata()) == metadata()
        except RaftKafkaError:
            return False

    def occupy(self, count, first=b""):
        for _ in range(count):
            self._stack.enter_context(socket.create_connection(("127.0.0.1", self.server.port), 60)).sendall(first)


@pytest.fixture(params=[False, True], ids=["plaintext", "tls"])
async def port(request, serve, monkeypatch):
    monkeypatch.setattr(connection, "CANDIDATE_S", 600)
    with contextlib.ExitStack() as stack:
        yield Port(serve, stack, request.param)


only_tls = pytest.mark.parametrize("port", [True], indirect=True)
only_plaintext = pytest.mark.parametrize("port", [False], indirect=True)


@pytest.mark.parametrize("limit", LIMITS)
async def test_a_limit_of_0_admits_only_the_secret(port, limit):
    await port.start(**LIMITS[limit]())
    assert not await port.serves()
    assert not await port.serves(b"w" * 32)
    assert not await port.serves(mark=tls_mark(SECRET)), "the mark can be read on the network"
    assert not port.served
    assert await port.serves(SECRET)
    assert await port.serves(SECRET, OPERATOR)


@pytest.mark.parametrize("limit", LIMITS)
async def test_a_candidate_gets_one_probe_and_no_other_login(port, limit):
    await port.start(**LIMITS[limit]())
    probe = await port.open(mark=tls_mark(SECRET))
    await probe.request(ApiVersions())
    with pytest.raises(ConnectionClosedError):
        await probe.request(ApiVersions())
    with pytest.raises(ConnectionClosedError):
        await (await port.open(mark=tls_mark(SECRET))).request(SaslHandshake(mechanism="PLAIN"))
    begun = await port.open(mark=tls_mark(SECRET))
    await begun.request(SaslHandshake(mechanism=CLUSTER_SECRET))
    with pytest.raises(ConnectionClosedError):
        await begun.request(Metadata())


@only_plaintext
@pytest.mark.parametrize("limit", ["total", "address", "override"])
async def test_a_refused_client_uses_nothing_of_the_listeners_rate(port, limit):
    arrivals = Arrivals(rate=lambda: 1, rate_of=lambda _: None, now=lambda: 0.0)
    await port.start(arrivals=arrivals, **LIMITS[limit]())
    for _ in range(25):
        assert not await port.serves()
    assert arrivals.delay_s("192.0.2.7") == 0


async def test_the_secret_uses_nothing_of_the_limits_of_clients(port):
    await port.start(connections_max=1, arrivals=(arrivals := rate(1)))
    for _ in range(25):
        assert await port.serves(SECRET, OPERATOR)
    assert arrivals.delay_s("127.0.0.1") == 0
    assert [await port.serves(), await port.serves()] == [True, False]


async def test_a_rate_delays_a_client_but_not_the_secret(port):
    await port.start(arrivals=Mock(delay_s=Mock(return_value=3_000.0)))
    waiting = [asyncio.create_task(port.serves(mark=each)) for each in (None, tls_mark(SECRET))]
    for _ in range(3):
        assert await port.serves(SECRET, OPERATOR)
    assert len(port.served) == 3
    for each in waiting:
        assert not each.done()
        each.cancel()


async def test_a_delayed_client_is_served_when_it_is_due(port):
    await port.start(arrivals=Mock(delay_s=(delay_s := Mock(return_value=0.05))))
    began = asyncio.get_running_loop().time()
    assert await port.serves()
    assert asyncio.get_running_loop().time() - began >= 0.045
    assert delay_s.call_count == 1


async def test_only_an_operator_is_free_of_quotas(port):
    await port.start()
    assert await port.serves(SECRET, OPERATOR)
    assert await port.serves(SECRET, OPERATOR, CONSOLE_CLIENT_ID)
    assert await port.serves()
    assert [each.is_operator for each in port.served] == [True, False, False]


@only_plaintext
async def test_a_flood_from_the_same_address_does_not_displace_a_proof_in_progress(port):
    await port.start(connections_max=0)
    proving = await port.open()
    await proving.request(SaslHandshake(mechanism=CLUSTER_SECRET))
    port.occupy(3 * CANDIDATES_MAX)
    assert await port.serves(SECRET, OPERATOR)
    assert not proving.closed
    await eventually(lambda: port.server.connections <= CANDIDATES_MAX + 2)


@only_plaintext
async def test_proofs_that_never_end_are_bounded_and_keep_no_operator_out(port):
    await port.start(connections_max=0)
    for _ in range(2 * CANDIDATES_MAX):
        await (await port.open()).request(SaslHandshake(mechanism=CLUSTER_SECRET))
    await eventually(lambda: port.server.connections == CANDIDATES_MAX)
    assert await port.serves(SECRET, OPERATOR)


@only_tls
@pytest.mark.parametrize("first", [b"", b"\x16"], ids=["silent", "stalled"])
async def test_the_secret_passes_a_full_queue_of_handshakes(port, monkeypatch, first):
    for name in ("HANDSHAKES_PER_ADDRESS_MAX", "CONNECTIONS_PER_ADDRESS_MAX", "SURPLUS_MAX"):
        monkeypatch.setattr(handshakes, name, 4)
    await port.start(ChangingSecret(b"n" * 32, SECRET))
    port.occupy(30, first)
    assert not await port.serves()
    assert await port.serves(b"n" * 32, OPERATOR)
    assert len(port.server._admission.sockets) <= 4 + 4 + 1
    assert await port.open(mark=tls_mark(SECRET)), "both secrets count during a change"


@only_tls
async def test_a_barred_client_gets_no_handshake(port):
    await port.start(arrivals=rate(0))
    with pytest.raises(ConnectionFailedError):
        await port.open(mark=tls_mark(b"w" * 32))


async def test_new_limits_apply_to_new_connections(port):
    await port.start()
    earlier = await port.open()
    await earlier.request(Metadata())
    port.server.set_limits(NetworkSettings(connections_per_ip_max=1))
    assert not await port.serves()
    assert await earlier.request(Metadata()) == metadata()
    port.server.set_limits(
        NetworkSettings(connections_per_ip_max=1, connections_per_ip_overrides=address_limits("127.0.0.1:2"))
    )
    assert [await port.serves(), await port.serves()] == [True, False]


def test_a_starting_node_closes_the_newest_clients_above_its_stored_limits():
    census = Census()
    clients = [(Mock(), address) for address in ("a", "barred", "a", "a", "b", "c")]
    for each in clients:
        census.add(*each)
    limits = NetworkSettings(connections_max=3, connections_per_ip_max=2)
    Admission(limits, census, SocketBudget()).close_excess(lambda address: address == "barred")
    assert [each.abort.called for each, _ in clients] == [False, True, False, True, False, True]
    assert len(census.addresses) == 3
