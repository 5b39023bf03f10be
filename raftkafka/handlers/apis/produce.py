"""Produce as a request object, for the observers of a node. It becomes a table, which `broker.produce` serves."""

import asyncio
from functools import partial
from typing import cast

from raftkafka.broker.produce.producing import Producing
from raftkafka.broker.responses.pending import Pending
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.produce import Produce, ProduceResponse
from raftkafka.model.context import RequestContext
from raftkafka.record.produce_table import ProduceTable, table_of


class ProduceHandler:
    def __init__(self, producing: Producing) -> None:
        self.producing = producing

    def __call__(self, context: RequestContext, request: Produce) -> ProduceResponse | Pending[ProduceResponse] | None:
        """The views in `request` are not touched after it returns. May pause."""
        table = table_of(request)
        table.kafka_version = context.kafka_version
        self.producing.locate(table)
        self.producing.serve(context, table)
        if not request.acks:
            table.on_done = partial(_note_unanswered, context, table)
            if not table.is_waiting:
                table.finish()
            return None
        if table.failure is not None:
            raise table.failure
        if not table.is_waiting:
            return table.response()
        # The response is built in the slices of the caller that takes it.
        pending = Pending[ProduceResponse](on_cancel=table.cancel).map(lambda _: table.response())
        table.on_done = partial(pending.set_result, ProduceResponse(partitions=()))
        if context.appending is not None:
            cast("asyncio.Future[None]", context.appending).add_done_callback(partial(_end_if_failed, pending))
        return pending


def _note_unanswered(context: RequestContext, table: ProduceTable) -> None:
    context.unanswered = context.unanswered or table.first_error()


def _end_if_failed(pending: Pending[ProduceResponse], appending: asyncio.Future[None]) -> None:
    if appending.cancelled() or appending.exception() is not None:
        pending.cancel()


def routes(services: Services) -> Routes:
    producing = Producing(
        replicas=services.replicas,
        store=services.store,
        clock=services.clock,
        has_lease=services.has_lease,
        verifier=services.verifier,
        permits=services.permits,
        quotas=services.quotas,
    )
    return {Produce: ProduceHandler(producing)}
