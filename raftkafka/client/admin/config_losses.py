"""Tells which records a change of configs would let the brokers delete, for `rk` and the console to ask.

The rules are those of `rk apply`. A shorter local retention is left out, because the object store keeps those records.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping, Sequence
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.model.api.configs import AlterableConfig, AlterOperation, ConfigSource, ResourceType
from raftkafka.model.errors import ApiError, RaftKafkaError
from raftkafka.model.queues import GROUPS_CONFIG, group_item, groups_in, groups_of
from raftkafka.settings.topics import TOPIC_CONFIGS
from raftkafka.settings.topics.retention import BrokerConfigs, why_shorter

_DELETING: Final = re.compile(r"(delete\.)?retention\..*|cleanup\.policy|min\.compaction\..*|remote\.storage\.enable")
_TOPIC_KEYS: Final = {
    ResourceType.TOPIC: {name: name for name in filter(_DELETING.fullmatch, TOPIC_CONFIGS)},
    ResourceType.BROKER: {
        key: name for name in filter(_DELETING.fullmatch, TOPIC_CONFIGS) for key in TOPIC_CONFIGS[name].broker_keys[:1]
    },
}
"""The keys that can delete records, each with the topic config that it decides."""
_UNKNOWN: Final[BrokerConfigs] = {0: None}
"""Defaults for a comparison in which both sides have every value."""


def may_delete(resource: ConfigResource, changes: Sequence[AlterableConfig]) -> bool:
    return any(each.name in _TOPIC_KEYS.get(resource.type, ()) for each in changes)


async def of_changes(admin: Admin, resource: ConfigResource, changes: Sequence[AlterableConfig]) -> list[str]:
    """A phrase if records may go sooner. Raises ApiError if the cluster would refuse the changes."""
    why = await why_records_go(admin, resource, changes)
    whose = str(resource) if resource.type is ResourceType.TOPIC else "each topic that has no such config of its own"
    return [f"older records of {whose}: {why}"] if why else []


async def why_records_go(admin: Admin, resource: ConfigResource, changes: Sequence[AlterableConfig]) -> str | None:
    """How a topic or a broker would keep less, or None. Raises ApiError if the cluster would refuse the changes."""
    await admin.alter_configs({resource: list(changes)}, validate_only=True)
    concerned = [each for each in changes if each.name in _TOPIC_KEYS[resource.type]]
    if resource.type is ResourceType.TOPIC:
        return await _why_of_topic(admin, resource, concerned)
    return await _why_of_brokers(admin, resource, concerned)


async def _why_of_topic(admin: Admin, topic: ConfigResource, changes: Sequence[AlterableConfig]) -> str | None:
    configs = (await admin.describe_configs([topic]))[topic]
    before = {each.name: each.value or "" for each in configs}
    own = {each.name for each in configs if each.source == ConfigSource.DYNAMIC_TOPIC_CONFIG}
    after = before | _values(before, changes, _TOPIC_KEYS[ResourceType.TOPIC])
    dropped = own & {each.name for each in changes if each.operation == AlterOperation.DELETE}
    kept = {key: value for key, value in after.items() if key not in dropped}
    return why_shorter(before, kept, await _defaults(admin) if dropped else _UNKNOWN)


async def _why_of_brokers(admin: Admin, brokers: ConfigResource, changes: Sequence[AlterableConfig]) -> str | None:
    if dropped := [each.name for each in changes if each.operation == AlterOperation.DELETE]:
        return f"the value that applies without {' and '.join(dropped)} may keep less"
    keys = _TOPIC_KEYS[ResourceType.BROKER]
    for node_id, defaults in (await _defaults(admin)).items():
        if brokers.node_id not in (None, node_id):
            continue
        before = {keys[key]: value for key, value in (defaults or {}).items() if key in keys}
        if why := why_shorter(before, before | _values(before, changes, keys), {node_id: defaults}):
            return why
    return None


def _values(before: Mapping[str, str], changes: Sequence[AlterableConfig], keys: Mapping[str, str]) -> dict[str, str]:
    """The new values by topic config. Taking a policy from the list deletes nothing more."""
    values = {}
    for each in changes:
        name = keys[each.name]
        value = (each.value or "") if name == GROUPS_CONFIG else (each.value or "").lower()
        if each.operation == AlterOperation.SET:
            values[name] = value
        elif each.operation == AlterOperation.APPEND:
            values[name] = ",".join(filter(None, [before.get(name), value]))
        elif each.operation == AlterOperation.SUBTRACT and name == GROUPS_CONFIG:
            values[name] = ",".join([group_item(it) for it in groups_of(before) if it not in groups_in(value)])
    return values


async def broker_configs(admin: Admin, brokers: Sequence[int]) -> BrokerConfigs:
    """Each broker has its own file, so the defaults of topics can differ between them."""

    async def ask(node_id: int) -> dict[str, str] | None:
        resource = ConfigResource(ResourceType.BROKER, str(node_id))
        try:
            configs = (await admin.describe_configs([resource]))[resource]
        except ApiError:
            return None
        return {each.name: each.value for each in configs if each.value is not None}

    found = dict(zip(brokers, await asyncio.gather(*map(ask, brokers)), strict=True))
    if not any(found.values()):
        raise RaftKafkaError("no broker describes its settings at its advertised address, so nothing was changed")
    return found


async def _defaults(admin: Admin) -> BrokerConfigs:
    """They are unknown to a user who may configure only a topic."""
    brokers = [each.node_id for each in (await admin.describe_cluster()).brokers]
    try:
        return await broker_configs(admin, brokers)
    except RaftKafkaError:
        return dict.fromkeys(brokers)
