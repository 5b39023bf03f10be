"""Divides the descriptor limit, so that clients cannot take the descriptors that logs and replication need.

Half are for the clients of all ports (`adapters/sockets/budget.py`), and three eighths for log files, which open on demand
(closed segments take at most two of those three). The rest is for Raft, connections between nodes, the reserve for
handshakes and HTTP, and the interpreter. A setting that exceeds its share is lowered.
"""

from __future__ import annotations

import logging
import resource
from dataclasses import replace
from typing import Final

from raftkafka.adapters.sockets.budget import connections_within
from raftkafka.settings.values import Settings

_log = logging.getLogger("raftkafka.node")

DESCRIPTORS_MAX: Final = 1 << 20
"""The highest limit that the node requests."""


def raise_limit() -> int:
    """Raise the soft limit as close to the hard limit as the system allows, and return the effective limit."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = DESCRIPTORS_MAX if hard == resource.RLIM_INFINITY else min(hard, DESCRIPTORS_MAX)
    while soft != resource.RLIM_INFINITY and soft < wanted:
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
        except OSError, ValueError:
            wanted //= 2  # macOS reports no hard limit, but refuses values above kern.maxfilesperproc
        else:
            return wanted
    return DESCRIPTORS_MAX if soft == resource.RLIM_INFINITY else soft


def files_within(descriptors: int) -> int:
    """How many log files may be open at once."""
    return max(1, descriptors * 3 // 8)


def within_limit(settings: Settings, descriptors: int) -> Settings:
    """Return `settings` with connections and open segments capped to their share of `descriptors`."""
    network, log = settings.network, settings.log
    connections = min(network.connections_max, connections_within(descriptors))
    segments = min(log.open_segments_max, max(1, descriptors // 4))
    if connections < network.connections_max:
        _log.warning(
            "of %d descriptors half are for connections: max.connections is %d here, not %d (see ulimit -n)",
            descriptors,
            connections,
            network.connections_max,
        )
    return replace(
        settings, network=replace(network, connections_max=connections), log=replace(log, open_segments_max=segments)
    )
