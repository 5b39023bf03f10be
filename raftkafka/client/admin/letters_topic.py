"""Checks a dead-letter topic before a group names it.

The brokers store any name, because Kafka's tools may create the topic later. Until then, failed records wait.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from raftkafka.client.admin.configs import ConfigResource
from raftkafka.model.api.configs import AlterableConfig, AlterOperation, ResourceType
from raftkafka.model.dead_letters import CREATES_CONFIG, NAME_CONFIG, PREFIX_CONFIG, TAKES_CONFIG, why_not_for_letters
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.topics import why_illegal

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin


async def check_letters_topic(admin: Admin, resource: ConfigResource, changes: Iterable[AlterableConfig]) -> None:
    """Raises ApiError (INVALID_CONFIG) if the changes name a topic that cannot take letters.

    Such a topic has an illegal name, is compacted, or is not allowed for dead letters. A missing topic is refused too,
    unless the brokers create it. What the user may not describe is not checked.
    """
    for each in changes if resource.type is ResourceType.GROUP else ():
        is_named = each.name == NAME_CONFIG and each.operation == AlterOperation.SET
        name = (each.value or "").strip() if is_named else ""
        if name and (why := why_illegal(name) or await _why_not(admin, name)):
            raise ApiError(ErrorCode.INVALID_CONFIG, f"{NAME_CONFIG}: {why}")


async def _why_not(admin: Admin, name: str) -> str | None:
    brokers = [each.node_id for each in (await admin.describe_cluster()).brokers if not each.fenced]
    settings = (await _configs(admin, ResourceType.BROKER, str(brokers[0])) if brokers else None) or {}
    prefix = settings.get(PREFIX_CONFIG, "")
    try:
        return why_not_for_letters(name, await _configs(admin, ResourceType.TOPIC, name), prefix=prefix)
    except ApiError as error:
        if error.code is not ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            raise
    missing = f"the topic {name} does not exist: first create it with the config {TAKES_CONFIG}=true"
    return why_not_for_letters(name, None, prefix=prefix) or (
        None if settings.get(CREATES_CONFIG) == "true" else missing
    )


async def _configs(admin: Admin, kind: ResourceType, name: str) -> dict[str, str] | None:
    """None if the user may not describe them."""
    resource = ConfigResource(kind, name)
    try:
        return {each.name: each.value or "" for each in (await admin.describe_configs([resource]))[resource]}
    except ApiError as error:
        if error.code not in (ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.CLUSTER_AUTHORIZATION_FAILED):
            raise
        return None
