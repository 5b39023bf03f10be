"""A pytest plugin for confluent-kafka's tests. It replaces trivup, which would download and start Apache Kafka.

SUITE_CLUSTERS holds the client settings of two running clusters, as JSON, and SUITE_REGISTRY the URL of a schema
registry; see `confluent_suite.py`.
"""

from __future__ import annotations

import json
import os
import sys
from types import ModuleType


class KafkaCluster:
    def __init__(self, sasl_mechanism: str = "none", **_: object) -> None:
        self._settings = json.loads(os.environ["SUITE_CLUSTERS"])[sasl_mechanism]
        self.sr = {"url": os.environ["SUITE_REGISTRY"]}

    def client_conf(self) -> dict[str, str]:
        return dict(self._settings)

    def wait_operational(self) -> None:
        """The cluster is ready before the tests start."""

    def stop(self, *, cleanup: bool) -> None:
        """The cluster outlives the tests."""


for name in ("trivup", "trivup.clusters", "trivup.clusters.KafkaCluster"):
    sys.modules[name] = ModuleType(name)
    sys.modules[name].KafkaCluster = KafkaCluster
