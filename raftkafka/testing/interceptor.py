"""Sits between the listeners and the handlers of an in-process node: it injects faults and writes the story.

Requests are decoded at this point, so every client and protocol is treated alike. Invariants: requests of nodes and of the cluster's
own clients pass unchanged and unrecorded.
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Any, Final

from raftkafka.broker.responses.pending import Outcome, Pending
from raftkafka.coordinators.rules.shares.spans import Span
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.handlers.requests.services import Services
from raftkafka.listeners.clients.context import Dispatch
from raftkafka.model.api import Request, Response
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.groups import FindCoordinator
from raftkafka.model.api.partitions import CreatePartitions
from raftkafka.model.api.topics import CreateTopics
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError
from raftkafka.testing.faults.injection import Injection
from raftkafka.testing.faults.plan import FaultPlan
from raftkafka.testing.narrator import Narrator
from raftkafka.testing.new_topics import NewTopics
from raftkafka.testing.properties import OWN_CLIENT_ID
from raftkafka.testing.share_records import Fates
from raftkafka.testing.story import Story

_REVEALS_TOPICS: Final = (Metadata, FindCoordinator, CreateTopics, CreatePartitions)


class NodeInterceptor:
    """Implements `node.parts.interceptor.Interceptor` for one run of one node."""

    def __init__(self, plan: FaultPlan, story: Story, new_topics: NewTopics, fates: Fates) -> None:
        self._fates = fates
        self._new_topics = new_topics
        self._plan = plan
        self._story = story
        self._waiting: set[asyncio.Future[Any]] = set()

    def wrap(self, dispatch: Dispatch, services: Services) -> Dispatch:
        self._dispatch = dispatch
        self._store = services.store
        self._injection = Injection(dispatch, plan=self._plan, store=services.store)
        self.narrator = Narrator(self._story, services)
        services.shares.table.context.watch = self._delivery_ended
        return self._intercept

    def _delivery_ended(self, share: SharePartition, outcome: str, span: Span) -> None:
        offsets = range(span.first, span.last + 1)
        self._fates.note(share.group_id, share.partition.topic_partition, outcome, offsets, span.deliveries)
        self.narrator.shares.ended(share, outcome, span)

    def closed(self, context: RequestContext, reason: str) -> None:
        self.narrator.closed(context, reason)

    def wants(self, context: RequestContext, api: type[Request]) -> bool:
        return not _is_own(context)

    async def stop(self) -> None:
        """Drop the responses that are still waiting."""
        for each in self._waiting:
            each.cancel()
        await asyncio.gather(*self._waiting, return_exceptions=True)

    def _intercept(self, context: RequestContext, request: Request) -> Outcome:
        if _is_own(context):
            return self._dispatch(context, request)
        self.narrator.asked(context, request)
        try:
            outcome = self._injection.begin(context, request)
        except ApiError as error:
            self.narrator.answered(context, request, error)
            raise
        if isinstance(outcome, Pending):
            self._watch(outcome)
            answer: Pending[Any] = Pending(on_cancel=outcome.cancel)
            outcome.listen(partial(self._relay, context, request, answer))
            return answer
        if outcome is not None and self._may_wait(context, request):
            return Pending.of(self._watch(asyncio.create_task(self._finish(context, request, outcome))))
        self._note(context, request, outcome)
        return outcome

    def _relay(self, context: RequestContext, request: Request, answer: Pending[Any], done: Pending[Any]) -> None:
        """A response meets the faults that were added while it was pending. Without any, it is passed on in this call."""
        if done.cancelled():
            answer.cancel()
        elif self._may_wait(context, request):
            finishing = self._watch(asyncio.create_task(self._finish(context, request, done)))
            finishing.add_done_callback(answer.follow)
        else:
            done.exception()  # asyncio would report it if the connection closed before it took the result
            answer.map(partial(self._passed, context, request)).set_result(done)

    def _may_wait(self, context: RequestContext, request: Request) -> bool:
        return isinstance(request, _REVEALS_TOPICS) or self._injection.may_change_response(context, request)

    def _passed(self, context: RequestContext, request: Request, done: Pending[Response]) -> Response:
        response = self._result(context, request, done)
        self._note(context, request, response)
        return response

    def _note(self, context: RequestContext, request: Request, response: Response | None) -> None:
        self._injection.note(request, response)
        self.narrator.answered(context, request, response)

    def _result(self, context: RequestContext, request: Request, done: Pending[Response]) -> Response:
        try:
            return done.result()
        except ApiError as error:
            self.narrator.answered(context, request, error)
            raise

    async def _finish(
        self, context: RequestContext, request: Request, outcome: Response | Pending[Response]
    ) -> Response:
        response = self._result(context, request, outcome) if isinstance(outcome, Pending) else outcome
        if isinstance(request, _REVEALS_TOPICS):
            await self._new_topics.wait(self._store.image)
        response = await self._injection.finish(context, request, response)
        self.narrator.answered(context, request, response)
        return response

    def _watch(self, future: asyncio.Future[Any]) -> asyncio.Future[Any]:
        self._waiting.add(future)
        future.add_done_callback(self._waiting.discard)
        return future


def _is_own(context: RequestContext) -> bool:
    return context.is_node or context.client_id == OWN_CLIENT_ID
