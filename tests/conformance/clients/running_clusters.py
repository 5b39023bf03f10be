"""A pytest plugin for confluent-kafka's tests. It replaces trivup, which would download and start Apache Kafka.

SUITE_CLUSTERS holds the client settings of two running clusters, as JSON, and SUITE_REGISTRY the URLs of a schema
registry; see `confluent_suite.py`. A client would use only the first URL, so the plugin sends each request to the next.
"""

from __future__ import annotations

import itertools
import json
import os
import sys
from types import ModuleType

import httpx2

_URLS = [httpx2.URL(each) for each in os.environ.get("SUITE_REGISTRY", "").split(",")]
_TURNS = itertools.cycle(_URLS)


class KafkaCluster:
    def __init__(self, sasl_mechanism: str = "none", **_: object) -> None:
        self._settings = json.loads(os.environ["SUITE_CLUSTERS"])[sasl_mechanism]
        self.sr = {"url": str(_URLS[0])}

    def client_conf(self) -> dict[str, str]:
        return dict(self._settings)

    def wait_operational(self) -> None:
        """The cluster is ready before the tests start."""

    def stop(self, *, cleanup: bool) -> None:
        """The cluster outlives the tests."""


def _spread(send):
    def send_to_the_next(client, request, **options):
        if request.url.netloc == _URLS[0].netloc:
            request.url = request.url.copy_with(netloc=next(_TURNS).netloc)
        return send(client, request, **options)

    return send_to_the_next


for kind in (httpx2.Client, httpx2.AsyncClient):
    kind.send = _spread(kind.send)

for name in ("trivup", "trivup.clusters", "trivup.clusters.KafkaCluster"):
    sys.modules[name] = ModuleType(name)
    sys.modules[name].KafkaCluster = KafkaCluster
