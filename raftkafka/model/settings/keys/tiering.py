"""The keys for the object store and tiered storage. Layer 0."""

from __future__ import annotations

from typing import Final

from raftkafka.model.settings.keys.key import MS, row
from raftkafka.model.settings.parsers import INT64_MAX, integer

KEYS: Final = (
    row("object.store.url", "object_store.url", str.strip, "where tiered topics keep their history", ours=True),
    row(
        "object.store.cache.bytes",
        "object_store.cache_bytes",
        integer(1 << 20, INT64_MAX),
        "memory for the records that consumers read from the store",
        ours=True,
    ),
    row(
        "object.store.delete.delay.ms",
        "object_store.delete_delay_ms",
        integer(100, INT64_MAX),
        "how long an object stays after nothing refers to it any more",
        ours=True,
    ),
    row(
        "object.store.takeover",
        "object_store.takeover",
        str.strip,
        "the token of another cluster whose objects this one takes over, as the controller's log names it",
        ours=True,
    ),
    row(
        "remote.log.manager.task.interval.ms",
        "object_store.task_interval_ms",
        MS,
        "interval at which leaders upload closed segments and apply retention to the store",
    ),
)
