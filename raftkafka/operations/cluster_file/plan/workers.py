"""What workers set up themselves, and a file therefore need not list. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from raftkafka.client.admin.job_topics import NOT_COMPACTED, ROOM_FOR_COPIES
from raftkafka.model.queues import QUEUE_CONFIGS
from raftkafka.model.schedules import owner_of
from raftkafka.model.topics import RETRY_PREFIX

_LETTERS_TOPIC: Final = "errors.deadletterqueue.topic.name"
_COPIES_RECORDS: Final = "errors.deadletterqueue.copy.record.enable"
_TAKES_LETTERS: Final = "errors.deadletterqueue.group.enable"

_SET_BY_WORKERS: Final = frozenset(
    {
        "share.auto.offset.reset",
        "share.retry.backoff.ms",
        "share.delivery.count.limit",
        "share.isolation.level",
        _LETTERS_TOPIC,
        _COPIES_RECORDS,
        _TAKES_LETTERS,
        *QUEUE_CONFIGS,
    }
)
"""Of groups and of topics. The cluster does not record who has set a config, so these stay whoever has."""


def set_by_workers(present: Mapping[str, str]) -> dict[str, str]:
    """The configs of a topic or a group that change only if the file names them."""
    # Anyone may have set these keys, so only the workers' values stay, and only in their topics.
    created: dict[str, str] = {}
    if _is_true(present.get(_TAKES_LETTERS)):
        created = NOT_COMPACTED | ROOM_FOR_COPIES
    elif not QUEUE_CONFIGS.isdisjoint(present):
        created = NOT_COMPACTED
    return {key: value for key, value in present.items() if key in _SET_BY_WORKERS or created.get(key) == value}


def is_made_by_workers(topic: str) -> bool:
    """Whether it has a group's retries. Its name may not tell whose jobs these are, so no file deletes it."""
    return owner_of(topic).startswith(RETRY_PREFIX)


def why_letters_go(before: Mapping[str, str], after: Mapping[str, str]) -> str | None:
    """How a topic or a group with the configs `after` would do without dead letters, or None."""

    def is_switched_off(key: str) -> bool:
        return _is_true(before.get(key)) and not _is_true(after.get(key))

    if before.get(_LETTERS_TOPIC, "").strip() and not after.get(_LETTERS_TOPIC, "").strip():
        return "failed records get no more dead letters"
    if is_switched_off(_COPIES_RECORDS):
        return "dead letters no longer have a copy of their record"
    if is_switched_off(_TAKES_LETTERS):
        return "the topic takes no more dead letters"
    return None


def _is_true(value: str | None) -> bool:
    return value is not None and value.strip().lower() == "true"
