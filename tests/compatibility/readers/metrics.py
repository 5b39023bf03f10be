"""Metrics of a node and of its process: names, types, labels, buckets."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from raftkafka.adapters.metrics.prometheus import PrometheusProbe
from raftkafka.adapters.metrics.table import METRICS

_TYPE: Final = re.compile(r"^# TYPE (\S+) (\S+)$", re.MULTILINE)
_BUCKET: Final = re.compile(r'^(\S+)_bucket{.*le="([^"]+)"}', re.MULTILINE)


def facts() -> Iterator[tuple[str, str]]:
    for metric in METRICS:
        yield metric.name, metric.kind
        for label in metric.labels:
            yield f"{metric.name} {label}", "label"
    served = PrometheusProbe().expose().decode()
    yield from _TYPE.findall(served)
    for name, end in _BUCKET.findall(served):
        yield f"{name} up to {end}", "bucket"
