"""A blocking client of an accepted connection, with or without TLS."""

from __future__ import annotations

import socket
import ssl

PATIENCE_S = 60


def read(client, count=1 << 40):
    """Raises SSLEOFError if the connection ends without close_notify."""
    received = bytearray()
    while len(received) < count and (more := client.recv(min(count - len(received), 1 << 16))):
        received += more
    return received


def dial(address, version):
    if version is None:
        return socket.create_connection(address, PATIENCE_S)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, version
    context.options &= ~getattr(ssl, "OP_IGNORE_UNEXPECTED_EOF", 0)
    return context.wrap_socket(socket.create_connection(address, PATIENCE_S), suppress_ragged_eofs=False)
