"""The history that this node's logs belong to: all that the node has ever known to be committed.

Invariant: the lineage takes no fact that contradicts it. Raft reports an entry or a snapshot before it is
applied, so the image never follows another history. See docs/design/recovery.md.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from raftkafka.metadata.image import Image
from raftkafka.metadata.znodes.kafka_znodes import CLUSTER_ID, CONTROLLER_EPOCH
from raftkafka.model.errors import ForeignHistoryError
from raftkafka.model.lineage import FOUNDING, UNKNOWN, Landmark, Lineage, Span

RUNBOOK: Final = "ops/runbooks/another-history.md"


def landmarks_of(image: Image) -> Lineage:
    """When the cluster was founded and its last controller took office. Clients cannot change these two znodes."""
    nodes = ((FOUNDING, image.znodes.get(CLUSTER_ID)), (image.controller_epoch, image.znodes.get(CONTROLLER_EPOCH)))
    return Lineage(
        landmarks=tuple([Landmark(epoch, node.mzxid, node.mtime_ms) for epoch, node in nodes if node is not None])
    )


class OwnHistory:
    """`on_change` is called whenever `lineage` grows. The methods that add facts raise ForeignHistoryError."""

    def __init__(self, on_change: Callable[[], object] = lambda: None) -> None:
        self._on_change = on_change
        self._dated = ("", 0)
        self.lineage = Lineage()
        self.edition = 0
        """Counts the changes other than the growth of the last span."""

    def add(self, facts: Lineage) -> None:
        if self.lineage.contradicts(facts):
            raise ForeignHistoryError(
                "the Raft files and the log directories of this node do not all belong to one history of the cluster: "
                "one of them is an older copy, or comes from another cluster. Nothing was deleted. "
                f"Put back the directories that belong together, or see {RUNBOOK}"
            )
        joined = self.lineage.joined(facts)
        if joined != self.lineage:
            self.lineage = joined
            self.edition += 1
            self._on_change()

    def add_entry(self, entry: Span) -> None:
        continued = self.lineage.continued(entry.term, entry.last) if entry.token == UNKNOWN else None
        if continued is None:
            self.add(Lineage(spans=(entry,)))
        elif continued is not self.lineage:
            self.lineage = continued
            self._on_change()

    def add_landmarks(self, image: Image) -> None:
        if self._dated != (image.cluster_id, image.controller_epoch):
            self._dated = image.cluster_id, image.controller_epoch
            self.add(landmarks_of(image))
