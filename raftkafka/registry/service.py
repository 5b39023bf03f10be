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
from dataclasses import replace
from typing import Final

from raftkafka.broker import background
from raftkafka.broker.task_kinds import TaskKind
from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.ports.registry import SubjectRights
from raftkafka.registry.decision import Decision, decide
from raftkafka.registry.store import RECORD_MAX_BYTES, Store, Sync
from raftkafka.schemas.errors import Code, RegistryError, refusal
from raftkafka.schemas.parser import Parser
from raftkafka.schemas.sandbox import Sandbox

TIMEOUT_S: Final = 15.0
"""Long enough for the election of a new leader."""
BODY_MAX_BYTES: Final = 8 * RECORD_MAX_BYTES
FOLLOW_S: Final = 2.0
COMPLAIN_S: Final = 30.0
_RETRY_S: Final = 0.05
_LOG: Final = logging.getLogger("raftkafka.registry")

PassOn = Callable[[AskRegistry], Awaitable[AskRegistryResponse | None]]
"""Asks the leader's registry. None if this node leads, or the leader runs none. Raises RaftKafkaError."""


class RegistryService:
    """Without `pass_on`, this is a test's only registry: it trusts its state while no broker answers."""

    def __init__(self, sync: Sync, sandbox: Sandbox, pass_on: PassOn | None = None) -> None:
        self.store = Store(sync)
        self._parser = Parser(sandbox)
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

    async def answer(self, request: AskRegistry, rights: SubjectRights) -> AskRegistryResponse:
        try:
            if len(request.body) > BODY_MAX_BYTES:
                raise RegistryError(Code.SCHEMA_TOO_LARGE, f"The request is larger than {BODY_MAX_BYTES} bytes")
            return await self._answer(request, rights, deadline=self._now() + TIMEOUT_S)
        except RegistryError as error:
            return refusal(error)

    async def _answer(self, request: AskRegistry, rights: SubjectRights, deadline: float) -> AskRegistryResponse:
        doubt: RaftKafkaError | None = None
        while (decision := await self._read(request, rights, deadline, is_in_doubt=doubt is not None)) is not None:
            try:
                response = await self._write(request, rights, deadline) if decision.records else _response(decision)
            except RegistryError:
                raise
            except RaftKafkaError as error:
                doubt, response = error, None
                await sleep(_RETRY_S)
            if response is not None:
                return response
        why = f"{doubt}; the change may take effect" if doubt else self.store.problem or "the registry is busy"
        raise RegistryError(Code.STORE_TIMED_OUT, f"Timed out waiting for topic {SCHEMAS_TOPIC}: {why}")

    async def _read(
        self, request: AskRegistry, rights: SubjectRights, deadline: float, *, is_in_doubt: bool
    ) -> Decision | None:
        """None if the request needs a current state, and there is none in time."""
        store, has_tried_old = self.store, is_in_doubt
        # During an outage, what cannot be outdated waits for no attempt.
        has_failed = store.problem is not None and self._pass_on is not None
        while self._now() < deadline:
            attempt = store.catch_up()
            if has_failed and not has_tried_old:
                has_tried_old = True
                if (decision := await self._without_leader(request, rights)) is not None:
                    return decision
            await asyncio.wait([attempt], timeout=deadline - self._now())
            if attempt.done() and attempt.result():
                try:
                    return await decide(store.copy.state, self._parser, request, rights)
                except RegistryError as error:
                    # A deletion that is repeated would report that its own work is done already.
                    if is_in_doubt and request.method == "DELETE" and error.code.status == 404:
                        return None
                    raise
            await sleep(_RETRY_S if has_failed else 0)
            has_failed = True
        return None

    async def _without_leader(self, request: AskRegistry, rights: SubjectRights) -> Decision | None:
        is_alone = self._pass_on is None
        try:
            decision = await decide(self.store.copy.state, self._parser, request, rights)
        except RegistryError:
            if is_alone:
                raise
            return None
        return decision if (is_alone or decision.is_lasting) and not decision.records else None

    async def _write(self, request: AskRegistry, rights: SubjectRights, deadline: float) -> AskRegistryResponse | None:
        """None if the request must be decided again."""
        if (link := self.store.copy.state.link) is not None:
            raise RegistryError(
                Code.NOT_PERMITTED, f"The registry is in read-only mode until link '{link}' is promoted"
            )
        if self._pass_on is not None and request.user is None:
            response = await self._pass_on(replace(request, user=rights.user, host=rights.host))
            if response is not None:
                return response
        async with self._writer:
            if self._now() >= deadline:
                return None
            copy = self.store.copy
            place = copy.place
            decision = await decide(copy.state, self._parser, request, rights)
            if decision.records:
                if not await self.store.write(decision.records, place):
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
