"""Connections that send frames in pieces, and note each response with its time."""

from __future__ import annotations

import asyncio
from collections import Counter, deque
from collections.abc import Callable
from random import Random
from typing import Any, NamedTuple

from raftkafka.model.api import Request
from raftkafka.model.api.sasl import SaslAuthenticate, SaslHandshake
from raftkafka.wire.session import PREFACE, ClientSession
from tests.simulation.streams.cluster import PASSWORD, PORT, Cluster
from tests.simulation.streams.wire import Wire
from tests.support.protocol.kafka_messages import MESSAGES, built, response_class

Then = Callable[[Any], None]


class Event(NamedTuple):
    """A response, or the end of a connection. `shown` is the decoded response, for a reader."""

    at: float
    api: str
    frame: bytes
    shown: Any = None


class Client:
    """One connection after the other. `cuts` chooses where frames are cut; None sends them whole."""

    def __init__(self, cluster: Cluster, name: str, user: str, *, is_native: bool, cuts: Random | None) -> None:
        self.cluster, self.name, self.user, self.is_native = cluster, name, user, is_native
        self.events: list[Event] = []
        self.wire: Wire | None = None
        self.expected: deque[tuple[str, Callable[[bytes], Any], Then | None]] = deque()
        self.sent: Counter[str] = Counter()
        self.abandoned: Counter[str] = Counter()
        self.has_ended = False
        self._cuts = cuts
        self._number = 0
        self._received, self._unsent = bytearray(), bytearray()

    def connect(self, port: int = PORT) -> None:
        self.wire = Wire(self.cluster.world.network.servers["node2", port], self._receive)
        self._session, self.has_ended = ClientSession(response_max_bytes=1 << 30), False
        self._unsent = bytearray(PREFACE if self.is_native else b"")

    def log_in(self) -> None:
        """Connect if necessary. On an open connection, the login renews the session."""
        if self.wire is None:
            self.connect()
        token = f"\0{self.user}\0{PASSWORD}".encode()
        if self.is_native:
            self.native(SaslHandshake(mechanism="PLAIN"))
            self.native(SaslAuthenticate(auth_bytes=token))
        else:
            self.kafka("SaslHandshake", 1, mechanism="PLAIN")
            self.kafka("SaslAuthenticate", 1, auth_bytes=token)

    def kafka(self, api: str, version: int, then: Then | None = None, **fields: Any) -> None:
        """Queue a request until `flush`."""
        if self.wire is None:
            self.log_in()
        self._number += 1
        self.sent[api] += 1
        request = built(MESSAGES[f"{api}Request"], version, **fields)
        request.with_header(correlation_id=self._number, client_id=self.name)
        self._unsent += request.encode(header=True, framed=True)
        response = response_class(MESSAGES[f"{api}Request"])
        if fields.get("acks") != 0:
            self.expected.append((api, lambda frame: response.decode(frame, version, header=True, framed=True), then))

    def native(self, request: Request, then: Then | None = None) -> None:
        if self.wire is None:
            self.log_in()
        self._number += 1
        self.sent[type(request).__name__] += 1
        session = self._session
        self._unsent += b"".join(session.encode_request(self._number, self.name, request))

        def decode(frame: bytes) -> Any:
            return session.receive(memoryview(frame), stable=False)[0][0].response

        self.expected.append((type(request).__name__, decode, then))

    async def flush(self, *, kept: int = 0) -> None:
        """Send the queued requests, but for the last `kept` bytes."""
        size = max(0, len(self._unsent) - kept)
        content, self._unsent, wire = bytes(self._unsent[:size]), self._unsent[size:], self.wire
        if wire is None or self.has_ended:
            return
        while self._cuts is not None and len(content) > 1 and self._cuts.random() < 0.25:
            at = self._cuts.randrange(1, min(len(content), self._cuts.choice((12, 100, 1 << 20))))
            wire.arrive(content[:at])
            content = content[at:]
            await asyncio.sleep(0.00001)
        if content:
            wire.arrive(content)

    def half_close(self) -> None:
        if self.wire is not None and not self.has_ended:
            self.has_ended = True
            self.wire.arrive(None)

    def reset(self) -> None:
        if self.wire is not None:
            self.wire.abort()

    def _receive(self, content: bytes | None) -> None:
        now, received = self.cluster.world.loop.now, self._received
        if content is None:
            self.events.append(Event(now, "closed", b""))
            self.wire = None
            self.abandoned.update(api for api, _, _ in self.expected)
            self.expected.clear()
            received.clear()
            return
        received += content
        while len(received) >= (size := 4 + int.from_bytes(received[:4])):
            frame = bytes(received[:size])
            del received[:size]
            api, decode, then = self.expected.popleft() if self.expected else ("unasked", bytes, None)
            try:
                response = decode(frame)
                if then is not None:
                    then(response)
            except Exception as error:  # noqa: BLE001 - the comparison reports it, and the node must not see it
                api, response = "unreadable", error
            self.events.append(Event(now, api, frame, response))
