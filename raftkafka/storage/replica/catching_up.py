"""The followers that are catching up with a leader, and that have missed no tombstone and no marker so far.

Pure. Compaction removes tombstones and markers when they have *expired*. A follower that had the records before
one of them, and copies the log after it, would keep a deleted key or an aborted record for good. Invariant (I3): a follower
continues its log only if nothing has expired at or after its end since it began that log. Otherwise it starts again.

A follower that begins with an empty log has nothing to delete, so earlier expiries do not concern it. That holds for one
leader: another one may have compacted more. So the leader knows this in memory only.

- Each log has an offset at or after which nothing has expired. It is the name of an empty file `<offset>.expired.tmp`.
  For a compacted log without the file, that offset is the log's end. For a follower that copies a gap, it is the
  leader's high watermark.
- The leader sends a follower whose log ends below that offset back to the log start, unless it is in the ISR or ELR.
- Nothing expires ahead of a follower that is catching up, so a long copy ends. This protection ends once the follower
  has stalled for `delete.retention.ms`, and at least 30 seconds.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from raftkafka.model.ids import BrokerEpoch, NodeId
from raftkafka.settings.values import INT64_MAX

PATIENCE_MIN_MS: Final = 30_000
"""A follower may stand still for this long, whatever `delete.retention.ms` is."""


@dataclass(slots=True)
class _Copy:
    broker_epoch: BrokerEpoch
    end: int
    seen_end: int = -1
    seen_ms: int = 0
    """The first cleaning that found the follower at `seen_end`."""


class CatchingUp:
    """The followers of one leader that lack committed records."""

    __slots__ = ("_copies",)

    def __init__(self) -> None:
        self._copies: dict[NodeId, _Copy] = {}

    def is_complete(self, node_id: NodeId, broker_epoch: BrokerEpoch) -> bool:
        """Whether the follower is known to have missed nothing. After a restart it may have another disk."""
        copy = self._copies.get(node_id)
        return copy is not None and copy.broker_epoch == broker_epoch

    def note(self, node_id: NodeId, broker_epoch: BrokerEpoch, end: int) -> None:
        """The follower's log ends at `end`, and has missed nothing."""
        copy = self._copies.get(node_id)
        if copy is None or copy.broker_epoch < broker_epoch:
            self._copies[node_id] = _Copy(broker_epoch, end)
        elif copy.broker_epoch == broker_epoch:
            copy.end = end

    def forget(self, node_id: NodeId) -> None:
        """The follower has caught up."""
        self._copies.pop(node_id, None)

    def clear(self) -> None:
        """Another node may have led meanwhile."""
        self._copies.clear()

    def first_needed(self, *, now_ms: int, delete_retention_ms: int) -> int:
        """The offset from which a cleaning lets nothing expire, so that a long copy can end.

        A follower that has stood still for longer than `delete_retention_ms` holds nothing back.
        """
        since_ms = now_ms - max(delete_retention_ms, PATIENCE_MIN_MS)
        for copy in self._copies.values():
            if copy.end != copy.seen_end or copy.seen_ms > now_ms:
                copy.seen_end, copy.seen_ms = copy.end, now_ms
        return min([copy.end for copy in self._copies.values() if copy.seen_ms > since_ms], default=INT64_MAX)

    def expired(self, until: int) -> None:
        """A tombstone or a marker just below the offset `until` has left the log."""
        self._copies = {node_id: copy for node_id, copy in self._copies.items() if copy.end >= until}
