"""Serializes metadata changes: decide, commit through Raft, apply, answer.

Layer 3. Queued requests are decided in turn on a working image, their commands go through Raft together, and all are
answered once the commands have been applied here. Nothing else proposes metadata. A stale decision is harmless:
commands carry guards that `apply` checks. Deciding, encoding and responding run in slices.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from raftkafka.broker import background
from raftkafka.broker.membership.metadata_store import MetadataStore
from raftkafka.broker.turns import in_reserved_slices
from raftkafka.metadata.apply import apply_all
from raftkafka.metadata.command_codec import encode_entries
from raftkafka.metadata.commands import Command, level_of
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.model.api import Response
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import RaftIndex, TimestampMs
from raftkafka.model.slices import sliced
from raftkafka.ports.consensus import Consensus, NotLeaderError, OutcomeUnknownError
from raftkafka.ports.probe import Probe

WAITING_MAX: Final = 10_000
BATCH_MAX: Final = 256

Decide = Callable[[Image], Decision]


@dataclass(slots=True)
class _Waiting:
    decide: Decide
    answer: asyncio.Future[Response]


@dataclass(slots=True)
class _Decided:
    """`response` is from the image with this decision and without the later ones of its batch, if there are any."""

    waiting: _Waiting
    decision: Decision
    response: Response | None = None


class ControllerQueue:
    """Runs decisions while this node leads Raft."""

    def __init__(
        self,
        *,
        consensus: Consensus,
        store: MetadataStore,
        probe: Probe,
        timeout_s: float,
        now_ms: Callable[[], TimestampMs] | None = None,
    ) -> None:
        self._consensus = consensus
        self._store = store
        self._probe = probe
        self._timeout_s = timeout_s
        self._now_ms = now_ms
        self._waiting: deque[_Waiting] = deque()
        self._task: asyncio.Task[None] | None = None

    async def submit(self, decide: Decide) -> Response:
        """The response of the decision once its commands are applied on this node.

        Raises:
            ApiError: NOT_CONTROLLER (nothing was changed), REQUEST_TIMED_OUT (proposed, outcome unknown),
                THROTTLING_QUOTA_EXCEEDED (too many requests wait).
        """
        if len(self._waiting) >= WAITING_MAX:
            raise ApiError(
                ErrorCode.THROTTLING_QUOTA_EXCEEDED, f"{WAITING_MAX} controller requests are waiting already"
            )
        loop = asyncio.get_running_loop()
        waiting = _Waiting(decide, loop.create_future())
        self._waiting.append(waiting)
        if self._task is None:
            self._task = background.start(self._run(), name="controller queue")
        return await waiting.answer

    def fail_all(self, error: ApiError) -> None:
        """Fail all queued requests after a loss of leadership. None of them has been proposed."""
        while self._waiting:
            _answer(self._waiting.popleft(), error)

    async def _run(self) -> None:
        try:
            while self._waiting:
                batch = [self._waiting.popleft() for _ in range(min(BATCH_MAX, len(self._waiting)))]
                try:
                    await self._decide_and_commit(batch)
                finally:
                    # Only a bug leaves a request unanswered here; fail it so that it does not hang.
                    for waiting in batch:
                        _answer(waiting, ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, "the controller failed; see its log"))
        finally:
            self._task = None

    async def _decide_and_commit(self, batch: list[_Waiting]) -> None:
        expected_index = RaftIndex(self._store.applied_index + 1)
        term = self._consensus.term
        entries, decided = await in_reserved_slices(self._decide, batch, self._store.image, expected_index)
        try:
            if self._consensus.term != term:
                # Another controller may have changed what no command guards, such as the rights of the callers.
                raise NotLeaderError("the Raft term changed while the request was decided")
            await self._commit(entries)
        except NotLeaderError as error:
            failure = ApiError(ErrorCode.NOT_CONTROLLER, str(error))
        except OutcomeUnknownError as error:
            failure = ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the outcome is unknown: {error}")
        else:
            # A later request of the batch may have undone an earlier one, which has succeeded all the same.
            as_expected = self._store.applied_index == expected_index
            await in_reserved_slices(_respond, decided, self._store.image, as_expected=as_expected)
            return
        for each in decided:
            _answer(each.waiting, failure)

    def _decide(self, batch: list[_Waiting], working: Image, index: RaftIndex) -> tuple[list[bytes], list[_Decided]]:
        """Only the broker epoch of a registration depends on `index`. If that turns out wrong, the epoch is read back."""
        undone: tuple[Command, ...] = ()
        commands: list[Command] = []
        decided: list[_Decided] = []
        for waiting in sliced(batch):
            if undone:
                # Apply only if another request follows: fencing changes thousands of partitions and is usually alone in
                # its batch.
                working, undone = apply_all(working, index, undone).image, ()
                decided[-1].response = decided[-1].decision.respond(working)
            try:
                decision = waiting.decide(working)
            except ApiError as refused:
                _answer(waiting, refused)
                continue
            needed = max(map(level_of, sliced(decision.commands)), default=0)
            if needed > working.feature_level and working.cluster_id:
                text = f"this needs feature level {needed}, the cluster's metadata has {working.feature_level}"
                _answer(waiting, ApiError(ErrorCode.UNSUPPORTED_VERSION, text))
                continue
            if decision.commands:
                undone = tuple(decision.commands)
                commands.extend(decision.commands)
            decided.append(_Decided(waiting, decision))
        time_ms = None if self._now_ms is None else self._now_ms()
        return list(encode_entries(commands, time_ms=time_ms)), decided

    async def _commit(self, entries: list[bytes]) -> None:
        """Propose the entries in order.

        Raises:
            NotLeaderError: nothing was proposed.
            OutcomeUnknownError: all, some or none of it may be applied.
        """
        loop = asyncio.get_running_loop()
        proposed = False
        for entry in entries:
            began = loop.time()
            try:
                await self._consensus.propose(entry, timeout_s=self._timeout_s)
            except NotLeaderError as error:
                if not proposed:
                    raise
                raise OutcomeUnknownError(f"only a part of it was proposed: {error}") from error
            proposed = True
            self._probe.raft_commit(loop.time() - began)


def _respond(decided: list[_Decided], image: Image, *, as_expected: bool) -> None:
    for each in sliced(decided):
        early = each.response if as_expected else None
        _answer(each.waiting, each.decision.respond(image) if early is None else early)


def _answer(waiting: _Waiting, outcome: Response | RaftKafkaError) -> None:
    if waiting.answer.done():
        return
    if isinstance(outcome, RaftKafkaError):
        waiting.answer.set_exception(outcome)
    else:
        waiting.answer.set_result(outcome)
