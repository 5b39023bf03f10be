"""Sentences about the records that a share group has lost, and about its oldest waiting one."""

from __future__ import annotations

from typing import Final, Literal

from raftkafka.client.admin.partition_history import at
from raftkafka.client.admin.share_accounts import Accounts
from raftkafka.model.risks import age_text

Outcome = Literal["given_up", "expired"]

_PARTITIONS_SHOWN: Final = 5
_HEADS: Final = {
    "given_up": "Records given up without a dead letter",
    "expired": "Records that expired, because the topic deleted them before the group had finished them",
}


def lost(accounts: Accounts, outcome: Outcome) -> str | None:
    """None if no record had this outcome."""
    counts = {place: count for place, each in accounts.items() if (count := getattr(each, outcome))}
    if not counts:
        return None
    largest = sorted(counts, key=lambda place: -counts[place])[:_PARTITIONS_SHOWN]
    places = [f"{counts[place]} in {place}" for place in largest] + ["..."] * (len(counts) > len(largest))
    last_ms = max([accounts[place].last_loss_ms or 0 for place in counts])
    return f"{_HEADS[outcome]}: {sum(counts.values())} ({', '.join(places)}). The last loss there was at {at(last_ms)}."


def oldest(accounts: Accounts) -> str | None:
    """None if no record waits."""
    age_ms, place = max([(each.waiting_ms or 0, place) for place, each in accounts.items()], default=(0, None))
    return f"The oldest waiting record is in {place}, and is {age_text(age_ms)} old." if age_ms else None
