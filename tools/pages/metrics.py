"""Generates `docs/reference/metrics.md` from the table of metrics."""

from __future__ import annotations

from typing import Final

from raftkafka.adapters.metrics.table import METRICS

_PREAMBLE: Final = """\
# Metrics

A node serves these Prometheus metrics, and on Linux the `process_*` ones, by default at `http://127.0.0.1:9644/metrics`.
[Monitoring](../../ops/README.md) has alerts and dashboards. Only the controller exports the series of links, and a promoted link has no lag.

A node exports series for up to 2000 each of partitions, committed offsets, start offsets of share groups and mirrored topics. The `*_without_series` metrics count
the rest. It adds the 2000 schedules that are most late, and the age of the 250 share groups whose records have waited longest.

It counts the records of 250 share groups separately, and the rest under `group=""`. These counters stay for an hour after the group last used the node.
A leader that fails may miss a loss, but `rk why group` has the stored counts.

`raftkafka_request_errors_total` counts a response once, by its own error code or else by the first one in its rows. A Kafka client newer than the node
may cause one harmless UNSUPPORTED_VERSION for each connection. A request that the controller refuses also counts there, with ACLs as ENVELOPE.

<!-- Generated: python -m tools.pages.metrics > docs/reference/metrics.md -->

| metric | type | unit | labels | meaning |
|---|---|---|---|---|
"""


def page() -> str:
    """The text of `docs/reference/metrics.md`."""
    return _PREAMBLE + "".join(
        f"| `{metric.name}` | {metric.kind} | {metric.unit} | {', '.join(metric.labels)} | {metric.meaning} |\n"
        for metric in METRICS
    )


if __name__ == "__main__":
    print(page(), end="")
