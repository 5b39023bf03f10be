"""Decides whether a mirror is tiered, and with which configs.

Invariant: a link never switches tiering off. The store here may have the only copy of records that the source still has.

If the source switches it off, the mirror follows the source's earliest offset. If the source then turns on compaction,
the mirror keeps all records, because a tiered topic cannot be compacted.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.decide.tiered_configs import why_not_tiered
from raftkafka.metadata.topic_configs import spelled, why_invalid
from raftkafka.ports.source import SourceConfig
from raftkafka.settings.topics import TIERING_CONFIGS, TOPIC_CONFIGS

DEFAULTS: Final = {name: str(each.default) for name, each in TOPIC_CONFIGS.items() if name in TIERING_CONFIGS}


def tiering_of(
    context: ControllerContext,
    name: str,
    theirs: Mapping[str, SourceConfig],
    held: Mapping[str, str],
    others: dict[str, str],
) -> tuple[dict[str, str], str | None]:
    """The configs of tiering that go with `others`, and a note if the mirror cannot be tiered with these."""
    told = {key: each for key, each in theirs.items() if key in DEFAULTS and why_invalid(key, each.value) is None}
    wanted = spelled({key: it.value for key, it in told.items() if it.is_own or it.value != DEFAULTS[key]})
    if not is_tiered(wanted):
        wanted = {key: value for key, value in held.items() if key in DEFAULTS and is_tiered(held)}
    # Our brokers' defaults, or the retention that `others` have, may conflict with the wanted values.
    image = context.store.image
    plain = DEFAULTS | {"remote.storage.enable": "true"}
    for configs in (wanted, plain | wanted, plain):
        why = why_not_tiered(image, context.live.file, name, others | configs)
        if why is None:
            return configs, None
    if is_tiered(held):
        return plain, f"it stays tiered here, and keeps all records after a promotion: {why}"
    return {}, f"has tiered storage, but its whole history is copied to the disks here, and stays there: {why}"
