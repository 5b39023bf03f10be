"""Fetch as a request object, for the observers of a node. It becomes a table, which `broker.fetch` serves."""

import asyncio
from functools import partial

from raftkafka.broker.fetch.checks import FetchChecks
from raftkafka.broker.fetch.fetching import Fetching
from raftkafka.broker.fetch.pacing import Pacing
from raftkafka.broker.fetch.replica_selector import RackAwareReplicaSelector
from raftkafka.broker.fetch.sessions import FetchSessions
from raftkafka.broker.replication.followers import FollowerFetches
from raftkafka.broker.responses.pending import Pending
from raftkafka.handlers.authorization.reading import ReadRights
from raftkafka.handlers.requests.nodes_only import NodesOnly
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.fetch import Fetch, FetchResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.fetch_table import FetchTable, table_of
from raftkafka.settings.values import ReplicaSelector


class FetchHandler:
    def __init__(self, fetching: Fetching) -> None:
        self.fetching = fetching

    def __call__(self, context: RequestContext, request: Fetch) -> FetchResponse | Pending[FetchResponse]:
        """May pause."""
        table = table_of(request)
        table.kafka_version = context.kafka_version
        self.fetching.locate(table)
        self.fetching.serve(context, table)
        if table.failure is not None:
            raise table.failure
        if not table.is_waiting:
            return table.response()
        pending = Pending[FetchResponse](on_cancel=table.cancel)
        table.on_done = partial(_complete, pending, table)
        return pending


def _complete(pending: Pending[FetchResponse], table: FetchTable) -> None:
    if isinstance(table.failure, asyncio.CancelledError):
        pending.cancel()
    elif table.failure is not None:
        pending.set_exception(table.failure)
    else:
        pending.set_result(table.response())


def routes(services: Services) -> Routes:
    settings = services.settings
    nearest = RackAwareReplicaSelector(node_id=settings.node_id, store=services.store)
    checks = FetchChecks(
        replicas=services.replicas,
        store=services.store,
        rights=None if services.permits is None else ReadRights(services.permits),
        select_replica=nearest if settings.replica_selector is ReplicaSelector.RACK_AWARE else None,
        throttle=lambda: services.throttles.leader,
        expiry_cutoff_ms=services.log_dirs.expiry_cutoff_ms,
    )
    sessions = FetchSessions(
        slots=settings.fetch_session_slots,
        random=services.random,
        hurries=settings.replica_selector is not ReplicaSelector.LEADER,
        # An idle follower must be noted as caught up well within the time after which it would leave the ISR.
        round_max_s=settings.replica.lag_time_max_ms / 4000,
    )
    services.probe.watch_fetch_memory(services.fetch_memory.statistics)
    fetching = Fetching(
        checks=checks,
        sessions=sessions,
        followers=FollowerFetches(checks, services.log_dirs.backlog, NodesOnly().admits),
        memory=services.fetch_memory,
        quotas=services.quotas,
        pacing=Pacing(services.probe) if settings.network.fetch_pacing else None,
    )
    return {Fetch: FetchHandler(fetching)}
