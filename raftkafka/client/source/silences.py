"""Notices that a broker ignores a kind of request whose answer may also just take long.

Layer 3. Invariant: work is given up only if the broker has answered Metadata, and has for SILENT_S not answered the
smallest request of that kind. A large or stuck group therefore never counts as a missing API.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Hashable
from typing import Any, TypeVar

from raftkafka.client.source.optional import GRACE_S, PATIENCE_S, SILENT_S, IgnoredError
from raftkafka.model.errors import ApiError, ErrorCode

_T = TypeVar("_T")
_Probe = Callable[[], Awaitable[object]]


class Silences:
    """A key stands for one API of one broker."""

    def __init__(self) -> None:
        self._heard: set[Hashable] = set()
        self._ignored: set[Hashable] = set()

    async def watched(self, key: Hashable, work: Callable[[], Coroutine[Any, Any, _T]], probe: _Probe) -> _T:
        """The result of `work`. Only if that is overdue, `probe` sends the smallest request through an `OptionalApi`.

        Raises:
            ApiError: INVALID_REQUEST if the broker ignores the API, or as `work`.
        """
        if key in self._ignored and (error := await self._silence(key, probe)) is not None:
            raise error
        if key in self._heard:
            return await work()
        loop = asyncio.get_running_loop()
        task = loop.create_task(work())
        try:
            deadline = loop.time() + SILENT_S
            await asyncio.wait([task], timeout=PATIENCE_S)
            while not task.done() and (error := await self._silence(key, probe)) is not None:
                if not task.done() and (key in self._ignored or loop.time() >= deadline):
                    self._ignored.add(key)
                    raise error
                await asyncio.wait([task], timeout=GRACE_S)
            return await task
        finally:
            task.cancel()

    async def _silence(self, key: Hashable, probe: _Probe) -> ApiError | None:
        try:
            await probe()
            self._heard.add(key)
        except IgnoredError as error:
            return ApiError(ErrorCode.INVALID_REQUEST, error.message)
        except ApiError:
            pass  # the broker is away, which the work finds out itself
        self._ignored.discard(key)
        return None
