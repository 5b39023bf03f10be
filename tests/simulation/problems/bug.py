"""One bug in one kind of task. It settles on the first host that runs the task, and stays until it is removed."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any
from unittest.mock import patch

from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.ports.object_store import StoreError
from raftkafka.services.tiering import leader_retention
from raftkafka.storage.journal import entries
from tests.simulation.task_failures import TaskFailures
from tests.simulation.world import SimNode, World
from tests.support.faults.task_bugs import InjectedError, with_bugs
from tests.support.simulated.loop import OWNER, Incarnation


class Bug(TaskFailures):
    """Replaces the world's random failures. With `hangs`, the task stands still instead of failing."""

    def __init__(self, world: World, kind: TaskKind, *, hangs: bool) -> None:
        super().__init__(world)
        world.task_failures = self
        self._kind = kind
        self._hangs = hangs
        self.is_present = False
        self.victim: SimNode | None = None
        self.struck_at = 0.0
        """The time of the first failure or hang."""

    def strikes(self, process: Incarnation, kind: TaskKind) -> bool:
        if self._hangs or not self._applies(kind):
            return False
        self._hit.add((process, kind))
        return True

    @contextmanager
    def planted(self) -> Iterator[None]:
        """Add the points of `with_bugs`, and two steps that the scenarios do not fail, to those of the world."""
        end_commit = entries.end_commit
        retained_from = leader_retention.retained_from

        def failing_commit(rows: entries.Rows) -> list[Any]:
            broken = [_BrokenPartition()] if self._fails(TaskKind.JOURNAL_COMMIT) else []
            return [*end_commit(rows), *broken]

        async def failing_retention(*given: Any, **named: Any) -> Any:
            if self._fails(TaskKind.TIER_RETENTION):
                raise StoreError("injected")
            return await retained_from(*given, **named)

        with ExitStack() as patches:
            patches.enter_context(with_bugs(fails=self._fails, hangs=lambda kind: self._hangs and self._applies(kind)))
            patches.enter_context(patch.object(entries, "end_commit", failing_commit))
            patches.enter_context(patch.object(leader_retention, "retained_from", failing_retention))
            yield

    def _fails(self, kind: TaskKind) -> bool:
        process = OWNER.get()
        return process is not None and self.strikes(process, kind)

    def _applies(self, kind: TaskKind) -> bool:
        if kind is not self._kind or not self.is_present:
            return False
        node = next((each for each in self._world.nodes.values() if each.process is OWNER.get()), None)
        if self.victim is None:
            self.victim = node
            self.struck_at = self._world.loop.now
        return node is not None and node is self.victim


class _BrokenPartition:
    """A partition that fails when the journal tells it of a commit."""

    def watermark_moved(self) -> None:
        raise InjectedError(TaskKind.JOURNAL_COMMIT)
