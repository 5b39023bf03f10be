"""Finds the coordinator of a group or transactional id and sends requests to it.

The coordinator is the leader of a partition of `__consumer_offsets` or `__transaction_state`, so it can move. If a
response reports a move or no response arrives, the next request looks it up again. While a response is overdue, the
client asks other nodes whether the coordinator has moved.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Callable, Collection
from random import Random
from typing import Final

from raftkafka.client.connection.router import Router
from raftkafka.client.types import NotReachableError
from raftkafka.model.api import Request, Response
from raftkafka.model.api.groups import KEY_TYPE_TRANSACTION, FindCoordinator
from raftkafka.model.api.groups import Coordinator as TopicPartitionTuple
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError, RaftKafkaError
from raftkafka.model.ids import NodeId

_log = logging.getLogger("raftkafka.client")

PURPOSE: Final = "coordinator"
"""The connection for quick requests, such as heartbeats and commits."""

LOOK_S: Final = 1.0
"""While a response is pending, check at this interval whether the coordinator has moved."""

MOVED: Final = frozenset({ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_NOT_AVAILABLE})
LATER: Final = MOVED | {ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.REQUEST_TIMED_OUT}
"""Retriable errors: this coordinator or its successor may soon accept the same request."""


class KeyCoordinator:
    """The coordinator of one group id (`key_type` 0) or transactional id (1)."""

    def __init__(
        self, *, router: Router, key: str, key_type: int, backoff: Backoff, random: Random, request_timeout_s: float
    ) -> None:
        self.node: NodeId | None = None
        self._router = router
        self._key = key
        self._key_type = key_type
        self._name = f"{'transactional id' if key_type == KEY_TYPE_TRANSACTION else 'group'} {key!r}"
        self._backoff = backoff
        self._random = random
        self._request_timeout_s = request_timeout_s
        self._finding = asyncio.Lock()

    async def find(self) -> NodeId:
        """Return the cached coordinator, or look it up once.

        Raises:
            ApiError: COORDINATOR_NOT_AVAILABLE, ...
            RaftKafkaError: no node responded.
        """
        async with self._finding:
            if self.node is None:
                self.node = await self._look()
                _log.debug("%s: the coordinator is node %d", self._name, self.node)
            return self.node

    def forget(self, node: NodeId) -> None:
        """Drop `node` from the cache: it is no longer the coordinator, or does not respond."""
        if self.node == node:
            self.node = None

    async def ask[Reply: Response](
        self,
        request: Request[Reply],
        code_of: Callable[[Reply], ErrorCode],
        *,
        purpose: str = PURPOSE,
        timeout_s: float | None = None,
    ) -> Reply:
        """One try.

        Raises:
            ApiError: the coordinator cannot be found now, or refuses to answer.
            RaftKafkaError: no answer; the outcome is unknown (I18).
        """
        node = await self.find()
        try:
            channel = await self._router.channel(node, purpose=purpose)
        except RaftKafkaError:
            self.forget(node)
            raise
        answer = channel.request(request, timeout_s=timeout_s or self._request_timeout_s)
        try:
            while not answer.done():
                await asyncio.wait((answer,), timeout=LOOK_S)
                if not answer.done() and await self._moved(node):
                    raise NotReachableError(f"node {node} does not answer, and is not the coordinator any more")
            response = answer.result()
        except ApiError:
            raise
        except RaftKafkaError:
            # Requests still in flight on this connection must not take effect after later ones.
            self.forget(node)
            channel.abort()
            raise
        except asyncio.CancelledError:
            answer.cancel()
            raise
        if code_of(response) in MOVED:
            self.forget(node)
        return response

    async def ask_until[Reply: Response](
        self,
        request: Request[Reply],
        code_of: Callable[[Reply], ErrorCode],
        *,
        timeout_s: float,
        later: Collection[ErrorCode] = LATER,
        on_retry: Callable[[RaftKafkaError], None] | None = None,
    ) -> Reply:
        """Retry until the coordinator responds. The request must be idempotent.

        `code_of` must return a code from `later` if any part of the response has one. `on_retry` receives the reason
        for each retry.

        Raises:
            ApiError: a permanent error, or REQUEST_TIMED_OUT with the last error.
        """
        failures = 0
        reason: RaftKafkaError | None = None
        try:
            async with asyncio.timeout(timeout_s):
                while True:
                    try:
                        response = await self.ask(request, code_of)
                        if code_of(response) not in later:
                            return response
                        reason = ApiError(code_of(response))
                    except ApiError as error:
                        if not error.code.retriable:
                            raise
                        reason = error
                    except ProtocolError:
                        raise
                    except RaftKafkaError as error:
                        reason = error
                    if on_retry is not None:
                        on_retry(reason)
                    failures += 1
                    await sleep(self.delay_s(failures))
        except TimeoutError:
            text = f"no answer from the coordinator of {self._name}" + (f": {reason}" if reason else "")
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, text) from reason

    def delay_s(self, failures: int) -> float:
        """The delay after this many consecutive failures."""
        return self._backoff.delay_s(failures, self._random)

    async def _moved(self, node: NodeId) -> bool:
        try:
            return await self._look() != node
        except RaftKafkaError:
            return False  # no other node knows

    async def _look(self) -> NodeId:
        request = FindCoordinator(key_type=self._key_type, coordinator_keys=(self._key,))
        response = await self._router.ask_any(request, timeout_s=self._request_timeout_s)
        if len(response.coordinators) != 1:
            raise ProtocolError("unexpected response to FindCoordinator")
        place: TopicPartitionTuple = response.coordinators[0]
        if place.error_code is not ErrorCode.NONE:
            raise ApiError(place.error_code, place.error_message or self._name)
        if place.node_id not in self._router.view.brokers:
            self._router.request_update()
        return place.node_id
