"""DescribeSchedules, CancelScheduled and DeliverScheduled."""

from __future__ import annotations

from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api import schedules as api
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced


def routes(services: Services) -> Routes:
    def describe(context: RequestContext, request: api.DescribeSchedules) -> api.DescribeSchedulesResponse:
        limit = min(request.limit, api.LISTED_MAX, api.LISTED_TOTAL_MAX // max(1, len(request.partitions)))
        rows: list[api.DescribedSchedule] = []
        for row in sliced(request.partitions):
            try:
                key, start = TopicIdPartition(row.topic_id, row.partition), (row.from_due_ms, row.from_offset)
                rows.append(services.schedules.describe(key, limit, start))
            except ApiError as error:
                rows.append(request.refused_row(row, error.code, error.message or None))
        return api.DescribeSchedulesResponse(partitions=tuple(rows), now_ms=services.clock.now_ms())

    async def cancel(context: RequestContext, request: api.CancelScheduled) -> api.CancelScheduledResponse:
        try:
            await services.schedules.cancel(TopicIdPartition(request.topic_id, request.partition), request.offset)
        except ApiError as error:
            return request.refusal(error.code, error.message or None)
        return api.CancelScheduledResponse()

    async def deliver(context: RequestContext, request: api.DeliverScheduled) -> api.DeliverScheduledResponse:
        return await services.schedules.receiver.receive(request)

    return {api.DescribeSchedules: describe, api.CancelScheduled: cancel, api.DeliverScheduled: deliver}
