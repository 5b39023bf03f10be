"""The configs that a tiered topic may have (KIP-405, KIP-950, KIP-1241).

Pure. As in Kafka, the rules hold for the values in force, so the controller's defaults count too.
"""

from __future__ import annotations

from collections.abc import Mapping

from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.model.topics import INTERNAL_TOPICS, SCHEMAS_TOPIC
from raftkafka.settings.dynamic import overlaid
from raftkafka.settings.topics import broker_value
from raftkafka.settings.values import Settings


def why_not_tiered(image: Image, settings: Settings, topic: str, configs: Mapping[str, str]) -> str | None:
    """Why the topic may not have these valid and `spelled` configs, or None. `settings` are those of the file."""
    if not is_tiered(configs):
        return None
    if not settings.object_store.is_enabled:
        return "Tiered Storage functionality is disabled in the broker: remote.storage.enable needs object.store.url."
    if topic in INTERNAL_TOPICS or topic == SCHEMAS_TOPIC:
        return f"Topic '{topic}' cannot be tiered: a node must be able to read it without the object store."
    dynamic = image.broker_configs
    settings = overlaid(settings, {**dynamic.get(ALL_BROKERS, {}), **dynamic.get(settings.node_id, {})})
    if "compact" in _value(settings, configs, "cleanup.policy"):
        return "Remote log storage only supports topics with cleanup.policy=delete or an empty cleanup.policy."
    return why_not_retained(settings, configs)


def why_not_retained(settings: Settings, configs: Mapping[str, str]) -> str | None:
    """Why the copy lag, the local retention and the total retention are out of order, or None."""
    for unit in ("bytes", "ms"):
        names = f"retention.{unit}", f"local.retention.{unit}", f"remote.copy.lag.{unit}"
        total, local, lag = [int(_value(settings, configs, name)) for name in names]
        local = total if local == -2 else local
        if total >= 0 and not 0 <= local <= total:
            return (
                f"Invalid value {local} for configuration {names[1]}: it must not exceed {names[0]}, which is {total}"
            )
        if local != total and configs.get("remote.log.copy.disable") == "true":
            return f"With remote.log.copy.disable=true, {names[1]} must be -2 or equal {names[0]}, which is {total}"
        if lag > local >= 0:
            return f"Invalid value {lag} for configuration {names[2]}: it must not exceed {names[1]}, which is {local}"
    return None


def _value(settings: Settings, configs: Mapping[str, str], name: str) -> str:
    return configs.get(name, broker_value(settings.log, name))
