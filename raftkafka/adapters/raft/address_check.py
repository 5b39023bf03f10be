"""Checks that a voter listens at an address, by running only the server's half of the handshake.

The client never sends its own proof, so the check neither creates nor replaces a link.
"""

from __future__ import annotations

import asyncio
import struct
from ssl import SSLContext
from typing import Final, cast

from raftkafka.client.connection.names import connect, look_up
from raftkafka.model.errors import ProtocolError
from raftkafka.ports.consensus import RaftVoter
from raftkafka.wire.node_auth import MESSAGE_MAX_BYTES, NodeAuthClient

CHECK_TIMEOUT_S: Final = 1.0

_LENGTH: Final = struct.Struct("<I")


async def answers(voter: RaftVoter, auth: NodeAuthClient, tls: SSLContext | None = None) -> bool:
    """Return True if the node that `auth` expects answers at `voter`'s address, with `voter`'s directory."""
    check = _Check(auth)
    try:
        await look_up(voter.host)
        async with asyncio.timeout(CHECK_TIMEOUT_S):
            transport, _ = await connect(lambda: check, voter.host, voter.port, tls=tls, in_a_hurry=True)
            try:
                await check.proved
            finally:
                transport.abort()
    except OSError, TimeoutError, ProtocolError, ValueError:
        return False
    return auth.peer_identity.directory_id == voter.directory_id


class _Check(asyncio.Protocol):
    """A connection that tests a voter's address. `proved` is done when the server has proved its identity."""

    def __init__(self, auth: NodeAuthClient) -> None:
        self._auth = auth
        self._received = bytearray()
        self.proved: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        first = self._auth.first()
        cast(asyncio.Transport, transport).write(_LENGTH.pack(len(first)) + first)

    def data_received(self, data: bytes) -> None:
        self._received += data
        if self.proved.done() or len(self._received) < _LENGTH.size:
            return
        (length,) = _LENGTH.unpack_from(self._received)
        if length > MESSAGE_MAX_BYTES:
            self.proved.set_exception(ProtocolError(f"a frame of {length} bytes in place of a proof"))
        elif len(self._received) >= _LENGTH.size + length:
            try:
                self._auth.on_challenge(bytes(self._received[_LENGTH.size : _LENGTH.size + length]))
            except ProtocolError as error:
                self.proved.set_exception(error)
            else:
                self.proved.set_result(None)

    def connection_lost(self, exc: Exception | None) -> None:
        if not self.proved.done():
            self.proved.set_exception(ConnectionResetError("closed before the proof"))
