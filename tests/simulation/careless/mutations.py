"""Deliberate bugs that only a careless operator brings out, at least one for each check and each kind of mistake."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from raftkafka.broker.backup.controller import restore_plan, restore_retention
from raftkafka.broker.backup.controller.expiry import Expiry
from raftkafka.broker.object_store import service, takeover
from raftkafka.broker.tiering import stored_copies
from raftkafka.offline import restoring
from raftkafka.storage.backup import kept_points
from tests.simulation.careless import last_copy, restores
from tests.simulation.careless.mistakes import MISTYPED, REHEARSAL
from tests.simulation.careless.scenario import SCENARIO
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.mutations import _replaced


def remove_without_seeing_the_store() -> Bug:
    """A replica takes the metadata's word that its records are uploaded."""

    async def search(partition: Any, objects: Any, start: Any, end: Any) -> stored_copies.Finding:
        return stored_copies.Finding(end=end)

    return _replaced(stored_copies, "search", lambda original: search)


@contextmanager
def take_over_an_older_store() -> Iterator[None]:
    """Any takeover fits the heads to the store, and does not ask whether the disks have what that lacks."""

    async def accept(*given: Any, **named: Any) -> None: ...

    def make(original: Any) -> Any:
        return lambda objects, owner, image, order, *rest: original(
            objects, owner, image, order.replace("keep", "adopt"), *rest
        )

    with _replaced(takeover, "_require_local_records", lambda original: accept), _replaced(service, "take_over", make):
        yield


def let_a_copy_become_the_owner() -> Bug:
    """`rk restore begin` keeps the original's token."""
    return _replaced(restoring, "_forget_token", lambda original: lambda draft, cluster_id: None)


def expire_points_by_one_clock_reading() -> Bug:
    """The count of rounds need not confirm an age."""

    def make(original: Any) -> Any:
        return lambda points, **named: original(points, **named | {"interval_ms": 1 << 40})

    return _replaced(kept_points, "expired", make)


def apply_a_shorter_retention_at_once() -> Bug:
    """A new controller does not wait before it drops restore points."""
    return _replaced(Expiry, "take_over", lambda original: lambda *given, **named: None)


def restore_what_expires_at_once() -> Bug:
    """A restore raises no limit of retention."""
    return _replaced(restore_retention, "raised_limits", lambda original: lambda *given, **named: [])


def pass_over_partial_points() -> Bug:
    """A restore takes the last complete restore point, and does not say that partial ones have more records."""

    async def without_notes(*given: Any) -> list[str]:
        return []

    return _replaced(restore_plan, "_compare_with_partial", lambda original: without_notes)


HUNTS = Hunts(
    SCENARIO,
    Hunt(remove_without_seeing_the_store, last_copy.RULE, ("emptied_store",)),
    Hunt(take_over_an_older_store, last_copy.RULE, ("older_store",)),
    Hunt(let_a_copy_become_the_owner, "O10", (REHEARSAL,)),
    Hunt(expire_points_by_one_clock_reading, last_copy.RULE, ("clock_jump",)),
    Hunt(apply_a_shorter_retention_at_once, last_copy.RULE, (MISTYPED,)),
    Hunt(restore_what_expires_at_once, restores.RULE, (MISTYPED,)),
    Hunt(pass_over_partial_points, restores.RULE, ("unshared_store",)),
    seeds_max=60,
)
