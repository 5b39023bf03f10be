"""Connections that keep encoding and decoding apart from sending, so that the client is idle while a node is measured."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any, Self

from benchmarks.stalls import kafka_forms
from raftkafka.client.connection.login import Login
from raftkafka.model.api import Request
from raftkafka.model.api.sasl import CLUSTER_SECRET, SaslAuthenticate, SaslHandshake
from raftkafka.model.errors import ApiError
from raftkafka.wire.native.apis import APIS
from raftkafka.wire.node_auth import NONCE_BYTES, NodeAuthClient
from raftkafka.wire.session import PREFACE, ClientSession


class RowFailedError(Exception):
    """The node did not do what a row asked for, so the row's figures would mean nothing."""


def demand(condition: object, otherwise: str) -> None:
    if not condition:
        raise RowFailedError(otherwise)


class Link:
    """Takes the product's own request values. Responses are dicts in both protocols."""

    preface = b""

    def __init__(self, streams: tuple[asyncio.StreamReader, asyncio.StreamWriter], topics: dict[str, bytes]) -> None:
        self._reader, self._writer = streams
        self._topics = topics
        self._in_use = asyncio.Lock()

    @classmethod
    async def open(cls, port: int, topics: dict[str, bytes]) -> Self:
        """`topics` gives the id of each topic."""
        link = cls(await asyncio.open_connection("127.0.0.1", port, limit=1 << 22), topics)
        link._writer.write(cls.preface)
        return link

    def encode(self, request: Any) -> bytes:
        raise NotImplementedError

    def decode(self, request: Any, frame: bytes) -> Any:
        raise NotImplementedError

    async def exchange(self, frames: Sequence[bytes]) -> list[bytes]:
        """Send all frames at once. The responses come without their length."""
        async with self._in_use:
            self._writer.writelines(frames)
            return [await self._reader.readexactly(int.from_bytes(await self._reader.readexactly(4))) for _ in frames]

    async def ask_all(self, requests: Sequence[Any], *, allowed: Iterable[int] = ()) -> list[Any]:
        frames = await self.exchange([self.encode(each) for each in requests])
        return [checked(self.decode(*pair), allowed) for pair in zip(requests, frames, strict=True)]

    async def ask(self, request: Any, *, allowed: Iterable[int] = ()) -> Any:
        return (await self.ask_all([request], allowed=allowed))[0]

    async def log_in(self, login: Login) -> None:
        await self.ask(SaslHandshake(mechanism=login.mechanism))
        exchange = login.exchange()
        with suppress(StopIteration):
            message = next(exchange)
            while True:
                message = exchange.send(await self._step(message))

    async def log_in_as_node(self, node_id: Any, secret: bytes) -> None:
        await self.ask(SaslHandshake(mechanism=CLUSTER_SECRET))
        client = NodeAuthClient(secret=secret, node_id=node_id, nonce=secrets.token_bytes(NONCE_BYTES))
        await self._step(client.on_challenge(await self._step(client.first()))[1])

    async def _step(self, message: bytes) -> bytes:
        return (await self.ask(SaslAuthenticate(auth_bytes=message)))["auth_bytes"]

    def close(self) -> None:
        self._writer.transport.abort()


class NativeLink(Link):
    preface = PREFACE

    def encode(self, request: Request) -> bytes:
        return b"".join(ClientSession(response_max_bytes=0).encode_request(1, "stalls", request))

    def decode(self, request: Request, frame: bytes) -> Any:
        session = ClientSession(response_max_bytes=len(frame))
        # The session learns from a request which response to expect. Only the type matters.
        session._expected.append((1, APIS[type(request)]))
        [answer], _, _ = session.receive(memoryview(len(frame).to_bytes(4) + frame), stable=True)
        if isinstance(answer.response, ApiError):
            return {"error_code": answer.response.code, "error_message": answer.response.message}
        return kafka_forms.plain(answer.response)


class KafkaLink(Link):
    def encode(self, request: Request | kafka_forms.KafkaOnly) -> bytes:
        return kafka_forms.encode(request, self._topics)

    def decode(self, request: Request | kafka_forms.KafkaOnly, frame: bytes) -> Any:
        return kafka_forms.decode(request.api_key, frame)


LINKS = {"kafka": KafkaLink, "native": NativeLink}


def levels(response: Any) -> Iterable[list[Any]]:
    """The values at each depth of a response."""
    level = [response]
    while level:
        yield level
        inner = [each.values() if type(each) is dict else each for each in level if type(each) in (dict, tuple, list)]
        level = [value for values in inner for value in values if type(value) in (dict, tuple, list)]


def checked(response: Any, allowed: Iterable[int] = ()) -> Any:
    """Raises RowFailedError for an error code anywhere in the response."""
    fine = {0, None, *allowed}
    for level in levels(response):
        for each in level:
            if type(each) is dict and not fine.issuperset([each.get("error_code"), *each.get("error_codes", ())]):
                raise RowFailedError(f"the response has an error: {str(each)[:300]}")
    return response


def breadth(response: Any) -> int:
    """The number of list items at the depth that has the most."""
    return max(sum(len(each) for each in level if type(each) is not dict) for level in levels(response))
