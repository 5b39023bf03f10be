"""The topic configs of a queue (docs/design/share-groups.md#retention-that-waits). Layer 0."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final
from urllib.parse import quote, unquote

GROUPS_CONFIG: Final = "retention.share.groups"
"""The topic config that lists the share groups whose unfinished records the topic keeps."""
APPLICATION_CONFIG: Final = "tasks.application"
"""The topic config that names the application which owns a queue. Only clients read it."""
QUEUE_CONFIGS: Final = frozenset({GROUPS_CONFIG, APPLICATION_CONFIG})

_ENCODED: Final = re.compile(r"[%,\s]")


def group_item(group_id: str) -> str:
    """A group's item in the list. A list is split at commas and stripped, so these characters are percent-encoded."""
    return _ENCODED.sub(lambda found: quote(found[0]), group_id)


def groups_in(value: str) -> tuple[str, ...]:
    """The ids of the groups in a value of `GROUPS_CONFIG`, each once."""
    items = [each.strip() for each in value.split(",")]
    return tuple(dict.fromkeys([unquote(each) for each in items if each]))


def groups_of(configs: Mapping[str, str]) -> tuple[str, ...]:
    """The ids of the groups that a topic with these configs names."""
    return groups_in(configs.get(GROUPS_CONFIG, ""))
