"""A client connection serves requests only within a session, whatever the client sends and whenever the node goes on."""

from __future__ import annotations

import asyncio
import json
import logging

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from raftkafka.broker.access.logins import ClientLogins
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.responses.pending import adapted
from raftkafka.listeners.clients.connection import ServerConnection
from raftkafka.listeners.clients.server import BrokerServer
from raftkafka.model.api.cluster import DescribeCluster
from raftkafka.model.api.sasl import SaslAuthenticate, SaslHandshake
from raftkafka.model.api.scram import AlterUserScramCredentials, ScramDeletion
from raftkafka.model.errors import ErrorCode, LoginRefusedError, LoginUndecidedError
from raftkafka.model.ids import NodeId, TopicId
from raftkafka.ports.probe import NullProbe
from raftkafka.security.tokens import Token
from raftkafka.settings.sasl import SaslSettings
from raftkafka.settings.values import Listener, NetworkSettings
from raftkafka.wire.session import PREFACE, ClientSession
from tests.support.example_counts import examples
from tests.support.protocol.kafka_link import batch
from tests.support.protocol.kafka_messages import MESSAGES, built

NATIVE, BARE, KAFKA = "native", "handshake v0", "handshake v1"


def kafka_frame(api, version, **values):
    message = built(MESSAGES[f"{api}Request"], version, **values)
    message.with_header(correlation_id=1, client_id="shop")
    return bytes(message.encode(header=True, framed=True))


ROWS = [{"name": "orders", "partition_data": [{"index": 0, "records": batch()}]}]
PRODUCE = kafka_frame("Produce", 7, transactional_id=None, acks=1, timeout_ms=1_000, topic_data=ROWS)


class Names(MetadataStore):
    def topic_id(self, name):
        return TopicId(bytes(range(16)))


class Loop(asyncio.SelectorEventLoop):
    """Its time passes only when the test says so."""

    now = 0.0

    def time(self):
        return self.now

    def settle(self):
        while self._ready or (self._scheduled and self._scheduled[0].when() <= self.now):
            self.call_soon(self.stop)
            self.run_forever()


class Wire:
    """A connection without a socket. A token is `USER.LIFETIME`, the user `forged` is refused, and `early` is undecided.

    `served` has an entry for each request that reaches the dispatch.
    """

    def __init__(self, protocol, sasl=None, **network):
        self.protocol, self.loop = protocol, Loop()
        self.served, self.sent, self.written, self.unread = [], [], b"", b""
        self.closed = self.paused = self.holds = self.is_slow = False
        self.waits, self.verdicts, self.checking, self.gated = [], [], 0, 0
        self.session = ClientSession(response_max_bytes=1 << 20)
        sasl = SaslSettings(mechanisms=("OAUTHBEARER", "PLAIN"), plain_users=(("alice", "right"),), **(sasl or {}))
        server = BrokerServer(
            listener=Listener(name="USERS", host="127.0.0.1", port=0),
            dispatch=adapted(self.dispatch),
            settings=NetworkSettings(**{"failed_authentication_delay_ms": 0, **network}),
            node_id=NodeId(1),
            cluster_secret=b"secret",
            probe=NullProbe(),
            names=Names(),
            logins=ClientLogins(sasl, store=MetadataStore(), cover=lambda: b"cover", check_token=self.check),
            gate=self.gate,
        )
        self.connection = self.loop.run_until_complete(self.connect(server))
        if protocol == NATIVE:
            self.unread = PREFACE

    async def connect(self, server):
        connection = ServerConnection(server._connection_context)
        connection.connection_made(self)
        return connection

    def end(self):
        self.close()
        for task in asyncio.all_tasks(self.loop):
            task.cancel()
        self.loop.settle()
        self.loop.close()

    # The node

    def dispatch(self, context, request):
        self.served.append((context.principal, self.loop.now, self.checking, len(self.verdicts)))

    def gate(self, context, request, is_kafka, names_unknown, passed):
        self.gated += 1
        return self.wait() if self.holds and not passed else None

    async def wait(self):
        self.waits.append(self.loop.create_future())
        await self.waits[-1]
        return 1

    async def check(self, text):
        user, lifetime = text.split(".")
        self.checking += 1
        if self.is_slow:
            await self.wait()
        self.checking -= 1
        self.verdicts.append((text, self.loop.now))
        if user == "forged":
            raise LoginRefusedError("invalid token")
        if user == "early":
            raise LoginUndecidedError("not yet")
        return Token(user=user, lifetime_s=int(lifetime.partition("-")[0]))

    # The transport

    def get_extra_info(self, name):
        return ("192.0.2.7", 4711)

    def set_write_buffer_limits(self, high):
        pass

    def get_write_buffer_size(self):
        return 0

    def write(self, content):
        self.written += bytes(content)

    def writelines(self, parts):
        self.write(b"".join(parts))

    def is_closing(self):
        return self.closed

    def pause_reading(self):
        self.paused = True

    def resume_reading(self):
        self.paused = False

    def close(self):
        if not self.closed:
            self.closed = True
            self.loop.call_soon(self.connection.connection_lost, None)

    abort = close

    # The client

    def handshake(self, mechanism="OAUTHBEARER"):
        if self.protocol == NATIVE:
            return self.queue("handshake", SaslHandshake(mechanism=mechanism))
        return self.queue("handshake", kafka_frame("SaslHandshake", int(self.protocol == KAFKA), mechanism=mechanism))

    def authenticate(self, message, label="message"):
        if self.protocol == NATIVE:
            return self.queue(label, SaslAuthenticate(auth_bytes=message))
        if self.protocol == BARE:
            return self.queue(label, len(message).to_bytes(4) + message)
        return self.queue(label, kafka_frame("SaslAuthenticate", 1, auth_bytes=message))

    def token(self, text, header="n,,"):
        return self.authenticate(f"{header}\x01auth=Bearer {text}\x01\x01".encode(), text)

    def request(self):
        return self.queue("request", DescribeCluster() if self.protocol == NATIVE else PRODUCE)

    def queue(self, label, frame):
        self.sent.append(label)
        self.unread += frame if isinstance(frame, bytes) else b"".join(self.session.encode_request(1, "shop", frame))
        return self

    def run(self, seconds=0.0):
        """Deliver what the client has queued, in one piece, and then let the time pass."""
        self.loop.settle()
        while self.unread and not self.paused and not self.closed:
            self.loop.call_soon(self.deliver)
            self.loop.settle()
        self.loop.now += seconds
        self.loop.settle()
        return self

    def deliver(self):
        buffer = self.connection.get_buffer(-1)
        content, self.unread = self.unread[: len(buffer)], self.unread[len(buffer) :]
        buffer[: len(content)] = content
        self.connection.buffer_updated(len(content))

    def go_on(self):
        waits, self.waits = self.waits, []
        for each in waits:
            if not each.done():
                each.set_result(None)
        return self.run()

    def last_answer(self, api="SaslAuthenticate"):
        rest = self.run().written
        while len(rest) > 4 + int.from_bytes(rest[:4]):
            rest = rest[4 + int.from_bytes(rest[:4]) :]
        return MESSAGES[f"{api}Response"].decode(rest[4:], version=1, header=True)


class Sessions(RuleBasedStateMachine):
    """Messages queue up until `run`, so they also arrive pipelined, and during a check or a hold."""

    wire = None

    @initialize(protocol=st.sampled_from([NATIVE, BARE, KAFKA]), limit_s=st.sampled_from([0, 3]))
    def connect(self, protocol, limit_s):
        self.protocol, self.limit_s = protocol, limit_s
        self.wire = Wire(protocol, reauth_max_ms=limit_s * 1000)

    def teardown(self):
        if self.wire is not None:
            self.wire.end()

    @precondition(lambda self: self.wire.closed)
    @rule()
    def connect_again(self):
        self.wire.end()
        self.wire = Wire(self.protocol, reauth_max_ms=self.limit_s * 1000)
        self.log_in("alice", 5)

    @rule()
    def handshake(self):
        self.wire.handshake()

    @rule(user=st.sampled_from(["alice", "bob", "forged"]), lifetime_s=st.sampled_from([5, 0]))
    def token(self, user, lifetime_s):
        self.wire.token(f"{user}.{lifetime_s}-{len(self.wire.sent)}")

    @rule(user=st.sampled_from(["alice"] * 3 + ["bob", "forged"]), lifetime_s=st.sampled_from([5, 5, 0]))
    def log_in(self, user, lifetime_s):
        self.handshake()
        self.token(user, lifetime_s)

    @rule(
        user=st.sampled_from([None, "alice", "bob", "forged"]),
        before_s=st.sampled_from([1, 5]),
        after_s=st.sampled_from([0, 5]),
    )
    def renew_and_ask(self, user, before_s, after_s):
        """Single steps seldom get this far, because most mistakes close the connection."""
        if self.wire.closed:
            self.connect_again()
        elif not self.wire.sent:
            self.log_in("alice", 5)
        self.wire.run(before_s).handshake()
        if user is not None:
            self.token(user, 5)
        self.wire.run(after_s).request().run()

    @rule(count=st.integers(1, 3), at_once=st.booleans())
    def requests(self, count, at_once):
        for _ in range(count):
            self.wire.request()
        if at_once:
            self.wire.run()

    @rule(seconds=st.sampled_from([0, 1, 3, 5]))
    def run(self, seconds):
        self.wire.run(seconds)

    @rule(holds=st.booleans(), is_slow=st.booleans())
    def go_on(self, holds, is_slow):
        self.wire.holds, self.wire.is_slow = holds, is_slow
        self.wire.go_on()

    @invariant()
    def every_served_request_lies_in_a_session_of_the_first_user(self):
        wire = self.wire
        positions = [at for at, label in enumerate(wire.sent) if label == "request"]
        for position, (principal, at, checking, verdict_count) in zip(positions, wire.served, strict=False):
            verdicts = wire.verdicts[:verdict_count]
            assert verdicts
            assert not checking
            assert {text.split(".")[0] for text, _ in verdicts} == {principal} != {"forged"}
            text, logged_in_at = verdicts[-1]
            assert at < logged_in_at + min(int(text.split(".")[1].partition("-")[0]), self.limit_s or 1_000)
            assert wire.sent.index(text) < position
            assert wire.protocol == NATIVE or "handshake" not in wire.sent[wire.sent.index(text) : position]

    @invariant()
    def an_open_connection_drops_no_request(self):
        wire = self.wire
        if not (wire.closed or wire.unread or wire.waits or wire.protocol == BARE):
            assert len(wire.served) == wire.sent.count("request")


TestSessions = Sessions.TestCase
TestSessions.settings = settings(max_examples=examples(300), stateful_step_count=30, deadline=None)


@pytest.fixture
def connect():
    wires = []

    def made(protocol=KAFKA, sasl=None, **network):
        wires.append(Wire(protocol, sasl, **network))
        return wires[-1]

    yield made
    for each in wires:
        each.end()


@pytest.fixture
def audited(caplog):
    caplog.set_level(logging.INFO, "raftkafka.audit")
    return lambda: [json.loads(each.message) for each in caplog.records if each.name == "raftkafka.audit"]


every_protocol = pytest.mark.parametrize("protocol", [NATIVE, BARE, KAFKA])


@every_protocol
def test_a_session_is_renewed_before_and_after_its_end(connect, protocol):
    wire = connect(protocol)
    for seconds in (4, 9, 4):
        wire.handshake().token("alice.5").request().request().run(seconds)
    assert [each[:2] for each in wire.served] == [("alice", at) for at in (0, 0, 4, 4, 13, 13)]
    assert not wire.closed


@every_protocol
def test_a_refused_second_login_does_not_revive_a_session(connect, protocol):
    wire = connect(protocol).handshake().token("alice.5").run(5).handshake().token("forged.5").request().run()
    assert (wire.served, wire.closed) == ([], True)


@every_protocol
def test_a_request_that_is_held_beyond_the_session_is_not_served(connect, protocol):
    wire = connect(protocol).handshake().token("alice.5").run()
    wire.holds = True
    wire.request().run(5).go_on()
    assert (wire.served, wire.closed) == ([], True)


@every_protocol
def test_an_undecided_login_is_delayed_and_audited_but_gets_no_verdict(connect, protocol, audited):
    wire = connect(protocol, failed_authentication_delay_ms=1_000).handshake().run()
    before = len(wire.written)
    wire.token("early.5").request().run()
    assert (len(wire.written), wire.closed) == (before, False)
    assert [each["reason"] for each in audited()] == ["not yet"]
    wire.run(1)
    assert (wire.served, wire.closed) == ([], True)
    if protocol == NATIVE:
        assert wire.written.endswith(b"not yet")
    else:
        assert len(wire.written) == before


def test_a_request_without_a_session_waits_for_nothing(connect):
    wire = connect().request().run()
    assert (wire.gated, wire.closed) == (0, True)


def test_a_native_client_may_send_requests_while_it_renews_its_login(connect):
    wire = connect(NATIVE).handshake().token("alice.5").run(4).handshake().request().token("alice.5").run(4)
    assert (len(wire.request().run().served), wire.closed) == (2, False)


def test_a_token_that_has_just_expired_opens_a_session_that_has_ended(connect):
    wire = connect().handshake().token("alice.0")
    assert wire.last_answer().session_lifetime_ms == 1
    assert (wire.request().run().served, wire.closed) == ([], True)


@pytest.mark.parametrize(
    ("own", "of_node", "lifetime_ms"),
    [
        ((), 0, 0),
        ((), 7_000, 7_000),
        ((("PLAIN", 0),), 7_000, 0),
        ((("PLAIN", 9_000), ("OAUTHBEARER", 1)), 7_000, 9_000),
    ],
)
def test_the_lifetime_is_that_of_the_listener_and_mechanism(connect, own, of_node, lifetime_ms):
    wire = connect(sasl={"reauth_max_ms": own}, reauth_max_ms=of_node)
    assert wire.handshake("PLAIN").authenticate(b"\0alice\0right").last_answer().session_lifetime_ms == lifetime_ms


def test_the_size_limit_of_the_listener_holds_in_every_login(connect):
    def is_closed_by(size, *, renews):
        wire = connect(sasl={"receive_max_bytes": 300})
        if renews:
            wire.handshake().token("alice.5")
        return wire.handshake().token("alice.5-" + "0" * size).run().closed

    assert [is_closed_by(size, renews=each) for size in (200, 300) for each in (False, True)] == [0, 0, 1, 1]


@pytest.mark.long
@pytest.mark.parametrize(
    ("message", "code"),
    [
        ("n,a=alice,\x01auth=Bearer alice.5\x01\x01", ErrorCode.NONE),
        ("n,,\x01host=a\x01auth=bearer  alice.5\x01traceId=1=2\x01\x01", ErrorCode.NONE),
        ("n,a=bob,\x01auth=Bearer alice.5\x01\x01", ErrorCode.SASL_AUTHENTICATION_FAILED),
        ("n,,\x01auth=Basic alice.5\x01\x01", ErrorCode.SASL_AUTHENTICATION_FAILED),
        ("n,,\x01auth=Bearer alice.5\x01trace_id=1\x01\x01", ErrorCode.SASL_AUTHENTICATION_FAILED),
        ("n,,\x01" + "auth=Bearer a\x01" * 30_000 + "!", ErrorCode.SASL_AUTHENTICATION_FAILED),
        ("", ErrorCode.SASL_AUTHENTICATION_FAILED),
    ],
    ids=["own name", "extensions", "another name", "scheme", "bad extension", "long", "empty"],
)
def test_the_first_message_of_oauthbearer(connect, message, code):
    assert connect().handshake().authenticate(message.encode()).last_answer().error_code == code


@every_protocol
def test_a_failed_login_is_audited_once_even_if_the_client_leaves(connect, audited, protocol):
    connect(protocol, failed_authentication_delay_ms=100).handshake("PLAIN").authenticate(
        b"bob\0alice\0x"
    ).run().close()
    connect(protocol).handshake().token("forged.5").run().close()
    connect(protocol).handshake().token("forged.5").authenticate(b"\x01").run()
    assert [(each["event"], each["user"], each["mechanism"], each["host"]) for each in audited()] == [
        ("login refused", "alice", "PLAIN", "192.0.2.7"),
        *[("login refused", "", "OAUTHBEARER", "192.0.2.7")] * 2,
    ]


def test_requests_outside_a_session_are_audited(connect, audited):
    connect().request().run()
    connect().handshake().token("alice.5").run(5).request().run()
    connect().handshake("GSSAPI").run()
    assert [(each["event"], each["principal"], each["reason"]) for each in audited()] == [
        ("refused", "User:ANONYMOUS", "PRODUCE before a login"),
        ("refused", "User:alice", "its login has expired"),
        ("login refused", "User:ANONYMOUS", "the listener does not offer the mechanism 'GSSAPI'"),
    ]


@pytest.mark.parametrize(("deleted", "stays"), [("alice", True), ("bob", False)])
def test_only_the_connection_that_deletes_its_own_user_outlives_it(monkeypatch, deleted, stays):
    monkeypatch.setattr(Wire, "dispatch", lambda self, *_: self.wait())
    monkeypatch.setattr(ClientLogins, "is_deleted", lambda *_: True)
    wire = Wire(NATIVE)
    request = AlterUserScramCredentials(deletions=(ScramDeletion(name=deleted, mechanism=1),))
    wire.handshake("PLAIN").authenticate(b"\0alice\0right").run().queue("request", request).run()
    assert (len(wire.waits), wire.closed) == (1, False)
    wire.loop.call_soon(wire.connection.end_deleted_login, {"alice"})
    assert wire.run().closed is not stays
    wire.end()
