"""What a listener does when its stores change, also for sessions that clients resume."""

from __future__ import annotations

import asyncio
import socket
import ssl
from dataclasses import replace

import pytest

from raftkafka.adapters.sockets.handshakes import Handshakes
from raftkafka.adapters.sockets.server import listen
from raftkafka.adapters.tls.listener import ListenerTls
from raftkafka.client.connection.tls import client_context
from raftkafka.model.errors import ConfigurationError
from raftkafka.settings.tls import ClientAuth, StoreSettings, TlsSettings
from tests.support.security.certificates import certify, peer_of, shake

KEPT, REMOVED = certify("kept"), certify("removed")
NODE, ALICE = certify("node", KEPT), certify("alice", REMOVED)
CLIENT = TlsSettings(keystore=ALICE.keystore, truststore=KEPT.truststore, checks_host=False)


def put(store, content):
    new = store.location.with_suffix(".new")
    new.write_bytes(content)
    new.replace(store.location)


@pytest.fixture
def settings(tmp_path):
    keystore, truststore = StoreSettings(location=tmp_path / "node.pem"), StoreSettings(location=tmp_path / "ca.pem")
    put(keystore, NODE.key_pem + NODE.pem)
    put(truststore, KEPT.pem + REMOVED.pem)
    return TlsSettings(keystore=keystore, truststore=truststore, client_auth=ClientAuth.REQUIRED)


class Greeter(asyncio.Protocol):
    def connection_made(self, transport):
        transport.write(b"!")
        transport.close()


@pytest.fixture
async def visit(settings):
    """A function that connects to a listener. It returns the session and whether it is resumed, or None if refused."""
    handshakes = Handshakes(ListenerTls("SSL", settings), timeout_s=60, refused=lambda address, cause: None)
    server = await listen(Greeter, "127.0.0.1", 0, handshakes=handshakes)

    def connect(context, session):
        with socket.create_connection(server.sockets[0].getsockname(), 60) as plain:
            try:
                with context.wrap_socket(plain, session=session) as link:
                    return (link.session, link.session_reused) if link.recv(1) else None
            except ssl.SSLError, ConnectionError:
                return None

    yield lambda context, session=None: asyncio.to_thread(connect, context, session)
    server.close()
    await server.wait_closed()


@pytest.mark.long
@pytest.mark.parametrize(
    ("version", "options"), [("TLSv1.3", 0), ("TLSv1.2", 0), ("TLSv1.2", ssl.OP_NO_TICKET)], ids=["1.3", "ticket", "id"]
)
async def test_a_session_does_not_outlive_the_truststore(settings, visit, version, options):
    context = client_context(replace(CLIENT, protocols=(version,)))
    context.options |= options
    session, _ = await visit(context)
    session, resumed = await visit(context, session)
    assert resumed
    put(settings.truststore, KEPT.pem)
    assert await visit(context, session) is None


async def test_a_session_does_not_outlive_its_certificate(visit, monkeypatch):
    context = client_context(CLIENT)
    session, _ = await visit(context)
    monkeypatch.setattr(
        "raftkafka.adapters.sockets.handshakes.time", lambda: ALICE.certificate.not_valid_after_utc.timestamp() + 1
    )
    assert await visit(context, session) is None


def test_a_damaged_keystore_does_not_keep_an_authority_trusted(settings, caplog):
    tls = ListenerTls("SSL", settings)
    put(settings.keystore, b"")
    assert peer_of(shake(tls.server_context(), client_context(CLIENT))[0]) == "node"
    assert "SSL keeps its certificate" in caplog.text
    put(settings.truststore, KEPT.pem)
    with pytest.raises(ssl.SSLCertVerificationError):
        shake(tls.server_context(), client_context(CLIENT))


def test_connections_to_other_nodes_keep_the_last_good_stores(settings):
    tls = ListenerTls("SSL", settings)
    put(settings.truststore, b"")
    assert peer_of(shake(tls.server_context(), tls.client_context())[1]) == "node"


@pytest.mark.parametrize(
    ("limit", "renewed", "message"),
    [
        ("allows_dn_changes", certify("other", KEPT), "from cn=node to cn=other, and ssl.allow.dn.changes=false"),
        ("allows_san_changes", certify("node", KEPT, host="b"), "valid for localhost, and ssl.allow.san.changes=false"),
    ],
    ids=["subject", "hosts"],
)
def test_names_may_change_unless_that_is_forbidden(settings, limit, renewed, message):
    free, limited = ListenerTls("SSL", settings), ListenerTls("SSL", replace(settings, **{limit: False}))
    put(settings.keystore, renewed.key_pem + renewed.pem)
    with pytest.raises(ConfigurationError, match=message):
        limited.reload(validate_only=False)
    for tls, expected in ((free, renewed), (limited, NODE)):
        assert shake(tls.server_context(), client_context(CLIENT))[0].getpeercert(True) == expected.der
