"""The clusters that the report of a failed test describes, whichever fixture or statement started them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Final, Protocol

from raftkafka.testing.errors import ClusterError

_STORY_LINES: Final = 80
_LOG_LINES: Final = 40


class Reportable(Protocol):
    @property
    def bootstrap(self) -> str: ...

    def story(self, since: float = 0) -> str: ...

    def logs(self) -> Mapping[int, str]: ...


class Reported:
    def __init__(self) -> None:
        self._running: dict[str, Reportable] = {}
        self._ended: list[Reportable] | None = None

    def started(self, cluster: Reportable) -> None:
        """A `BlockingCluster` replaces the `Cluster` inside it, which only its own thread may call."""
        self._running[cluster.bootstrap] = cluster

    def ended(self, cluster: Reportable) -> None:
        known = self._running.pop(cluster.bootstrap, None)
        if known is not None and self._ended is not None:
            self._ended.append(known)

    def begin_test(self) -> None:
        """Keep the clusters that end from now on, until the next test begins."""
        self._ended = []

    def sections(self, since: float) -> Iterator[tuple[str, str]]:
        """Titles and texts for a test that began at `since`, a value of `time.time()`."""
        for cluster in [*(self._ended or ()), *self._running.values()]:
            with suppress(ClusterError):  # a forked child cannot ask its parent's cluster
                if story := cluster.story(since):
                    yield f"raftkafka story of {cluster.bootstrap}", _tail(story, _STORY_LINES)
                for node_id, text in cluster.logs().items():
                    yield f"raftkafka node {node_id}", _tail(text, _LOG_LINES)


def _tail(text: str, count: int) -> str:
    lines = text.splitlines()
    return "\n".join(lines if len(lines) <= count else [f"({len(lines) - count} earlier lines)", *lines[-count:]])


REPORTED: Final = Reported()
"""One per process, because pytest's hooks have no other way to find a cluster that a test has started."""
