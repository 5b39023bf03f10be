"""Deliberate bugs that let one fault take more with it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from raftkafka.adapters.raft.history_guard import HistoryGuard
from raftkafka.adapters.raft.messages import HistoryReport
from raftkafka.broker.jobs import background
from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.metadata.disks.forecast import Forecast
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.errors import InvariantViolationError
from raftkafka.model.lineage import Lineage
from raftkafka.node.lifecycle import Node
from tests.simulation.containment.scenario import SCENARIO
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.upkeep.mutations import finish_a_move_before_the_copy


def _returning(owner: type, name: str, result: object) -> Bug:
    return _replaced(owner, name, lambda _: lambda *given: result)


def copy_into_the_margin() -> Bug:
    """A broker relies on the controller to withdraw a move in time."""
    return _returning(DiskSpace, "takes_copy", True)


def never_withdraw_a_move() -> Bug:
    """An unfinished copy stays on a disk that has filled up."""
    return _returning(Forecast, "overfilling", [])


@contextmanager
def ignore_the_disks() -> Iterator[None]:
    """Neither the controller nor a broker looks at free space."""
    with _replaced(DiskRoom, "room_bytes", lambda _: 1 << 50), never_withdraw_a_move(), copy_into_the_margin():
        yield


@contextmanager
def trust_the_cluster_id() -> Iterator[None]:
    """A node follows any leader that has its cluster id."""

    def admits(original: Any) -> Any:
        return lambda self, peer, message: original(self, peer, message) or not isinstance(message, HistoryReport)

    with (
        _replaced(HistoryGuard, "admits", admits),
        _returning(Lineage, "contradicts", False),
        _returning(Lineage, "continues", True),
        _returning(Lineage, "repeats_a_term_of", False),
    ):
        yield


def end_the_node_for_any_task() -> Bug:
    """The unit of every background task is the node."""
    return _replaced(Node, "task_failed", lambda _: lambda self, kind, error: self.fail(InvariantViolationError(kind)))


def never_restart_a_task() -> Bug:
    """A failed task is reported, and its work is left undone."""

    async def run_once(kind: Any, work: Any, of: object, on_failure: Any) -> None:
        with background.contained(kind, of=of, on_failure=on_failure):
            await background.attempt(kind, work)

    return _replaced(background, "_supervise", lambda _: run_once)


HUNTS = Hunts(
    SCENARIO,
    Hunt(ignore_the_disks, "C1", ("gone",)),
    Hunt(copy_into_the_margin, "C1", ("disk_fills",)),
    Hunt(never_withdraw_a_move, "C1", ("disk_fills",)),
    Hunt(trust_the_cluster_id, "C2", ("wiped_majority",)),
    Hunt(finish_a_move_before_the_copy, "C2", ("kill",)),
    Hunt(end_the_node_for_any_task, "I17", ("task_failure",)),
    Hunt(never_restart_a_task, "I17", ("task_failure",)),
)
