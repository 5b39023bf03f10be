"""A TLS stream passes on exactly the bytes that were sealed, against a client in the same thread."""

import select
import socket
import ssl

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.adapters.tls.listener import ListenerTls
from raftkafka.adapters.tls.stream import RECORD_BYTES, SslStream
from raftkafka.settings.tls import TlsSettings
from tests.support.example_counts import examples
from tests.support.security.certificates import certify
from tests.support.security.tls_streams import CONTENT, Client, connected, received

SIZES = st.lists(st.sampled_from([1, 100, 1_024, 16_383, 16_384, 16_385, 70_000]), min_size=1, max_size=8)
VERSIONS = st.sampled_from([ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])


@pytest.fixture(scope="module")
def context():
    return ListenerTls("SSL", TlsSettings(keystore=certify("kafka-1").keystore)).server_context()


def test_a_client_may_close_right_after_its_handshake(context):
    """The first session ticket provokes a reset, so a separate write of the second one would fail."""
    with socket.create_server(("127.0.0.1", 0)) as listening:
        theirs = socket.create_connection(listening.getsockname())
        ours, _ = listening.accept()
    with ours, theirs:
        ours.setblocking(False)
        stream, client = SslStream(ours, context), Client(theirs, ssl.TLSVersion.TLSv1_3)
        while not client.shake_hands():
            theirs.sendall(client.outgoing.read())
            select.select([ours], [], [])
            with pytest.raises(ssl.SSLWantReadError):
                stream.shake_hands()
            assert stream.flush()
            client.fill()
        theirs.sendall(client.seal(b"last words"))
        theirs.close()
        select.select([ours], [], [])
        stream.shake_hands()
        assert stream.flush()
        buffer = memoryview(bytearray(100))
        assert buffer[: stream.receive(buffer)] == b"last words"


@pytest.mark.long
@settings(max_examples=examples(200), deadline=None)
@given(
    VERSIONS, SIZES, st.sampled_from([999, 16_384, 1 << 20]), st.sampled_from(["flip", "cut", "none"]), st.floats(0, 1)
)
def test_damage_ends_the_stream_after_the_sound_bytes(context, version, sizes, buffer_bytes, damage, where):
    with connected(SslStream, context, version) as (stream, client):
        sealed = bytearray(b"".join(client.seal(CONTENT[:size]) for size in sizes))
        at = int(where * (len(sealed) - 1))
        if damage == "flip":
            sealed[at] ^= 0x40
        plain, has_ended = received(stream, client, sealed[: at + 1] if damage == "cut" else sealed, buffer_bytes)
    whole = b"".join(CONTENT[:size] for size in sizes)
    assert whole.startswith(plain)
    assert damage != "none" or (plain, has_ended) == (whole, True)
    assert damage != "flip" or plain != whole


@settings(max_examples=examples(100), deadline=None)
@given(VERSIONS, SIZES)
def test_each_byte_is_sent_once_whatever_the_next_call_offers(context, version, sizes):
    with connected(SslStream, context, version) as (stream, client):
        sent, arrived = 0, b""
        for size in sizes:
            sent += stream.send(CONTENT[sent : sent + 100_000])
            arrived += client.read()
            sent += stream.send(CONTENT[sent : sent + size])
            arrived += client.read()
            assert len(arrived) >= sent
        assert CONTENT.startswith(arrived)


def test_openssl_gets_one_record_at_a_time_because_its_buffer_never_shrinks(context):
    with connected(SslStream, context) as (stream, client):
        assert not client.offer(client.seal(CONTENT[:60_000]))
        buffer, plain = memoryview(bytearray(999)), b""
        for _ in range(100):
            plain += buffer[: stream.receive(buffer)]
            assert stream._incoming.pending <= RECORD_BYTES
        assert plain == CONTENT[:60_000]
        assert not stream._unread.obj


def test_one_call_takes_only_some_of_many_small_records(context):
    with connected(SslStream, context) as (stream, client):
        sealed = b"".join(client.seal(b"x") for _ in range(6_000))
        offered = len(sealed) - len(client.offer(sealed))
        buffer = memoryview(bytearray(1 << 20))
        counts = [stream.receive(buffer) for _ in range(10)]
        assert sum(counts) == offered * 6_000 // len(sealed)
        assert max(counts) < 3_000
