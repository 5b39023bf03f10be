"""The receiving broker's part in the quota `controller_mutation_rate` (KIP-599).

It names the client to the controller, which keeps the buckets (`controller/mutation_quota.py`), and stops reading from a
throttled connection. Invariant: a client is named only if the image has a quota for it.
"""

from __future__ import annotations

from typing import Final

from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.handlers.apis.forwarding import forward
from raftkafka.handlers.requests.client_quotas import THROTTLE_MAX_S
from raftkafka.metadata.image import Image
from raftkafka.metadata.quotas import CONTROLLER_MUTATION_RATE, NAME_CHARS_MAX, quota_of
from raftkafka.model.api import Request
from raftkafka.model.api.partitions import CreatePartitions, CreatePartitionsResponse
from raftkafka.model.api.topics import CreateTopics, CreateTopicsResponse, DeleteTopics, DeleteTopicsResponse
from raftkafka.model.context import MeteredClient, RequestContext

STRICT_FROM: Final[dict[type[Request], int]] = {CreateTopics: 6, CreatePartitions: 3, DeleteTopics: 5}
"""The first version of each Kafka API whose clients know THROTTLING_QUOTA_EXCEEDED."""


def metered_client(image: Image, context: RequestContext, *, is_strict: bool) -> MeteredClient | None:
    """None if no quota limits this client's changes to topics."""
    if context.is_node or context.is_operator:
        return None
    # Kafka's protocol allows ids that would not fit into an envelope. A cut id is still too long to match a name.
    client_id = context.client_id[: NAME_CHARS_MAX + 1]
    if not quota_of(image.client_quotas, CONTROLLER_MUTATION_RATE, context.principal, client_id):
        return None
    return MeteredClient(user=context.principal, client_id=client_id, is_strict=is_strict)


async def forward_metered[Response: CreateTopicsResponse | CreatePartitionsResponse | DeleteTopicsResponse](
    channel: ControllerChannel, image: Image, context: RequestContext, request: Request[Response], *, timeout_ms: int
) -> Response:
    """As `forward`, within the client's quota."""
    is_native = context.is_native
    metered = metered_client(image, context, is_strict=is_native or context.kafka_version >= STRICT_FROM[type(request)])
    response = await forward(channel, context, request, timeout_ms=timeout_ms, metered=metered)
    # The refusal is enough for a native client, whose other calls share the connection.
    if metered is not None and not is_native:
        context.throttled_s = max(context.throttled_s, min(response.throttle_time_ms / 1000, THROTTLE_MAX_S))
    return response
