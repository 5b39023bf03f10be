"""Answers the requests of the REST API; implements `ports.registry.Registry`. Layer 4.

A request is decided on a state that has caught up with the leader of `_schemas`. One that would write is passed on to
that leader, which decides it again, one at a time. If the leader runs no registry, the request is decided here. Either
way the leader appends it only if nothing was written in between (ADR 53).
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Any, Final

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse
from raftkafka.model.backup import RESTORE_MARK
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.ports.registry import SubjectRights
from raftkafka.registry.decision import Decision, decide
from raftkafka.registry.store import RECORD_MAX_BYTES, Store, Sync
from raftkafka.schemas.errors import Code, RegistryError, refusal
from raftkafka.schemas.parser import Parser
from raftkafka.schemas.sandbox import Sandbox

TIMEOUT_S: Final = 15.0
"""The wait for `_schemas`, without the time for parsing. It is long enough for the election of a new leader."""
ANSWER_MAX_S: Final = 90.0
"""The time for a whole request, which may need several slow tasks of the parser."""
HOLD_MAX_S: Final = 1.0
"""The other writers wait so long for a task of the parser. Then its request must go on without the writer's lock."""
BODY_MAX_BYTES: Final = 8 * RECORD_MAX_BYTES
FOLLOW_S: Final = 2.0
COMPLAIN_S: Final = 30.0
_RETRY_S: Final = 0.1
_LOG: Final = logging.getLogger("raftkafka.registry")

PassOn = Callable[[AskRegistry, float], Awaitable[AskRegistryResponse | None]]
"""Like `SchemaLog.pass_on`."""


@dataclass(slots=True)
class _Asked:
    request: AskRegistry
    rights: SubjectRights
    began: float
    parsing_s: float = 0.0
    doubt: RaftKafkaError | None = None
    """Why the outcome of an earlier attempt to write is unknown."""

    @property
    def deadline(self) -> float:
        return self.began + self.parsing_s + TIMEOUT_S


class RegistryService:
    """Without `pass_on`, this is a test's only registry: it trusts its state while no broker answers."""

    def __init__(self, sync: Sync, pass_on: PassOn | None = None) -> None:
        self.store = Store(sync)
        self._sandbox = Sandbox()
        self._parser = Parser(self._sandbox)
        self._pass_on = pass_on
        self._now = asyncio.get_running_loop().time
        self._writer = asyncio.Lock()
        self._follower = background.Single(TaskKind.SCHEMA_FOLLOWER, self._follow)

    def follow(self) -> None:
        """Keep reading, so that the known schemas can be served through an outage."""
        self._follower.start()

    async def stop(self) -> None:
        await self._follower.stop()
        await self.store.stop()
        await self._sandbox.stop()

    async def answer(self, request: AskRegistry, rights: SubjectRights) -> AskRegistryResponse:
        try:
            if len(request.body) > BODY_MAX_BYTES:
                raise RegistryError(Code.SCHEMA_TOO_LARGE, f"The request is larger than {BODY_MAX_BYTES} bytes")
            async with asyncio.timeout(ANSWER_MAX_S):
                return await self._answer(_Asked(request, rights, began=self._now()))
        except TimeoutError:
            message = f"The request has taken more than {ANSWER_MAX_S:.0f} s; a change may take effect"
            return refusal(RegistryError(Code.STORE_TIMED_OUT, message))
        except RegistryError as error:
            return refusal(error)

    async def _answer(self, asked: _Asked) -> AskRegistryResponse:
        while (decision := await self._read(asked)) is not None:
            if not decision.records:
                if asked.doubt is not None:  # that attempt has taken effect
                    asked.rights.note_change()
                return _response(decision)
            try:
                if (response := await self._write(asked)) is not None:
                    return response
            except RegistryError:
                raise
            except RaftKafkaError as error:
                asked.doubt = error
                # If a deletion of the latest version has taken effect, another attempt would delete the one before it.
                if asked.request.method == "DELETE":
                    break
                await sleep(_RETRY_S)
        why = f"{asked.doubt}; the change may take effect" if asked.doubt else self.store.problem or "it is busy"
        raise RegistryError(Code.STORE_TIMED_OUT, f"Timed out waiting for topic {SCHEMAS_TOPIC}: {why}")

    async def _read(self, asked: _Asked) -> Decision | None:
        """None if the request needs a current state, and there is none in time."""
        has_tried_old = asked.doubt is not None
        # During an outage, what cannot be outdated waits for no attempt.
        has_failed = self.store.problem is not None and self._pass_on is not None
        while self._now() < asked.deadline:
            attempt = self.store.catch_up()
            if has_failed and not has_tried_old:
                has_tried_old = True
                if (decision := await self._without_leader(asked)) is not None:
                    return decision
            await asyncio.wait([attempt], timeout=asked.deadline - self._now())
            if attempt.done() and attempt.result():
                return await self._decide(asked)
            await sleep(_RETRY_S if has_failed else 0)
            has_failed = True
        return None

    async def _without_leader(self, asked: _Asked) -> Decision | None:
        is_alone = self._pass_on is None
        try:
            decision = await self._decide(asked)
        except RegistryError:
            if is_alone:
                raise
            return None
        return decision if (is_alone or decision.is_lasting) and not decision.records else None

    async def _decide(self, asked: _Asked, *, task_max_s: float | None = None) -> Decision:
        async def ask(*question: Any) -> Any:
            began = self._now()
            try:
                async with asyncio.timeout(task_max_s):
                    return await self._parser.ask(*question)
            finally:
                asked.parsing_s += self._now() - began

        return await decide(self.store.copy.state, ask, asked.request, asked.rights)

    async def _write(self, asked: _Asked) -> AskRegistryResponse | None:
        """None if the request must be decided again."""
        request, rights = asked.request, asked.rights
        if (link := self.store.copy.state.link) is not None:
            until = "its restore is done" if link == RESTORE_MARK else f"link '{link}' is promoted"
            raise RegistryError(Code.NOT_PERMITTED, f"The registry is in read-only mode until {until}")
        if self._pass_on is not None and request.user is None:
            response = await self._pass_on(replace(request, user=rights.user, host=rights.host), asked.parsing_s)
            if response is not None:
                return response
        async with self._writer:
            if self._now() >= asked.deadline:
                return None
            copy, offset = self.store.copy, self.store.copy.offset
            try:
                decision = await self._decide(asked, task_max_s=HOLD_MAX_S)
            except TimeoutError:
                return None
            if decision.records:
                if not await self.store.write(decision.records, copy, offset):
                    return None
                rights.note_change()
        return _response(decision)

    async def _follow(self) -> None:
        complained_at = self._now()
        while True:
            await asyncio.wait([self.store.catch_up()], timeout=COMPLAIN_S)
            if self._now() - max(self.store.current_at, complained_at) >= COMPLAIN_S:
                complained_at, why = self._now(), self.store.problem or "it is still being read"
                behind_s = complained_at - self.store.current_at
                _LOG.warning("the schema registry has not caught up with %s for %d s: %s", SCHEMAS_TOPIC, behind_s, why)
            await sleep(FOLLOW_S)


def _response(decision: Decision) -> AskRegistryResponse:
    return AskRegistryResponse(status=204 if decision.body is None else 200, body=decision.body or b"")
