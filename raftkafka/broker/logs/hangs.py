"""Decides which of a node's directories are on a disk that hangs (docs/design/recovery.md).

A disk hangs while one system call has been under way for the timeout. A queue of slow calls is no hang. The
call is never abandoned or repeated: it may still succeed, and the disk is then used again. Time is counted in looks at
the disk, so a process that was frozen does not blame its disk.

The handover has these limits and costs:

- A disk without any calls is not noticed until it is used.
- A blocked loop also stops the node's other directories and its HTTP port. The chart's liveness probe restarts such a
  pod after about a minute. A node that is fenced for it stays eligible only by the usual rules.
- One worker opens the logs of all directories. While it waits for a hung disk, the node hands over its new replicas.
- The first write after a replica has stepped back waits for one fsync and one round trip to the controller.
- After a pause of all disks, one node may lead most partitions until the next leader balance.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from raftkafka.broker.partitions.disk_space import Health
from raftkafka.ports.disk import Wait

_log = logging.getLogger("raftkafka.disk")

LOOK_S: Final = 0.25
RELAPSE_S: Final = 600.0
"""A disk that hangs again within this time stays suspect afterwards, for one more timeout each time."""
RELAPSES_MAX: Final = 3
BULK_SYNC_FACTOR: Final = 3
"""Where writes do not wait for syncs, one sync may have to write a whole segment. It gets so many timeouts."""


@dataclass(slots=True)
class _Directory:
    path: str
    reason: str | None = None
    """Set while it hangs."""
    relapses: int = 0
    answered_at: float = -math.inf
    """When its last hang ended."""


class HangWatch:
    """Watches the log directories and Raft's directory. `on_change` is called when one of them changes its state."""

    def __init__(
        self,
        waits: Callable[[], Sequence[Wait]],
        *,
        log_dirs: Sequence[str],
        raft_directory: str,
        timeout_s: float,
        syncs_in_bulk: bool,
    ) -> None:
        self._waits = waits
        self._timeout_s = timeout_s
        self._syncs_in_bulk = syncs_in_bulk
        # The longest path comes first, because Raft's directory is usually inside a log directory.
        paths = sorted([*log_dirs, raft_directory], key=len, reverse=True)
        self._directories = {path: _Directory(path) for path in paths}
        self._raft = self._directories[raft_directory]
        self.links: Mapping[str, str] = {}
        """The targets of the partition directories that are symbolic links, each with its log directory."""
        self._waited_s: dict[Wait, float] = {}
        self._timer: asyncio.TimerHandle | None = None
        self.health = dict.fromkeys(log_dirs, Health.SOUND)
        """By log directory."""
        self.reason: str | None = None
        """One line for the operator while any directory hangs. Other threads may read it."""
        self.on_change: list[Callable[[], None]] = []

    def start(self) -> None:
        self._timer = asyncio.get_running_loop().call_later(LOOK_S, self._on_timer)

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def statistics(self) -> tuple[tuple[str, bool], ...]:
        """Each directory, and whether it hangs."""
        return tuple([(each.path, each.reason is not None) for each in self._directories.values()])

    def _on_timer(self) -> None:
        self.start()
        self.look(asyncio.get_running_loop().time())

    def look(self, now: float) -> None:
        """Count another LOOK_S for each call that was under way at the last look too."""
        before = self._waited_s
        self._waited_s = {wait: before[wait] + LOOK_S if wait in before else 0.0 for wait in self._waits()}
        overdue = self._overdue()
        for directory in self._directories.values():
            self._update(directory, overdue.get(directory.path), now)
        reason = "; ".join([each.reason for each in self._directories.values() if each.reason]) or None
        health = {path: self._health_of(self._directories[path], now) for path in self.health}
        if (reason, health) != (self.reason, self.health):
            self.reason, self.health = reason, health
            for callback in self.on_change:
                callback()

    def _overdue(self) -> dict[str, str]:
        """The directories that hang, each with the reason."""
        reasons: dict[str, str] = {}
        for wait, waited_s in self._waited_s.items():
            path = self._directory_of(wait.path)
            is_bulk = self._syncs_in_bulk and wait.action == "sync" and path in self.health
            limit_s = self._timeout_s * (BULK_SYNC_FACTOR if is_bulk else 1)
            if path is not None and waited_s >= limit_s:
                cause = f"a {wait.action} of {wait.path} has not ended within {limit_s:g} s"
                reasons.setdefault(path, f"the disk of {path} hangs: {cause}")
        return reasons

    def _directory_of(self, path: str) -> str | None:
        linked = self.links.get(path) or self.links.get(path.rpartition("/")[0])
        return linked or next((each for each in self._directories if f"{path}/".startswith(f"{each}/")), None)

    def _update(self, directory: _Directory, reason: str | None, now: float) -> None:
        if reason is not None and directory.reason is None:
            is_relapse = now - directory.answered_at < RELAPSE_S
            directory.relapses = min(directory.relapses + 1, RELAPSES_MAX) if is_relapse else 0
            directory.reason = reason
            _log.error("%s (disk.hang.timeout.ms). This node hands over what another replica can lead", reason)
        elif reason is None and directory.reason is not None:
            directory.reason, directory.answered_at = None, now
            _log.info("the disk of %s answers again", directory.path)
            if directory.relapses and directory.path in self.health:
                _log.warning(
                    "the disk of %s has hung repeatedly: for %g s, its replicas rejoin only where they are needed",
                    directory.path,
                    directory.relapses * self._timeout_s,
                )

    def _health_of(self, directory: _Directory, now: float) -> Health:
        if directory.reason is not None:
            return Health.HUNG
        may_relapse = now < directory.answered_at + directory.relapses * self._timeout_s
        return Health.SUSPECT if may_relapse or self._raft.reason is not None else Health.SOUND
