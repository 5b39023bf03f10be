"""Clusters for users' tests, without Docker or a JVM; see docs/guides/testing.md.

The names below load on first use, because pytest imports this package even in runs that need no cluster.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from raftkafka.testing.blocking import BlockingCluster, ClusterFactory
    from raftkafka.testing.cluster import Cluster
    from raftkafka.testing.container import KafkaContainer
    from raftkafka.testing.errors import ClusterError, NoEffectWarning, WaitTimeoutError
    from raftkafka.testing.faults.plan import Fault
    from raftkafka.testing.share_records import SharedRecord

_HOMES = {
    "BlockingCluster": "raftkafka.testing.blocking",
    "Cluster": "raftkafka.testing.cluster",
    "ClusterError": "raftkafka.testing.errors",
    "ClusterFactory": "raftkafka.testing.blocking",
    "Fault": "raftkafka.testing.faults.plan",
    "KafkaContainer": "raftkafka.testing.container",
    "NoEffectWarning": "raftkafka.testing.errors",
    "SharedRecord": "raftkafka.testing.share_records",
    "WaitTimeoutError": "raftkafka.testing.errors",
}

__all__ = [
    "BlockingCluster",
    "Cluster",
    "ClusterError",
    "ClusterFactory",
    "Fault",
    "KafkaContainer",
    "NoEffectWarning",
    "SharedRecord",
    "WaitTimeoutError",
]


def __getattr__(name: str) -> object:
    home = _HOMES.get(name)
    if home is None:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    value: object = getattr(import_module(home), name)
    globals()[name] = value
    return value
