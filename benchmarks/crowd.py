"""Many consumers in one cheap process. They send the same Kafka Fetch again and again, and discard the responses."""

from __future__ import annotations

import selectors
import socket
import ssl
import struct
import time
from dataclasses import dataclass
from pathlib import Path

SERVED_BYTES = 100_000
"""A consumer that has read less has seen only responses without records."""

_DISCARDS = getattr(socket, "MSG_TRUNC", 0)
"""On Linux, TCP then drops the bytes without copying them."""


@dataclass(slots=True)
class Reader:
    head: bytes = b""
    left_bytes: int = 0
    read_bytes: int = 0
    responses: int = 0
    is_disconnected: bool = False


def connect(port: int, context: ssl.SSLContext | None) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", port), timeout=120)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection if context is None else context.wrap_socket(connection, server_hostname="127.0.0.1")


def tls_context(authority: Path | None) -> ssl.SSLContext | None:
    return None if authority is None else ssl.create_default_context(cafile=authority)


def text(value: str) -> bytes:
    return struct.pack(">h", len(value)) + value.encode()


def frame(api_key: int, version: int, body: bytes) -> bytes:
    content = struct.pack(">hhi", api_key, version, 0) + text("crowd") + body
    return struct.pack(">i", len(content)) + content


def default_fetch(topic: str, partitions: int) -> bytes:
    """From offset 0, with the defaults of Kafka's clients: 1 MiB per partition, and 50 MiB per response."""
    rows = b"".join(struct.pack(">iqi", each, 0, 1 << 20) for each in range(partitions))
    head = struct.pack(">iiiibi", -1, 500, 1, 50 << 20, 0, 1)
    return frame(1, 4, head + text(topic) + struct.pack(">i", partitions) + rows)


def consume(connections: list[socket.socket], request: bytes, seconds: float) -> list[Reader]:
    """All connections ask at once, and ask again after each response until `seconds` have passed and they have records."""
    readers = [Reader() for _ in connections]
    buffer = bytearray(4 << 20)
    with selectors.DefaultSelector() as selector:
        for connection, reader in zip(connections, readers, strict=True):
            connection.sendall(request)
            connection.setblocking(False)
            selector.register(connection, selectors.EVENT_READ, (connection, reader))
        until = time.monotonic() + seconds
        while selector.get_map():
            if not (ready := selector.select(60)):
                raise TimeoutError("the node has sent nothing for a minute")
            for key, _ in ready:
                connection, reader = key.data
                try:
                    if not _read(connection, reader, buffer):
                        continue
                    if time.monotonic() < until or (reader.read_bytes < SERVED_BYTES and reader.responses < 5):
                        connection.sendall(request)
                        continue
                except ConnectionError, ssl.SSLError:
                    reader.is_disconnected = True
                selector.unregister(connection)
    return readers


def _read(connection: socket.socket, reader: Reader, buffer: bytearray) -> bool:
    """Take what has arrived. True at the end of a response."""
    flags = 0 if isinstance(connection, ssl.SSLSocket) else _DISCARDS
    try:
        while len(reader.head) < 4:
            if not (piece := connection.recv(4 - len(reader.head))):
                raise ConnectionResetError
            reader.head += piece
            reader.left_bytes = int.from_bytes(reader.head, "big")
        while reader.left_bytes:
            if not (count := connection.recv_into(buffer, min(reader.left_bytes, len(buffer)), flags)):
                raise ConnectionResetError
            reader.left_bytes -= count
            reader.read_bytes += count
    except BlockingIOError, ssl.SSLWantReadError:
        return False
    reader.head = b""
    reader.responses += 1
    return True
