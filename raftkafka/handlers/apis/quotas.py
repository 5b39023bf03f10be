"""DescribeClientQuotas from this broker's image; AlterClientQuotas is accepted by any broker and decided by the
controller.

The response to a change waits until this broker's own image shows it, so that the client can read its own
write.
"""

from __future__ import annotations

from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.handlers.apis.forwarding import forward
from raftkafka.handlers.apis.metadata import APPLY_WAIT_S
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.metadata.decide.quotas import describe_quotas, entity_of
from raftkafka.metadata.image import Image
from raftkafka.model.api import quotas as api
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode


class QuotasHandler:
    def __init__(self, *, store: MetadataStore, channel: ControllerChannel) -> None:
        self._store = store
        self._channel = channel

    async def alter(self, context: RequestContext, request: api.AlterClientQuotas) -> api.AlterClientQuotasResponse:
        answer = await forward(self._channel, context, request, timeout_ms=request.timeout_ms)
        if not request.validate_only:
            made = [
                entry
                for entry, each in zip(request.entries, answer.entries, strict=True)
                if each.error_code is ErrorCode.NONE
            ]
            await self._store.wait_for_each(made, _shows, timeout_s=APPLY_WAIT_S)
        return answer

    def describe(self, context: RequestContext, request: api.DescribeClientQuotas) -> api.DescribeClientQuotasResponse:
        try:
            return describe_quotas(self._store.image, request)
        except ApiError as refusal:
            return api.DescribeClientQuotasResponse(error_code=refusal.code, error_message=refusal.message)


def _shows(image: Image, entry: api.QuotaAlteration) -> bool:
    if entry.entity[0].entity_type == api.IP:
        rate = image.ip_rates.get(entry.entity[0].entity_name or "")
        return all(rate == (None if each.remove else each.value) for each in entry.operations)
    quotas = image.client_quotas.get(entity_of(entry.entity), {})
    return all(quotas.get(each.key) == (None if each.remove else each.value) for each in entry.operations)


def routes(services: Services) -> Routes:
    handler = QuotasHandler(store=services.store, channel=services.channel)
    return {api.DescribeClientQuotas: handler.describe, api.AlterClientQuotas: handler.alter}
