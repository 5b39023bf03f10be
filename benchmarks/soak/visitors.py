"""Short connections in Kafka's protocol, which end at a chosen point of an exchange and in a chosen way."""

from __future__ import annotations

import socket
import ssl
import time
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from random import Random
from struct import pack, unpack_from
from typing import Final, NamedTuple

from benchmarks.crowd import connect, frame, text
from raftkafka.record.build import encode_values

API_VERSIONS: Final = frame(18, 0, b"")
BACKLOG: Final = "backlog"
"""A topic that stays. Each partition has more bytes than the buffers of a socket hold."""
BACKLOG_MEGABYTES: Final = 6


class Target(NamedTuple):
    """A listener, and a partition of `topic` that its node leads. With a `context`, the listener uses TLS."""

    port: int
    context: ssl.SSLContext | None
    topic: str
    partition: int


@cache
def _batch(size: int) -> bytes:
    return bytes(encode_values([Random(1).randbytes(size)], timestamp_ms=int(time.time() * 1_000)))


def produce(target: Target, size: int) -> bytes:
    """A request with one record of `size` bytes and `acks=all`."""
    head, batch = pack(">hhii", -1, -1, 60_000, 1) + text(target.topic), _batch(size)
    return frame(0, 7, head + pack(">iii", 1, target.partition, len(batch)) + batch)


def _fetch(topic: str, partition: int, *, min_bytes: int) -> bytes:
    """From offset 0."""
    head = pack(">iiiibiii", -1, 5_000, min_bytes, 50 << 20, 0, 0, -1, 1) + text(topic)
    return frame(1, 11, head + pack(">iiiqqii", 1, partition, -1, 0, -1, 50 << 20, 0) + text(""))


def _receive(link: socket.socket, size: int) -> bytearray:
    received = bytearray()
    while len(received) < size:
        if not (more := link.recv(size - len(received))):
            raise ConnectionError("the node has closed the connection")
        received += more
    return received


def response(link: socket.socket) -> bytearray:
    return _receive(link, int.from_bytes(_receive(link, 4)))


def produce_error(link: socket.socket, target: Target) -> int:
    """The error code in the next response, which answers `produce`."""
    return unpack_from(">h", response(link), 16 + len(text(target.topic)))[0]


# Each point returns whether the connection has reached it. It may not while a partition changes its leader.


def _before_a_request(link: socket.socket, target: Target) -> bool:
    return True


def _in_the_handshake(link: socket.socket, target: Target) -> bool:
    """The node has answered the first message of TLS. Without TLS, it has too few bytes to tell the protocol."""
    if target.context is None:
        link.sendall(API_VERSIONS[:2])
        return True
    hello = ssl.MemoryBIO()
    with suppress(ssl.SSLWantReadError):
        target.context.wrap_bio(ssl.MemoryBIO(), hello, server_hostname="127.0.0.1").do_handshake()
    link.sendall(hello.read())
    return bool(link.recv(1))


def _after_small_writes(link: socket.socket, target: Target) -> bool:
    link.sendall(produce(target, 100) * 20)
    return {produce_error(link, target) for _ in range(20)} == {0}


def _after_a_large_write(link: socket.socket, target: Target) -> bool:
    link.sendall(produce(target, 1_000_000))
    return produce_error(link, target) == 0


def _in_a_frame(link: socket.socket, target: Target) -> bool:
    link.sendall(API_VERSIONS + produce(target, 1_000_000)[:600_000])
    return bool(response(link))


def _before_an_acknowledgement(link: socket.socket, target: Target) -> bool:
    link.sendall(API_VERSIONS + produce(target, 16_000) * 5)
    return bool(response(link))


def _in_a_long_poll(link: socket.socket, target: Target) -> bool:
    link.sendall(API_VERSIONS + _fetch(target.topic, target.partition, min_bytes=40 << 20))
    return bool(response(link))


def _in_a_response(link: socket.socket, target: Target) -> bool:
    link.sendall(_fetch(target.topic, target.partition, min_bytes=1) * 2)
    return int.from_bytes(_receive(link, 4)) > 1_000_000 and bool(_receive(link, 100_000))


POINTS: Final[dict[str, Callable[[socket.socket, Target], bool]]] = {
    "before a request": _before_a_request,
    "in the handshake": _in_the_handshake,
    "after small writes": _after_small_writes,
    "after a large write": _after_a_large_write,
    "in a frame": _in_a_frame,
    "before an acknowledgement": _before_an_acknowledgement,
    "in a long poll": _in_a_long_poll,
    "in a response": _in_a_response,
}
NEEDS_BACKLOG: Final = "in a response"


def reset_on_close(link: socket.socket) -> None:
    link.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, pack("ii", 1, 0))


def _half_close(link: socket.socket) -> None:
    """Announce the end, also in TLS, and read until the node closes its side."""
    if isinstance(link, ssl.SSLSocket):
        with suppress(ssl.SSLError, ConnectionError):  # responses may precede the node's close_notify
            link.unwrap()
    with suppress(OSError):  # the node may have closed already
        link.shutdown(socket.SHUT_WR)
    with suppress(ConnectionError):
        while link.recv(1 << 18):
            pass


ENDINGS: Final[dict[str, Callable[[socket.socket], None]]] = {
    "close": lambda link: link.close(),
    "half-close": _half_close,
    "reset": reset_on_close,
}


def visit(target: Target, point: str, ending: str) -> bool:
    """Whether the connection has reached `point`. Raises OSError if the node drops it or leaves it waiting."""
    with connect(target.port, None if POINTS[point] is _in_the_handshake else target.context) as link:
        has_reached = POINTS[point](link, target)
        ENDINGS[ending](link)
    return has_reached
