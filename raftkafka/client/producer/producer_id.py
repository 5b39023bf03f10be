"""The id and epoch under which a producer numbers its batches.

An idempotent producer asks for an id once, when it is first needed. For a transactional one see `transactions`.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Callable
from random import Random
from typing import Final

from raftkafka.client.connection.router import Router
from raftkafka.model.api.producers import InitProducerId, InitProducerIdResponse
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import NO_PRODUCER_ID, ProducerId

_log = logging.getLogger("raftkafka.client")

BACKOFF_MAX_S: Final = 0.5
"""Nothing can be sent without an id, so a broker that has none is asked again soon."""
_NO_RIGHT: Final = "a producer needs WRITE on a topic, or IDEMPOTENT_WRITE on the cluster"
"""Either right gets an id. The error code names only the cluster, but it is usually the topic's right that is missing."""


class Numbering:
    """`producer_id` is -1 while there is none, and nothing is sent then."""

    def __init__(self) -> None:
        self.producer_id: ProducerId = NO_PRODUCER_ID
        self.epoch = 0
        """The first epoch of each partition under this id."""
        self.is_used = False
        """Whether any batch has been numbered under this id."""
        self.refusal: ApiError | None = None
        """A permanent error that fails all waiting batches."""
        self.last_error: RaftKafkaError | None = None

    def renew(self, spent: ProducerId) -> None:
        """Called when all epochs of the id `spent` are used up, or there is no id yet."""


class Identity(Numbering):
    """The id of an idempotent producer. Calls `on_ready` when a broker grants or permanently refuses one."""

    def __init__(self, *, router: Router, timeout_s: float, random: Random, on_ready: Callable[[], None]) -> None:
        super().__init__()
        self._router = router
        self._timeout_s = timeout_s
        self._random = random
        self._on_ready = on_ready
        self._backoff = Backoff(first_s=0.02, max_s=BACKOFF_MAX_S)
        self._task: asyncio.Task[None] | None = None

    def request(self) -> None:
        """Request an id in the background, with retries. Cheap to call repeatedly."""
        is_under_way = self._task is not None and not self._task.cancelling()  # `asyncio.run` cancels all at its end
        if not is_under_way and self.producer_id < 0 and self.refusal is None:
            self._task = asyncio.get_running_loop().create_task(self._acquire())

    def renew(self, spent: ProducerId) -> None:
        """All epochs of the id `spent` are used up: get another one, unless that has been done."""
        if self.producer_id == spent:
            self.producer_id = NO_PRODUCER_ID
        self.request()

    async def stop(self) -> None:
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)

    async def _acquire(self) -> None:
        failures = 0
        while self.producer_id < 0 and self.refusal is None:
            try:
                self._take(await self._router.ask_any(InitProducerId(), timeout_s=self._timeout_s))
            except RaftKafkaError as error:
                _log.debug("no producer id yet: %s", error)
                self.last_error = error
                failures += 1
                await sleep(self._backoff.delay_s(failures, self._random))
        self._task = None
        self._on_ready()

    def _take(self, answer: InitProducerIdResponse) -> None:
        if answer.error_code is ErrorCode.NONE:
            self.producer_id = answer.producer_id
            self.last_error = None
            return
        lacks_right = answer.error_code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        error = ApiError(answer.error_code, _NO_RIGHT if lacks_right else answer.error_message or "")
        if error.code.retriable:
            raise error
        self.refusal = error
