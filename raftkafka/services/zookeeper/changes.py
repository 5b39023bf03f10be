"""Changes of the tree by the ZooKeeper clients of this node: one at a time for each session, through the controller.

A change whose outcome is unknown closes the connection, so that no later change takes effect.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.metadata.znodes.draft import Outcome
from raftkafka.model.api.znodes import ChangeZnodes
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import RaftIndex
from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.model.zookeeper.ops import Check, ErrorResult, Multi, Operation
from raftkafka.model.zookeeper.requests import Answer
from raftkafka.services.zookeeper.sessions import PURPOSE, Client, PortParts, Sessions

OPERATIONS_PER_TIMEOUT: Final = 1_000
"""A large Multi shares the event loop with other work, so it gets the timeout once more for every so many operations."""


class ChangeQueue:
    def __init__(self, parts: PortParts, sessions: Sessions) -> None:
        self._parts = parts
        self._sessions = sessions
        self._cxid = 0

    def add(self, client: Client, operation: Operation, reply: Callable[[Answer], None]) -> None:
        client.queue.append((operation, reply))
        if not client.working:
            client.working = True
            self._parts.tasks.start(
                TaskKind.ZOOKEEPER_CLIENT, partial(self._work, client), on_failure=partial(self._sessions.end, client)
            )

    async def _work(self, client: Client) -> None:
        try:
            while client.queue:
                operation, reply = client.queue.popleft()
                problem = await self._carry_out(client, operation, reply)
                runner.progressed()
                if problem is not None:
                    self._sessions.end(client, problem)
        finally:
            client.working = False

    async def _carry_out(self, client: Client, operation: Operation, reply: Callable[[Answer], None]) -> str | None:
        """Execute and answer the operation. Returns None, or the reason why its outcome is unknown."""
        self._cxid += 1
        answered: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        client.pending = (self._cxid, reply, answered)
        request = ChangeZnodes(
            broker_id=self._parts.node_id,
            session_id=client.session.session_id,
            cxid=self._cxid,
            identities=client.identities,
            change=operation,
        )
        # A Check or an empty Multi, which stands for a sync, only reads.
        reads = isinstance(operation, Check) or (isinstance(operation, Multi) and not operation.operations)
        caller = None if reads else self._parts.callers.context_of(client.link)
        steps = len(operation.operations) if isinstance(operation, Multi) else 0
        timeout_s = self._parts.timeout_s * (1 + steps // OPERATIONS_PER_TIMEOUT)
        try:
            async with asyncio.timeout(timeout_s):
                response = await self._parts.channel.ask(request, timeout_s=timeout_s, caller=caller, purpose=PURPOSE)
                if response.error_code is ErrorCode.MESSAGE_TOO_LARGE:
                    reply(ErrorResult(code=ZkErrorCode.BADARGUMENTS))
                elif response.error_code is not ErrorCode.NONE:
                    return f"the controller answered {response.error_code.name}"
                else:
                    await answered
        except ApiError as error:
            if error.code is not ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                return str(error)
            reply(ErrorResult(code=ZkErrorCode.NOAUTH))
        except TimeoutError:
            return "a change was not applied here in time"
        finally:
            client.pending = None
        return None

    def came_of(self, index: RaftIndex, outcomes: tuple[Outcome, ...]) -> None:
        """Deliver the results of changes just applied here. Called after their watch events have fired."""
        for outcome in outcomes:
            client = self._sessions.by_id.get(outcome.session_id)
            if client is None or client.pending is None or client.pending[0] != outcome.cxid:
                continue  # from another node or a closed connection
            _, reply, answered = client.pending
            if not answered.done():
                with background.contained(TaskKind.ZOOKEEPER_CLIENT, on_failure=partial(self._sessions.end, client)):
                    reply(outcome.result)
            if not answered.done():
                answered.set_result(None)
