"""The line at the bottom of the terminal while `rk up` runs: nodes, controller, topics, clients."""

from __future__ import annotations

import re
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any, Final

from raftkafka.operations.local.layout import HOST, NodePlace
from raftkafka.operations.terminal.live_line import LiveLine

INTERVAL_S: Final = 2.0
_SAMPLE: Final = re.compile(r"^raftkafka_(\w+)(?:\{[^}]*\})? (\S+)$", re.MULTILINE)

Metrics = Mapping[str, Any]


class StatusLine(LiveLine):
    """The line in which `rk up` shows the state of its cluster. `look` refreshes the line."""

    def __init__(self, places: Sequence[NodePlace]) -> None:
        super().__init__()
        self._places = places
        self._next_at = 0.0

    def look(self) -> None:
        """Poll the nodes, at most once per INTERVAL_S."""
        if self.visible and time.monotonic() >= self._next_at:
            self.show(summary([_metrics_of(place) for place in self._places]))
            self._next_at = time.monotonic() + INTERVAL_S


def summary(nodes: Sequence[Metrics | None]) -> str:
    """One line about all nodes; None stands for one that does not answer. A metric without a sample counts as 0."""
    answering = [Counter(each) for each in nodes if each is not None]
    ready = sum(1 for each in answering if each["raft_has_quorum"] and not each["broker_fenced"])
    parts = [f"{ready} of {len(nodes)} nodes ready"]
    if controller := next((each for each in answering if each["raft_is_leader"]), None):
        parts.append(f"controller {controller['raft_leader_id']:g}")
        parts.append(f"{controller['cluster_topics']:g} topics, {controller['cluster_partitions']:g} partitions")
        if short := sum(each["under_replicated_partitions"] for each in answering):
            parts.append(f"{short:g} under-replicated")
    parts.append(f"{sum(each['connections'] for each in answering):g} connections")
    return " | ".join([*parts, "Ctrl-C stops"])


def _metrics_of(place: NodePlace) -> Metrics | None:
    """The sum of each metric over its labels."""
    from raftkafka.client.http_request import HttpLimits, HttpRequest, origin, send_blocking

    request = HttpRequest(url=origin("http", HOST, place.ports.http) + "/metrics")
    try:
        text = send_blocking(request, HttpLimits(total_s=5.0, wait_s=1.0, response_bytes=256 << 20)).body.decode()
    except OSError:
        return None
    found: dict[str, float] = {}
    for name, value in _SAMPLE.findall(text):
        found[name] = found.get(name, 0.0) + float(value)
    return found
