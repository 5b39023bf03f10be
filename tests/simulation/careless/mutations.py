"""Deliberate bugs that only a careless operator brings out, at least one for each check and each kind of mistake."""

from __future__ import annotations

from typing import Any

from raftkafka.model.tiers import Head
from raftkafka.operations.offline import restoring
from raftkafka.services.backup.controller import restore_gaps, restore_plan, restore_retention
from raftkafka.services.backup.controller.expiry import Expiry
from raftkafka.services.object_store import takeover
from raftkafka.services.tiering import stored_copies
from raftkafka.storage.backup import kept_points
from tests.simulation.careless import last_copy, restores
from tests.simulation.careless.mistakes import LATE, MISTYPED, REHEARSAL
from tests.simulation.careless.scenario import SCENARIO
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.mutations import _replaced


def remove_without_seeing_the_store() -> Bug:
    """A replica takes the metadata's word that its records are uploaded."""

    async def search(partition: Any, objects: Any, start: Any, end: Any) -> stored_copies.Finding:
        return stored_copies.Finding(end=end)

    return _replaced(stored_copies, "search", lambda original: search)


def take_over_an_older_store() -> Bug:
    """A takeover empties the heads whose objects the store lacks, instead of being refused."""

    def emptied(plan: Any) -> Any:
        head = Head(generation=plan.head.generation + 1, start=plan.head.start, end=plan.head.start)
        return plan._replace(head=head, is_new=True, gaps=[])

    def make(original: Any) -> Any:
        async def plan_all(*given: Any, **named: Any) -> list[Any]:
            return [emptied(each) if each.gaps else each for each in await original(*given, **named)]

        return plan_all

    return _replaced(takeover, "_plan_all", make)


def let_a_copy_become_the_owner() -> Bug:
    """`rk rebuild begin` keeps the original's token."""
    return _replaced(restoring, "_forget_token", lambda original: lambda draft, cluster_id: None)


def expire_points_by_one_clock_reading() -> Bug:
    """An age is the difference of two readings of the clock, which nothing has to confirm."""

    def make(original: Any) -> Any:
        return lambda points, **named: original(points, **named | {"interval_ms": 1 << 40, "ages_ms": None})

    return _replaced(kept_points, "expired", make)


def apply_a_shorter_retention_at_once() -> Bug:
    """A new controller does not wait before it drops restore points."""
    return _replaced(Expiry, "_held_s", lambda original: lambda self: 0.0)


def restore_what_expires_at_once() -> Bug:
    """A restore raises no limit of retention."""
    return _replaced(restore_retention, "raised_limits", lambda original: lambda *given, **named: [])


def pass_over_partial_points() -> Bug:
    """A restore takes the last complete restore point, and does not say that partial ones have more records."""

    async def without_notes(*given: Any) -> list[str]:
        return []

    return _replaced(restore_plan, "_compare_with_partial", lambda original: without_notes)


def hide_the_gaps_of_a_restore() -> Bug:
    """The report of a restore with `--partial` does not name the offsets that it has skipped."""
    return _replaced(restore_gaps, "summary", lambda original: lambda topics: "")


HUNTS = Hunts(
    SCENARIO,
    Hunt(remove_without_seeing_the_store, last_copy.RULE, ("emptied_store",)),
    Hunt(take_over_an_older_store, last_copy.RULE, ("older_store", "empty_store")),
    Hunt(let_a_copy_become_the_owner, "O10", (REHEARSAL,)),
    Hunt(expire_points_by_one_clock_reading, last_copy.RULE, ("clock_jump",)),
    Hunt(apply_a_shorter_retention_at_once, last_copy.RULE, (MISTYPED,)),
    Hunt(restore_what_expires_at_once, restores.RULE, (LATE,)),
    Hunt(pass_over_partial_points, restores.RULE, ("unnoticed",)),
    Hunt(hide_the_gaps_of_a_restore, restores.RULE, ("emptied_store",)),
    seeds_max=60,
)
