"""Names the topic in which one share group gets the jobs of one topic again.

Invariant: no two groups share the prefix `__retry.GROUP.`, so an ACL on it covers one group.
"""

from __future__ import annotations

import re
from functools import lru_cache
from hashlib import sha256
from typing import Final

from raftkafka.model.schedules import PREFIX as SCHEDULE_PREFIX
from raftkafka.model.topics import NAME_MAX_CHARS, RETRY_PREFIX

GROUP_MAX_CHARS: Final = 100
_DIGEST: Final = re.compile(r"--[0-9a-f]{12}\Z")


@lru_cache(maxsize=1_000)
def retry_topic(group: str, topic: str) -> str:
    """`__retry.GROUP.TOPIC`. A part that does not fit is changed, and gets a digest. The schedule's name must fit too."""
    prefix = f"{RETRY_PREFIX}{fitted(group, re.sub(r'[^A-Za-z0-9_-]', '-', group), GROUP_MAX_CHARS)}."
    return prefix + fitted(topic, topic, NAME_MAX_CHARS - len(SCHEDULE_PREFIX) - len(prefix))


def source_of(name: str) -> str:
    """The topic whose jobs a retry topic has, unless its name was shortened. Any other name stands for itself."""
    return name.removeprefix(RETRY_PREFIX).partition(".")[2] if name.startswith(RETRY_PREFIX) else name


def fitted(whole: str, legal: str, room: int) -> str:
    """`whole`, or else the start of its `legal` form with a digest, in at most `room` characters."""
    if legal == whole and len(whole) <= room and not _DIGEST.search(whole):
        return whole
    digest = f"--{sha256(whole.encode()).hexdigest()[:12]}"
    return legal[: room - len(digest)] + digest
