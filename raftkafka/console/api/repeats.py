"""Makes a change safe to send twice: a request that repeats an `Idempotency-Key` gets the answer of the first.

Invariant: a step with a key runs to its end even if its connection is lost, and only its own user gets its answer.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from functools import partial
from hashlib import sha256
from http import HTTPStatus
from typing import Final, NamedTuple

from starlette.responses import Response

from raftkafka.console.api.errors import HttpError, bad_request

HEADER: Final = "Idempotency-Key"
KEY_CHARACTERS_MAX: Final = 255
KEPT_MAX: Final = 10_000
KEPT_BYTES_MAX: Final = 16 << 20
"""Beyond either bound, the oldest answers are forgotten."""

_Key = tuple[str | None, str]


class _Step(NamedTuple):
    request_digest: bytes
    answer: asyncio.Task[Response]


class Repeats:
    """Call `stop` after the last request."""

    def __init__(self) -> None:
        self._steps: dict[_Key, _Step] = {}
        self._answered_bytes: dict[_Key, int] = {}  # oldest first
        self._size_bytes = 0

    async def once(
        self, user: str | None, key: str, request: bytes, act: Callable[[], Coroutine[None, None, Response]]
    ) -> Response:
        """The answer of `act`, which is called only for a new key, and returns a failure as a response.

        Raises HttpError if the key is invalid, or belongs to another request.
        """
        if not 0 < len(key) <= KEY_CHARACTERS_MAX:
            raise bad_request(f"{HEADER}: its length has to be from 1 to {KEY_CHARACTERS_MAX}")
        digest = sha256(request).digest()
        step = self._steps.get((user, key))
        if step is None:
            step = self._steps[user, key] = _Step(digest, asyncio.create_task(act()))
            step.answer.add_done_callback(partial(self._keep, (user, key)))
        elif step.request_digest != digest:
            raise HttpError(HTTPStatus.CONFLICT, "IDEMPOTENCY_KEY_REUSED", f"another request had this {HEADER}")
        return await asyncio.shield(step.answer)

    async def stop(self) -> None:
        running = [each.answer for each in self._steps.values() if each.answer.cancel()]
        await asyncio.gather(*running, return_exceptions=True)

    def _keep(self, key: _Key, answer: asyncio.Task[Response]) -> None:
        if answer.cancelled():
            del self._steps[key]
            return
        self._answered_bytes[key] = len(answer.result().body)
        self._size_bytes += self._answered_bytes[key]
        while len(self._answered_bytes) > KEPT_MAX or self._size_bytes > KEPT_BYTES_MAX:
            oldest = next(iter(self._answered_bytes))
            self._size_bytes -= self._answered_bytes.pop(oldest)
            del self._steps[oldest]
