"""Detects gevent's monkey patches without importing gevent.

The patches turn threads into greenlets of one thread. A cluster's event loop would never let the test run again, and a
client written in C would block the nodes while it waits for them.
"""

from __future__ import annotations

import sys
from typing import Final

from raftkafka.testing.errors import ClusterError

_USED_BY_NODES: Final = ("threading", "queue", "socket", "select", "time", "os", "subprocess")


def is_patched(modules: tuple[str, ...] = _USED_BY_NODES) -> bool:
    """Whether gevent has patched any of these modules."""
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and any(monkey.is_module_patched(each) for each in modules)


def has_patched_threads() -> bool:
    return is_patched(("threading",))


def refuse_late_patches() -> None:
    """For a cluster that runs in a thread of this process. Its next thread would be a greenlet that blocks the nodes."""
    __tracebackhide__ = True
    if has_patched_threads():
        raise ClusterError(
            "gevent has patched threads while this cluster was running; "
            "call monkey.patch_all() before the cluster starts, for example at the top of conftest.py"
        )
