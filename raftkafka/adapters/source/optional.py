"""Asks a broker for what a source need not offer, and notices if it drops or ignores that request.

Hosted services and proxies may list an API, and then close the connection or stay silent when they get it.
Invariant: a request counts as ignored only if the same broker answers Metadata right afterwards.

A request that has never worked fails early if the source still answers Metadata, but closes the connection three times
or is silent for 2.5 seconds. New mirrors therefore do not wait for their configs. The request goes on, and once it is
answered, later ones get the whole timeout.
"""

from __future__ import annotations

import asyncio
from typing import Any, Final

from raftkafka.adapters.source.connection import BrokerConnection
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.wire.kafka import client as wire

DROPS_MAX: Final = 3
"""A request counts as ignored if it has lost its connection this many times in a row."""
PATIENCE_S: Final = 2.0
GRACE_S: Final = 0.5
"""A silent request gets PATIENCE_S before the broker is asked for Metadata, and GRACE_S after that answer."""


class IgnoredError(ApiError):
    """The broker answers Metadata, but not this kind of request. It may only be slow, so this proves nothing."""

    def __init__(self, message: str) -> None:
        super().__init__(ErrorCode.REQUEST_TIMED_OUT, message)


class OptionalApi:
    """One API of one broker. It has the connection `own` to itself, so it never delays the requests on `shared`.

    `is_served` is common to all brokers of a source. By API key, it is true once any has answered, and until then false
    if any has ignored the request. A served API gets the whole timeout of the connection until it fails. A request that
    its caller has given up goes on, so that a slow broker also shows what it serves.
    """

    def __init__(
        self,
        api: wire.ClientApi,
        *,
        own: BrokerConnection,
        shared: BrokerConnection,
        is_served: dict[int, bool],
    ) -> None:
        self._api = api
        self._own = own
        self._shared = shared
        self._is_served = is_served
        self._failures = 0
        self._overdue: asyncio.Task[wire.Message | ApiError] | None = None

    def close(self) -> None:
        self._own.close()
        if self._overdue is not None:
            self._overdue.cancel()

    async def request(self, **fields: Any) -> wire.Message:
        """Raises IgnoredError, or as `BrokerConnection.request`."""
        if self._overdue is not None and not self._overdue.done():
            await self._check_broker()
            if not self._overdue.done():
                raise self._ignored("does not answer")
        is_trusted = self._is_served.get(self._api.key) and not self._failures
        while True:
            await self._own.serves(self._api)  # a connection that cannot be opened says nothing about this API
            outcome = await (self._outcome(fields) if is_trusted else self._outcome_soon(fields))
            if not isinstance(outcome, ApiError):
                return outcome
            if is_trusted or outcome.code is not ErrorCode.NETWORK_EXCEPTION:
                raise outcome
            await self._check_broker()
            if self._failures >= DROPS_MAX:
                raise self._ignored("closes the connection on")

    async def _outcome(self, fields: dict[str, Any]) -> wire.Message | ApiError:
        try:
            response = await self._own.request(self._api, **fields)
        except ApiError as error:
            self._failures += error.code is ErrorCode.NETWORK_EXCEPTION
            return error
        self._failures = 0
        self._is_served[self._api.key] = True
        return response

    async def _outcome_soon(self, fields: dict[str, Any]) -> wire.Message | ApiError:
        task = asyncio.get_running_loop().create_task(self._outcome(fields))
        try:
            is_hopeless = self._is_served.get(self._api.key) is False or self._failures >= DROPS_MAX
            await asyncio.wait([task], timeout=GRACE_S if is_hopeless else PATIENCE_S)
            if not task.done():
                await self._check_broker()
                await asyncio.wait([task], timeout=GRACE_S)
        finally:
            if not task.done():
                self._overdue = task
        if not task.done():
            raise self._ignored("does not answer")
        return task.result()

    async def _check_broker(self) -> None:
        await self._shared.request(wire.METADATA, topics=[], allow_auto_topic_creation=False)

    def _ignored(self, how: str) -> IgnoredError:
        self._is_served.setdefault(self._api.key, False)
        return IgnoredError(f"{self._own.address} {how} {self._api.name}")
