"""Gets producer ids from the controller in blocks and hands them out one by one (KIP-730).

Invariant: no id is handed out twice. What is left of a block when the broker stops is never used.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.metadata.links import PRODUCER_ID_RANGE
from raftkafka.model.api.producers import AllocateProducerIds
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import BrokerEpoch, NodeId, ProducerId

_PROBLEM: Final = ProblemKey(TaskKind.PRODUCER_IDS)


class ProducerIds:
    """One request to the controller at a time, however many producers ask."""

    def __init__(
        self,
        *,
        node_id: NodeId,
        broker_epoch: Callable[[], BrokerEpoch],
        channel: ControllerChannel,
        timeout_s: float,
        next_free: Callable[[], int] = int,
    ) -> None:
        """`next_free` returns the first id that the controller has not allocated."""
        self._next_free = next_free
        self._node_id = node_id
        self._broker_epoch = broker_epoch
        self._channel = channel
        self._timeout_s = timeout_s
        self._next = 0
        self._end = 0
        self._failure: ApiError | None = None
        """The outcome of the latest request, for the producers that have waited for it."""
        self._asking: asyncio.Task[None] | None = None

    async def take(self) -> ProducerId:
        """A previously unused id.

        Raises:
            ApiError: COORDINATOR_LOAD_IN_PROGRESS, the controller cannot allocate ids now.
        """
        if self._next // PRODUCER_ID_RANGE < self._next_free() // PRODUCER_ID_RANGE:
            self._next = self._end  # a link has left this range to its source
        while self._next >= self._end:
            if self._asking is None:
                self._asking = background.start(TaskKind.PRODUCER_IDS, self._ask, on_failure=self._failed)
            await asyncio.shield(self._asking)
            if self._next >= self._end and self._failure is not None:
                raise ApiError(
                    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, f"the controller gave no producer ids: {self._failure}"
                )
        taken = ProducerId(self._next)
        self._next += 1
        return taken

    def _failed(self, problem: str) -> None:
        self._failure = ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, problem)

    async def _ask(self) -> None:
        self._failure = None
        try:
            request = AllocateProducerIds(broker_id=self._node_id, broker_epoch=self._broker_epoch())
            answer = await self._channel.ask(request, timeout_s=self._timeout_s)
            if answer.error_code is ErrorCode.NONE:
                self._next, self._end = answer.producer_id_start, answer.producer_id_start + answer.producer_id_len
            else:
                self._failure = ApiError(answer.error_code)
        except ApiError as error:
            self._failure = error
        finally:
            self._asking = None
        self._report()

    def _report(self) -> None:
        """Only producers repeat the request, so the problem also ends when they stop asking."""
        problems = node_problems()
        if self._failure is None:
            problems.solve(_PROBLEM)
        else:
            cause = f"the controller gave no producer ids: {self._failure}"
            problems.note(_PROBLEM, cause, grace_s=runner.GRACE_S, lasts_s=runner.GRACE_S)
