"""Applies the fault plan to the requests of one node.

Invariants: a failed request or row never reaches its handler, unless it only reads. A delay holds back the response and never the
request, so a connection's requests still take effect in order.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from dataclasses import replace
from functools import partial
from typing import Any, Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.responses.partial_refusals import after, refuse_rows
from raftkafka.handlers.requests.services import Outcome
from raftkafka.listeners.clients.context import Dispatch
from raftkafka.model.api import Request, Response
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.fetch import Fetch, FetchResponse
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.api.share_fetch import ShareAcknowledge, ShareFetch
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.testing.faults.plan import Effect, FaultPlan, Rule
from raftkafka.testing.faults.rows import fails_by_row, names_topics, refusal, refused_row
from raftkafka.testing.faults.shares import ShareInjection

_LOOK_S: Final = 0.02
"""How soon a waiting response notices that its fault has ended."""
_SESSIONS_MAX: Final = 10_000
_SESSION_ERRORS: Final = (ErrorCode.FETCH_SESSION_ID_NOT_FOUND, ErrorCode.INVALID_FETCH_SESSION_EPOCH)


def topic_of(store: MetadataStore, row: Any) -> str | None:
    """The topic that a row of a request or response names, by name or by id."""
    if isinstance(row, str):
        return row
    name: str | None = getattr(row, "name", None) or getattr(row, "resource_name", None)
    return name or (store.topic_name(row.topic_id) if getattr(row, "topic_id", None) else None)


class Injection:
    def __init__(self, dispatch: Dispatch, *, plan: FaultPlan, store: MetadataStore) -> None:
        self._dispatch = dispatch
        self._plan = plan
        self._store = store
        self._topic_of = partial(topic_of, store)
        self._sessions: dict[int, set[TopicIdPartition]] = {}
        self._shares = ShareInjection(self._topic_of)

    def begin(self, context: RequestContext, request: Request) -> Outcome:
        """Refuse the request or pass it on."""
        proceed, api = partial(self._dispatch, context), type(request)
        if isinstance(request, Fetch):
            return self._fetch(context, request)
        topics = self._topics(request)
        rule = self._take("fail", context, request, topics)
        if isinstance(request, ShareFetch | ShareAcknowledge):
            held = {each for each in topics if api is ShareFetch and self._take("hold", context, request, {each})}
            return self._shares.begin(request, proceed, rule, held)
        if isinstance(request, Produce) and rule is not None:
            return self._produce(context, request, rule)
        if rule is None:
            return proceed(request)
        if isinstance(request, Metadata):
            # The handler always runs, because clients need the list of brokers even if every topic fails.
            names = self._store.image.topic_ids if request.topics is None else dict.fromkeys(request.topics)
            failed = [refused_row(request, name, rule.error) for name in names if rule.covers(name)]
            others = replace(request, topics=tuple([name for name in names if not rule.covers(name)]))
            return after(proceed(others), lambda response: replace(response, topics=(*response.topics, *failed)))
        if not fails_by_row(api):
            return refusal(api, rule.error)
        return refuse_rows(request, proceed, partial(self._error, rule), partial(refused_row, request))

    def may_change_response(self, context: RequestContext, request: Request) -> bool:
        """If so, the response goes through `finish`, and otherwise through `note`."""
        if isinstance(request, Fetch):
            return self._plan.affects(Fetch)
        return self._plan.find("delay", type(request), context.client_id, self._topics(request)) is not None

    def note(self, request: Request, response: Response | None) -> None:
        """Follow the fetch sessions, because a later fault needs their partitions."""
        if isinstance(request, Fetch) and isinstance(response, FetchResponse):
            self._remember(response.session_id, self._fetched(request))

    async def finish(self, context: RequestContext, request: Request, response: Response) -> Response:
        """The response as the client gets it. A Fetch meets its faults only here: it may have waited since before they began."""
        topics = self._topics(request)
        if isinstance(request, Fetch) and isinstance(response, FetchResponse):
            partitions = self._fetched(request)
            self._remember(response.session_id, partitions)
            rule = self._take("fail", context, request, topics)
            response = response if rule is None else self._failed_fetch(rule, request, partitions, response)
        if (found := self._plan.find("delay", type(request), context.client_id, topics)) is not None:
            delay, fault = found
            fault.hits += 1
            now = asyncio.get_running_loop().time
            until = now() + delay.delay_ms / 1000
            while not fault.cancelled and now() <= until:
                await sleep(min(_LOOK_S, until - now()))
        return await self._without_held(context, request, response) if isinstance(response, FetchResponse) else response

    def _take(self, effect: Effect, context: RequestContext, request: Request, topics: set[str | None]) -> Rule | None:
        if not topics and names_topics(type(request)):
            return None  # the response has no row that could carry an error
        found = self._plan.find(effect, Fetch if effect == "hold" else type(request), context.client_id, topics)
        if found is None:
            return None
        rule, fault = found
        fault.hits += 1
        return rule

    def _topics(self, request: Request) -> set[str | None]:
        if not names_topics(type(request)):
            return set()
        if isinstance(request, ShareFetch):
            return set(map(self._topic_of, self._shares.partitions(request)))
        assert request.facts.rows is not None
        rows = self._fetched(request) if isinstance(request, Fetch) else getattr(request, request.facts.rows.asked)
        # Metadata without a list asks for all topics.
        return set(map(self._topic_of, self._store.image.topic_ids if rows is None else rows))

    def _error(self, rule: Rule | None, row: Any) -> ErrorCode:
        return rule.error if rule is not None and rule.covers(self._topic_of(row)) else ErrorCode.NONE

    # Produce

    def _produce(self, context: RequestContext, request: Produce, rule: Rule) -> Outcome:
        def why_not(row: ProducePartition) -> ErrorCode:
            if code := self._error(rule, row):
                context.refused_batches.note(row, code)
            if not request.acks:
                context.unanswered = context.unanswered or code
            return code

        proceed = partial(self._dispatch, context)
        outcome = refuse_rows(request, proceed, why_not, partial(refused_row, request))
        return outcome if request.acks else None

    # Fetch

    def _fetch(self, context: RequestContext, request: Fetch) -> Outcome:
        will_fail = self._plan.find("fail", Fetch, context.client_id, self._topics(request)) is not None
        return self._dispatch(context, replace(request, max_wait_ms=0) if will_fail else request)

    def _fetched(self, request: Fetch) -> set[TopicIdPartition]:
        """An incremental request lists only the changes to its session."""
        before = self._sessions.get(request.session_id, set()) if request.session_epoch > 0 else set()
        return (before | _keys(request.partitions)) - _keys(request.forgotten)

    def _remember(self, session_id: int, partitions: set[TopicIdPartition]) -> None:
        self._sessions.pop(session_id, None)
        self._sessions[session_id] = partitions
        if len(self._sessions) > _SESSIONS_MAX:
            del self._sessions[next(iter(self._sessions))]

    def _failed_fetch(
        self, rule: Rule, request: Fetch, partitions: set[TopicIdPartition], response: FetchResponse
    ) -> FetchResponse:
        if rule.error in _SESSION_ERRORS:
            return FetchResponse(error_code=rule.error, partitions=(), reserved=response.reserved)
        rows = {TopicIdPartition(each.topic_id, each.partition): each for each in response.partitions}
        rows |= {each: refused_row(request, each, rule.error) for each in partitions if self._error(rule, each)}
        return replace(response, partitions=tuple(rows.values()))

    async def _without_held(self, context: RequestContext, request: Request, response: FetchResponse) -> FetchResponse:
        """The consumer's position stays where it is, so its next request reads the same records again."""
        topics = {self._topic_of(each) for each in response.partitions if len(each.records)}
        held = {topic for topic in topics if self._take("hold", context, request, {topic})}
        if not held:
            return response
        if held == topics:
            await sleep(_LOOK_S)  # keeps the consumer from spinning
        rows = [
            replace(each, records=b"", aborted_transactions=()) if self._topic_of(each) in held else each
            for each in response.partitions
        ]
        return replace(response, partitions=tuple(rows))


def _keys(rows: tuple[Any, ...]) -> set[TopicIdPartition]:
    return {TopicIdPartition(each.topic_id, each.partition) for each in rows}
