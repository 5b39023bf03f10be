"""The connection on which a follower fetches from one leader.

Invariant: at most one fetch is in flight, apart from the request that interrupts ("calls back") it. The next
request of a session completes a waiting one, so adding partitions never needs a full fetch.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.model.api.fetch import Fetch, FetchResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.fetch_session import INITIAL_EPOCH, next_epoch
from raftkafka.model.ids import NodeId
from raftkafka.ports.peer import FETCH, Peers, PeerUnavailableError

_log = logging.getLogger("raftkafka.fetcher")

CALL_BACK_S: Final = 1.0
"""How long an interrupted fetch may take before its connection is considered broken. A large session gets this time
once more for every PATIENT_ROWS partitions, because it is expensive to build again.
"""
PATIENT_ROWS: Final = 2_000

CONNECTIONS: Final = 8
"""A fetch that cannot be interrupted is followed by one on another connection: responses arrive in order, and the
previous request may wait at the leader for `replica.fetch.wait.max.ms`.
"""

FETCH_GRACE_S: Final = 30.0
"""Failing fetches are a problem after this long. A leader that is down has lost its leaderships by then."""

_ASK_WHOLE: Final = frozenset({ErrorCode.FETCH_SESSION_ID_NOT_FOUND, ErrorCode.INVALID_FETCH_SESSION_EPOCH})


class LeaderLink:
    """`on_stuck` is called if an interrupted fetch does not end. The caller then cancels it and uses `successor`."""

    def __init__(
        self, *, peers: Peers, leader_id: NodeId, timeout_s: float, on_stuck: Callable[[], None], number: int = 0
    ) -> None:
        self._peers = peers
        self._leader_id = leader_id
        self._timeout_s = timeout_s
        self._on_stuck = on_stuck
        self._number = number
        self._purpose = f"{FETCH}-{number}"
        self._in_flight: Fetch | None = None
        self._call_back: asyncio.Task[FetchResponse] | None = None
        self._patience: asyncio.TimerHandle | None = None

    def successor(self) -> LeaderLink:
        """A link on the next connection."""
        return LeaderLink(
            peers=self._peers,
            leader_id=self._leader_id,
            timeout_s=self._timeout_s,
            on_stuck=self._on_stuck,
            number=(self._number + 1) % CONNECTIONS,
        )

    async def ask(self, question: Fetch) -> list[FetchResponse]:
        """Send a fetch and return its response, and that of the call-back if there was one. Empty on failure.

        A failure is noted as the problem of the current job.
        """
        self._in_flight = question
        try:
            answers = [
                await self._peers.request(self._leader_id, question, timeout_s=self._timeout_s, purpose=self._purpose)
            ]
            if self._call_back is not None:
                answers.append(await self._call_back)
        except (PeerUnavailableError, ApiError) as error:
            _log.debug("fetch from node %d: %s", self._leader_id, error)
            runner.failed(f"the leader does not answer: {runner.cause_of(error)}", grace_s=FETCH_GRACE_S)
            return []
        finally:
            self._in_flight = None
            if self._patience is not None:
                self.end_interruption()
        for answer in answers:
            if answer.error_code and answer.error_code not in _ASK_WHOLE:
                # A restarted node has a stale epoch until its registration is complete.
                level = logging.DEBUG if answer.error_code is ErrorCode.STALE_BROKER_EPOCH else logging.INFO
                _log.log(level, "node %d refuses our fetch: %s", self._leader_id, answer.error_code.name)
                runner.failed(f"the leader refuses the fetch with {answer.error_code.name}", grace_s=FETCH_GRACE_S)
                return []
        return answers

    def interrupt(self, *, session_rows: int) -> None:
        """End the fetch in flight soon, if there is one. Without a session, a waiting fetch is stuck at once."""
        question = self._in_flight
        if question is None or self._patience is not None:
            return
        loop = asyncio.get_running_loop()
        patience_s = CALL_BACK_S * (1 + session_rows // PATIENT_ROWS)
        if question.max_wait_ms and question.session_epoch == INITIAL_EPOCH:
            patience_s = 0
        elif question.max_wait_ms:
            self._call_back = loop.create_task(self._send_call_back(question))
            # Always retrieve the exception: this task may be cancelled in the iteration in which it fails.
            self._call_back.add_done_callback(lambda done: done.cancelled() or done.exception())
        self._patience = loop.call_later(patience_s, self._on_stuck)

    def end_interruption(self) -> None:
        for each in (self._patience, self._call_back):
            if each is not None:
                each.cancel()
        self._patience = self._call_back = None

    async def _send_call_back(self, question: Fetch) -> FetchResponse:
        """Send an empty next request of the session."""
        empty = replace(
            question,
            max_wait_ms=0,
            max_bytes=0,
            session_epoch=next_epoch(question.session_epoch),
            partitions=(),
            forgotten=(),
        )
        return await self._peers.request(self._leader_id, empty, timeout_s=self._timeout_s, purpose=self._purpose)
