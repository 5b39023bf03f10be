"""One connection between two nodes: framing, and the proof that both know the cluster secret.

A frame is a 4-byte little-endian length and a payload; an empty frame is a keepalive. Invariants: before
authentication, frames are limited to the size of handshake messages and none reaches Raft; a misbehaving peer causes
one log line and closes only its own connection.
"""

from __future__ import annotations

import asyncio
import logging
import struct
from collections.abc import Callable
from typing import Final, Protocol, cast

from raftkafka.adapters.raft.complaints import Complaints
from raftkafka.adapters.raft.messages import FRAME_MAX_BYTES
from raftkafka.model.errors import ProtocolError
from raftkafka.model.ids import NodeId
from raftkafka.wire.node_auth import MESSAGE_MAX_BYTES, NodeAuthClient, NodeAuthServer

_log = logging.getLogger("raftkafka.raft")

HANDSHAKE_TIMEOUT_S: Final = 2.0
IDLE_TIMEOUT_S: Final = 3.0
"""Live peers send a frame every second, so this much silence means a half-open connection."""
UNSENT_MAX_BYTES: Final = 64 << 20
"""A peer with more unsent bytes than this is disconnected. It catches up later from entries or a snapshot."""

TURN_BYTES: Final = 64 << 10
TURN_FRAMES: Final = 64
"""After so many bytes or frames the link waits for the next iteration of the loop. A node that catches up gets megabytes."""

_LENGTH: Final = struct.Struct("<I")


class LinkOwner(Protocol):
    """Receives the events of a link."""

    def link_up(self, link: Link) -> bool:
        """Called when the peer has authenticated as `link.peer`. Return False to refuse it."""
        ...

    def link_frame(self, link: Link, frame: bytes) -> None:
        """Handle a frame, which is empty for a keepalive. Raises ProtocolError if it is not a valid message."""
        ...

    def link_closed(self, link: Link) -> None: ...


class Link(asyncio.Protocol):
    """`auth` determines the role; the dialling side is the client. `peer` is None until the peer has authenticated.

    `on_failed_login` gets the host and the reason if the peer fails to authenticate. `slack_s` lengthens the handshake.
    """

    def __init__(
        self,
        owner: LinkOwner,
        auth: NodeAuthClient | NodeAuthServer,
        complaints: Complaints | None = None,
        on_failed_login: Callable[[str, str], None] | None = None,
        slack_s: float = 0.0,
    ) -> None:
        self._handshake_timeout_s = HANDSHAKE_TIMEOUT_S + slack_s
        self._on_failed_login = on_failed_login
        self._owner = owner
        self._complaints = complaints if complaints is not None else Complaints(_log)
        self._auth = auth
        self._loop = asyncio.get_running_loop()
        self._transport: asyncio.Transport | None = None
        self._received = bytearray()
        self._handshake_timer: asyncio.TimerHandle | None = None
        self.remote_host = self._remote_address = "?"
        self._challenged = False
        self._aborted = False
        self._is_paused = False
        self.timed_out = False
        self.peer: NodeId | None = None
        self.closed: asyncio.Future[None] = self._loop.create_future()
        self.heard_at = self._loop.time()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # Cast without a check: uvloop's transports are not subclasses of asyncio's.
        self._transport = cast(asyncio.Transport, transport)
        if self._aborted:
            # The node was stopped between the accept and this turn of the loop.
            self._transport.abort()
            return
        name = transport.get_extra_info("peername")
        if isinstance(name, tuple):
            self.remote_host, self._remote_address = str(name[0]), f"{name[0]}:{name[1]}"
        else:
            self.remote_host = self._remote_address = str(name)
        self._handshake_timer = self._loop.call_later(
            self._handshake_timeout_s, self._refuse, "authentication timed out"
        )
        if isinstance(self._auth, NodeAuthClient):
            self.send(self._auth.first())

    def data_received(self, data: bytes) -> None:
        self.heard_at = self._loop.time()
        self._received += data
        if not self._is_paused:
            self._take_turn()

    def _take_turn(self) -> None:
        try:
            is_turn_over = self._cut_frames()
        except ProtocolError as error:
            self._refuse(str(error))
            return
        if self._transport is None or self._transport.is_closing():
            return
        if is_turn_over:
            self._loop.call_soon(self._take_turn)
        if is_turn_over != self._is_paused:
            self._is_paused = is_turn_over
            (self._transport.pause_reading if is_turn_over else self._transport.resume_reading)()

    def _cut_frames(self) -> bool:
        """True if the turn is used up."""
        position = frames = 0
        is_turn_over = False
        received = self._received
        while len(received) - position >= _LENGTH.size and not is_turn_over and not self.is_closing:
            (length,) = _LENGTH.unpack_from(received, position)
            limit = MESSAGE_MAX_BYTES if self.peer is None else FRAME_MAX_BYTES
            if length > limit:
                raise ProtocolError(f"a frame of {length} bytes exceeds the limit of {limit}")
            end = position + _LENGTH.size + length
            if len(received) < end:
                break
            frame = bytes(memoryview(received)[position + _LENGTH.size : end])
            position, frames = end, frames + 1
            is_turn_over = position >= TURN_BYTES or frames >= TURN_FRAMES
            if self.peer is None:
                self._on_handshake(frame)
            else:
                self._owner.link_frame(self, frame)
        del received[:position]
        return is_turn_over

    def _on_handshake(self, frame: bytes) -> None:
        if isinstance(self._auth, NodeAuthClient):
            peer, proof = self._auth.on_challenge(frame)
            self.send(proof)
            self._authenticated(peer)
        elif self._challenged:
            self._authenticated(self._auth.on_proof(frame))
        else:
            self._challenged = True
            self.send(self._auth.on_first(frame))

    def _authenticated(self, peer: NodeId) -> None:
        if self._handshake_timer is not None:
            self._handshake_timer.cancel()
        self.peer = peer
        if not self._owner.link_up(self):
            self.peer = None
            raise ProtocolError(f"node {peer} is not another node of this cluster")

    def connection_lost(self, exc: Exception | None) -> None:
        if self.closed.done():
            return
        if self._handshake_timer is not None:
            self._handshake_timer.cancel()
        is_check = isinstance(self._auth, NodeAuthServer) and self._auth.is_address_check
        if self._challenged and not self._aborted and not is_check:
            # A node with another secret notices that in the challenge, and leaves.
            self._note_failed_login("it closed the connection without proving that it knows the cluster secret")
        self._transport = None
        self._received.clear()
        self.closed.set_result(None)
        self._owner.link_closed(self)

    def abandon(self) -> None:
        """Close a link whose connection attempt was cancelled, possibly in the turn in which it succeeded.

        uvloop closes such a transport without notifying its protocol, and `is_closing` stays False.
        """
        self.connection_lost(None)

    def send(self, payload: bytes) -> bool:
        """False when the connection is closing, or the peer does not read."""
        transport = self._transport
        if transport is None or transport.is_closing():
            return False
        if transport.get_write_buffer_size() > UNSENT_MAX_BYTES:
            self._refuse("it is not reading its messages")
            return False
        transport.write(_LENGTH.pack(len(payload)) + payload)
        return True

    def check_idle(self, now: float, slack_s: float = 0.0) -> None:
        """Send a keepalive, and close the link if the peer has been silent for too long."""
        if now - self.heard_at > IDLE_TIMEOUT_S + slack_s:
            self.timed_out = True
            self._refuse(f"silent for {IDLE_TIMEOUT_S + slack_s:.0f} s")
        else:
            self.send(b"")

    @property
    def directory_id(self) -> bytes:
        """The id of the peer's Raft directory; empty before authentication."""
        return self._auth.peer_identity.directory_id

    @property
    def compares_histories(self) -> bool:
        """Whether both ends know `HistoryReport`."""
        return self._auth.compares_histories

    @property
    def is_closing(self) -> bool:
        return self._transport is None or self._transport.is_closing()

    def abort(self) -> None:
        self._aborted = True
        if self._transport is not None:
            self._transport.abort()

    def _refuse(self, reason: str) -> None:
        if not self.is_closing:
            known = "" if self.peer is None else f"node {self.peer} at "
            self._complaints.say(
                known + self.remote_host, reason, self._loop.time(), address=known + self._remote_address
            )
            self._note_failed_login(reason)
            self.abort()

    def _note_failed_login(self, reason: str) -> None:
        if self.peer is None and self._on_failed_login is not None:
            self._on_failed_login(self.remote_host, reason)
