"""Writes and sends JSON in pieces, because one pass over a large response would hold the event loop."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable, Iterable, Iterator
from dataclasses import is_dataclass
from typing import Final

from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from raftkafka.broker.turns import in_slices
from raftkafka.console.api.schema import as_json, members
from raftkafka.model.slices import sliced

PIECE_CHARACTERS: Final = 128 << 10
HEADERS: Final = {"cache-control": "no-store"}
MEDIA_TYPE: Final = "application/json"

encode: Final = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), allow_nan=False).encode


def texts_of(answer: object) -> Iterator[str]:
    """The JSON of an answer. Its long lists are at its top level, so those are written item by item."""
    if not is_dataclass(answer):
        yield encode(as_json(answer))
        return
    yield "{"
    for at, member in enumerate(members(type(answer))):
        value = getattr(answer, member.field)
        yield f"{',' if at else ''}{encode(member.name)}:"
        if isinstance(value, tuple | list):
            yield "["
            yield from (f"{',' if index else ''}{encode(as_json(each))}" for index, each in enumerate(value))
            yield "]"
        else:
            yield encode(as_json(value))
    yield "}"


def pieces_of(texts: Iterable[str]) -> Iterator[bytes]:
    """The texts in UTF-8, joined to pieces of about `PIECE_CHARACTERS`. None is empty. May pause.

    A lone surrogate of a user's text becomes its escape, which is the same in JSON.
    """
    gathered: list[str] = []
    size = 0
    for text in sliced(texts):
        gathered.append(text)
        size += len(text)
        if size >= PIECE_CHARACTERS:
            yield "".join(gathered).encode(errors="backslashreplace")
            gathered, size = [], 0
    if size:
        yield "".join(gathered).encode(errors="backslashreplace")


async def response_of(unwritten: Iterable[bytes], status: int) -> Response:
    """A response that is written completely before it is sent, so that it states its length."""
    pieces = await in_slices(lambda: list(unwritten))
    if len(pieces) == 1:
        return Response(pieces[0], status, headers=HEADERS, media_type=MEDIA_TYPE)
    return PiecewiseResponse(iter(pieces), status, size_bytes=sum(map(len, pieces)))


class PiecewiseResponse(Response):
    """Takes the next piece when the client has room for it. `on_end` is called however the sending ends."""

    media_type = MEDIA_TYPE

    def __init__(
        self,
        pieces: Iterator[bytes],
        status: int,
        *,
        size_bytes: int | None = None,
        on_end: Callable[[], object] = lambda: None,
    ) -> None:
        self.status_code = status
        self.init_headers(HEADERS if size_bytes is None else {**HEADERS, "content-length": str(size_bytes)})
        self._pieces = pieces
        self._on_end = on_end

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        try:
            await send({"type": "http.response.start", "status": self.status_code, "headers": self.raw_headers})
            while piece := await in_slices(lambda: next(self._pieces, b"")):
                await send({"type": "http.response.body", "body": piece, "more_body": True})
                await asyncio.sleep(0)
            await send({"type": "http.response.body", "body": b""})
        finally:
            self._on_end()
