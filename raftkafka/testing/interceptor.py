"""Sits between the listeners and the handlers of an in-process node: it injects faults and writes the story. Layer 6.

Requests are decoded at this point, so every client and protocol is treated alike. Invariant: requests of nodes and of the cluster's
own clients pass unchanged and unrecorded.
"""

from __future__ import annotations

import asyncio
from typing import Any

from raftkafka.broker.requests.pending import Outcome, Pending
from raftkafka.broker.requests.services import Services
from raftkafka.broker.shares.share_partition import SharePartition
from raftkafka.listeners.surroundings import Dispatch
from raftkafka.model.api import Request, Response
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.groups import FindCoordinator
from raftkafka.model.api.partitions import CreatePartitions
from raftkafka.model.api.share_fetch import ShareFetch
from raftkafka.model.api.topics import CreateTopics
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError
from raftkafka.share.spans import Span
from raftkafka.testing.faults.injection import Injection
from raftkafka.testing.faults.plan import FaultPlan
from raftkafka.testing.narrator import Narrator
from raftkafka.testing.new_topics import NewTopics
from raftkafka.testing.properties import OWN_CLIENT_ID
from raftkafka.testing.share_records import Fates
from raftkafka.testing.story import Story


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
        services.shares.table.around.watch = self._delivery_ended
        return self._intercept

    def _delivery_ended(self, share: SharePartition, outcome: str, span: Span) -> None:
        offsets = range(span.first, span.last + 1)
        self._fates.note(share.group_id, share.partition.topic_partition, outcome, offsets, span.deliveries)
        self.narrator.shares.ended(share, outcome, span)

    def closed(self, context: RequestContext, reason: str) -> None:
        self.narrator.closed(context, reason)

    async def stop(self) -> None:
        """Drop the responses that are still waiting."""
        for each in self._waiting:
            each.cancel()
        await asyncio.gather(*self._waiting, return_exceptions=True)

    def _intercept(self, context: RequestContext, request: Request) -> Outcome:
        if context.is_node or context.client_id == OWN_CLIENT_ID:
            return self._dispatch(context, request)
        self.narrator.asked(context, request)
        try:
            outcome = self._injection.begin(context, request)
        except ApiError as error:
            self.narrator.answered(context, request, error)
            raise
        if isinstance(outcome, Pending):
            self._watch(outcome)
        elif outcome is None or not (isinstance(request, Fetch) or self._injection.is_delayed(context, request)):
            self.narrator.answered(context, request, outcome)
            return outcome
        finishing = asyncio.ensure_future(self._finish(context, request, outcome))
        self._watch(finishing)
        answer = Pending.of(finishing)
        if isinstance(request, Fetch | ShareFetch) and isinstance(outcome, Pending):
            answer.listen(lambda _: outcome.cancel())
        return answer

    async def _finish(
        self, context: RequestContext, request: Request, outcome: Response | Pending[Response]
    ) -> Response:
        try:
            response: Response = await outcome if isinstance(outcome, Pending) else outcome
        except ApiError as error:
            self.narrator.answered(context, request, error)
            raise
        if isinstance(request, Metadata | FindCoordinator | CreateTopics | CreatePartitions):
            await self._new_topics.wait(self._store.image)
        response = await self._injection.finish(context, request, response)
        self.narrator.answered(context, request, response)
        return response

    def _watch(self, future: asyncio.Future[Any]) -> None:
        self._waiting.add(future)
        future.add_done_callback(self._waiting.discard)
