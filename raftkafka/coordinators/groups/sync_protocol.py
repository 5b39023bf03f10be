"""The check of a SyncGroup that Kafka makes before it checks rights."""

from __future__ import annotations

from typing import Final

from raftkafka.model.api import group_members as api
from raftkafka.model.context import RequestContext

SYNC_NAMES_PROTOCOL_FROM: Final = 5
"""From this version on, Kafka's SyncGroup must say which protocol the member has used (KIP-559)."""


def lacks_protocol(context: RequestContext, request: api.SyncGroup) -> bool:
    """Whether the request omits the protocol that its version must name."""
    return context.kafka_version >= SYNC_NAMES_PROTOCOL_FROM and None in (request.protocol_type, request.protocol_name)
