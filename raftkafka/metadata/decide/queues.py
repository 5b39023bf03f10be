"""The rule for the configs of a topic that keeps the unfinished records of share groups. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from raftkafka.model.queues import GROUPS_CONFIG, groups_of


def why_not_queue(configs: Mapping[str, str]) -> str | None:
    """Why a topic may not have these configs, or None."""
    if groups_of(configs) and "compact" in configs.get("cleanup.policy", ""):
        return f"A topic with {GROUPS_CONFIG} cannot be compacted, because that would remove unfinished records."
    return None
