"""Commits of positions for tests without a consumer."""

from __future__ import annotations

from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.group.pending_commit import Choice, PendingCommit
from raftkafka.client.outputs import Outputs


def pending(offsets, *, outputs=None, topic_ids=None) -> PendingCommit:
    choices = {each: Choice(PartitionFetch(each), place, place.offset) for each, place in offsets.items()}
    return PendingCommit(
        choices, are_given=False, outputs=outputs or Outputs(), topic_ids=topic_ids or {}, on_move=lambda: None
    )
