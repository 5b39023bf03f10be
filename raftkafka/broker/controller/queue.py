"""Serializes metadata changes: decide, commit through Raft, apply, answer.

Queued requests are decided in turn on a working image, their commands go through Raft together, and all are
answered once the commands have been applied here. Nothing else proposes metadata. A stale decision is harmless:
commands carry guards that `apply` checks. Deciding, encoding and responding run in slices.

Invariant: a command is proposed only after it has been read back from its bytes and applied on trial. Whatever fails
until then fails only its own request.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_reserved_slices
from raftkafka.metadata.apply import apply_all
from raftkafka.metadata.command_codec import UnstorableError, encode_checked, entries_of
from raftkafka.metadata.commands import Command, FenceBroker, NoteTime, level_of
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.metadata.size_limit import SizeLimit
from raftkafka.model.api import Response
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.features import needs_level
from raftkafka.model.ids import RaftIndex, Term, TimestampMs
from raftkafka.model.slices import sliced
from raftkafka.ports.consensus import Consensus, NotLeaderError, OutcomeUnknownError
from raftkafka.ports.probe import Probe

WAITING_MAX: Final = 10_000
BATCH_MAX: Final = 256

Decide = Callable[[Image], Decision]


@dataclass(slots=True)
class _Waiting:
    decide: Decide
    answer: asyncio.Future[Any]


@dataclass(slots=True)
class _Decided:
    """`items` are the encoded commands. `response` is from their trial, without the later decisions of the batch."""

    waiting: _Waiting
    decision: Decision
    items: list[bytes]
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
        self._task = background.Single(TaskKind.CONTROLLER_QUEUE, self._run)
        self._size_limit = SizeLimit()
        self._term: Term | None = None

    async def submit[Reply: Response](self, decide: Callable[[Image], Decision[Reply]]) -> Reply:
        """The response of the decision once its commands are applied on this node.

        Raises:
            ApiError: NOT_CONTROLLER (nothing was changed), REQUEST_TIMED_OUT (proposed, outcome unknown),
                THROTTLING_QUOTA_EXCEEDED (too many requests wait), INVALID_REQUEST or POLICY_VIOLATION (the metadata
                cannot hold the change), UNKNOWN_SERVER_ERROR (an unexpected exception, which is logged).
        """
        if len(self._waiting) >= WAITING_MAX:
            raise ApiError(
                ErrorCode.THROTTLING_QUOTA_EXCEEDED, f"{WAITING_MAX} controller requests are waiting already"
            )
        loop = asyncio.get_running_loop()
        answer: asyncio.Future[Reply] = loop.create_future()
        self._waiting.append(_Waiting(decide, answer))
        self._task.start()
        return await answer

    def fail_all(self, error: ApiError) -> None:
        """Fail all queued requests after a loss of leadership. None of them has been proposed."""
        while self._waiting:
            _answer(self._waiting.popleft(), error)

    async def _run(self) -> None:
        while self._waiting:
            runner.progressed()
            batch = [self._waiting.popleft() for _ in range(min(BATCH_MAX, len(self._waiting)))]
            try:
                with background.contained(TaskKind.CONTROLLER_QUEUE):
                    await self._decide_and_commit(batch)
            finally:
                # Only a bug leaves a request unanswered here; fail it so that it does not hang.
                for waiting in batch:
                    _answer(waiting, ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, "the controller failed; see its log"))

    async def _decide_and_commit(self, batch: list[_Waiting]) -> None:
        expected_index = RaftIndex(self._store.applied_index + 1)
        term = self._consensus.term
        if term != self._term:
            self._term, self._size_limit = term, SizeLimit()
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
        time_ms = None if self._now_ms is None else self._now_ms()
        dated = () if time_ms is None else (NoteTime(time_ms=time_ms),)
        decided: list[_Decided] = []
        for waiting in sliced(batch):
            with _alone(waiting):
                decision = waiting.decide(working)
                commands = decision.commands
                each = _Decided(waiting, decision, self._encoded(commands, working))
                # Fencing holds no client's value, changes thousands of partitions, and a failover waits for it.
                if commands and not (waiting is batch[-1] and all(type(one) is FenceBroker for one in commands)):
                    after = apply_all(working, index, (*dated, *commands)).image
                    each.response, working = decision.respond(after), after
                decided.append(each)
        return list(entries_of([item for each in decided for item in each.items], time_ms=time_ms)), decided

    def _encoded(self, commands: tuple[Command, ...], image: Image) -> list[bytes]:
        """Raises ApiError or UnstorableError unless every node can read the commands, and a snapshot of their result."""
        needed = max(map(level_of, sliced(commands)), default=0)
        if needed > image.feature_level and image.cluster_id:
            raise ApiError(ErrorCode.UNSUPPORTED_VERSION, needs_level("this", needed, image.feature_level))
        items = [encode_checked(each) for each in sliced(commands)]
        self._size_limit.admit(image, commands, sum(map(len, items)))
        return items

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
        with _alone(each.waiting):
            _answer(each.waiting, each.decision.respond(image) if early is None else early)


@contextmanager
def _alone(waiting: _Waiting) -> Iterator[None]:
    """An exception of the block fails this request and no other. The block must leave no state behind."""
    try:
        yield
    except ApiError as refusal:
        _answer(waiting, refusal)
    except UnstorableError as error:
        background.report(TaskKind.CONTROLLER_QUEUE, error)  # the decision should have refused the value
        _answer(waiting, ApiError(ErrorCode.INVALID_REQUEST, f"the metadata cannot store this change: {error}"))
    except Exception as error:  # noqa: BLE001 - reported
        _answer(waiting, ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, background.report(TaskKind.CONTROLLER_QUEUE, error)))


def _answer(waiting: _Waiting, outcome: Response | RaftKafkaError) -> None:
    if waiting.answer.done():
        return
    if isinstance(outcome, RaftKafkaError):
        waiting.answer.set_exception(outcome)
    else:
        waiting.answer.set_result(outcome)
