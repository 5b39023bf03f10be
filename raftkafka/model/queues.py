"""The topics of a queue, and its configs (docs/design/share-groups.md#retention-that-waits)."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final
from urllib.parse import quote, unquote

from raftkafka.model.retry_topics import fitted
from raftkafka.model.topics import NAME_MAX_CHARS

QUEUE_PREFIX: Final = "tasks."
_MARKS: Final = "tasks-marks."
_RESULTS: Final = "tasks-results."
CRON_PREFIX: Final = "tasks-cron."
GROUPS_CONFIG: Final = "retention.share.groups"
"""The topic config that lists the share groups whose unfinished records the topic keeps."""
APPLICATION_CONFIG: Final = "tasks.application"
"""The topic config that names the application which owns a queue. Only clients read it."""
KEYS_CONFIG: Final = "share.keys.enable"
"""The topic config with which share groups obey the headers of `model/job_keys.py`."""
RATE_CONFIG: Final = "share.delivery.rate"
"""The topic config that limits the deliveries to each share group."""
QUEUE_CONFIGS: Final = frozenset({GROUPS_CONFIG, APPLICATION_CONFIG, KEYS_CONFIG, RATE_CONFIG})

_ENCODED: Final = re.compile(r"[%,\s]")


def marks_topic(topic: str) -> str:
    """Has the cancellations of the queue with this topic."""
    return _companion(_MARKS, topic)


def results_topic(topic: str) -> str:
    return _companion(_RESULTS, topic)


def queue_topic_of(name: str) -> str | None:
    """The topic of the queue whose marks, results or ticks this topic has."""
    if name.startswith((_MARKS, _RESULTS, CRON_PREFIX)):
        return QUEUE_PREFIX + name.partition(".")[2]
    return None


def _companion(prefix: str, topic: str) -> str:
    queue = topic.removeprefix(QUEUE_PREFIX)
    return prefix + fitted(queue, queue, NAME_MAX_CHARS - len(prefix))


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
