"""Raises an unexpected exception in background tasks of any kind, as a bug would.

A task gets the exception in place of the result that it has waited for. Some kinds are steps of a task that serves many
units, and get it from a call in `STEPS`. The node must report the exception, and may end only if its unit is the node.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import sys
import types
from collections.abc import Awaitable, Callable, Generator, Iterable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from random import Random
from typing import TYPE_CHECKING, Any, Final
from unittest.mock import patch

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind, Unit
from raftkafka.broker.logs.log_dirs import LogDirs
from raftkafka.broker.logs.log_remover import LogRemover
from raftkafka.broker.replication.answers import Answers
from raftkafka.broker.replication.reconciler import Reconciler
from raftkafka.coordinators.common.timers import Timers
from raftkafka.services.links.leader.partition_copy import Copy
from tests.support.faults.task_bugs import InjectedError
from tests.support.simulated.loop import OWNER, Incarnation

if TYPE_CHECKING:
    from tests.simulation.world import SimNode, World

TASK_FAILURE: Final = "task_failure"
CONTAINED: Final = "logs the exception"
STEPS: Final = (
    (TaskKind.REPLICA_LOG, LogDirs, "open"),
    (TaskKind.REPLICA_LOG, LogRemover, "_delete_directory"),
    (TaskKind.REPLICA_ROLE, Reconciler, "_take_role"),
    (TaskKind.REPLICA_APPEND, Answers, "_append"),
    (TaskKind.LINK_COPY, Copy, "take"),
)
NEED_A_RESTART: Final = (TaskKind.REPLICA_ROLE, TaskKind.REPLICA_APPEND)
"""The replica stays offline until an operator restarts its node."""


@dataclass(slots=True)
class _Bug:
    chance: float
    failures_left: int


class TaskFailures:
    """The bugs on the hosts of one world. A bug outlasts a restart."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._random = Random(f"{world.seed} task failures")
        self._bugs: dict[tuple[str, TaskKind], _Bug] = {}
        self._hit: set[tuple[Incarnation, TaskKind]] = set()

    def plant(self, node: SimNode, kind: TaskKind, *, chance: float = 1.0, failures: int = 1) -> None:
        """Each step of this kind fails with the probability `chance`, until so many have failed."""
        self._bugs[node.host, kind] = _Bug(chance, failures)

    def plant_some(self, nodes: Iterable[SimNode]) -> None:
        """Give the nodes the same bugs. Most kinds run rarely, so many are chosen. Few end a process."""
        random = self._random
        is_grave = lambda kind: kind.unit is Unit.NODE or kind in NEED_A_RESTART  # noqa: E731
        kinds = [each for each in TaskKind if random.random() < (0.03 if is_grave(each) else 0.2)]
        for node in nodes:
            for kind in kinds:
                self.plant(node, kind, chance=random.choice([0.2, 0.5, 1.0]), failures=random.choice([1, 1, 3]))

    def heal(self) -> None:
        """Remove the bugs, and restart the nodes on which a replica waits for that."""
        self._bugs.clear()
        for node in self._world.nodes.values():
            if node.is_up and not node.stopping and any((node.process, each) in self._hit for each in NEED_A_RESTART):
                self._world.kill(node.node_id)
                self._world.boot(node.node_id)

    def may_end(self, node: SimNode) -> bool:
        return any(each is node.process and kind.unit is Unit.NODE for each, kind in self._hit)

    def strikes(self, process: Incarnation, kind: TaskKind) -> bool:
        """Decide whether the current step fails."""
        bug = self._bugs.get((process.host, kind))
        if bug is None or not bug.failures_left or self._random.random() >= bug.chance:
            return False
        bug.failures_left -= 1
        self._hit.add((process, kind))
        self._world.note_fault(f"exception in {kind}")
        self._world.tell(f"{process.host} gets an exception in {kind}")
        return True


@contextlib.contextmanager
def injecting(first: World) -> Iterator[None]:
    """Let the bugs of a world and of its neighbors take effect. Any other exception still ends in `SimLoop.errors`."""
    hosts = {node.host: (world, node) for world in (first, *first.neighbors) for node in world.nodes.values()}
    attempt, make_timers, on_other_error = background.attempt, Timers.__init__, first.loop.get_exception_handler()
    assert on_other_error is not None

    def strikes(kind: TaskKind) -> bool:
        owner = OWNER.get()
        return owner is not None and owner.host in hosts and hosts[owner.host][0].task_failures.strikes(owner, kind)

    def failing_step(kind: TaskKind, original: Any) -> Any:
        def step(*given: Any, **named: Any) -> Any:
            if strikes(kind):
                raise InjectedError(kind)
            return original(*given, **named)

        return step

    def failing_attempt(kind: TaskKind, work: background.Work) -> Awaitable[object]:
        return _interrupted(_awaited(attempt(kind, work)), kind, strikes)

    def failing_timers(timers: Timers[Any], on_due: Any) -> None:
        make_timers(timers, failing_step(TaskKind.GROUP_TIMER, on_due))

    def on_error(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        owner, error = OWNER.get(), context.get("exception")
        if owner is None or background.KIND not in context or not isinstance(error, InjectedError):
            on_other_error(loop, context)
        elif owner.alive and (node := hosts[owner.host][1].node) is not None:
            first.tell(f"{owner.host} reports: {context['message']}")
            node.task_failed(context[background.KIND], error)

    first.loop.set_exception_handler(on_error)
    with contextlib.ExitStack() as patches:
        patches.enter_context(patch.object(background, "attempt", failing_attempt))
        patches.enter_context(patch.object(Timers, "__init__", failing_timers))
        for kind, owner, name in STEPS:
            patches.enter_context(patch.object(owner, name, failing_step(kind, getattr(owner, name))))
        yield


def noting_contained(world: World) -> AbstractContextManager[object]:
    """A node only logs an exception in a request, and the client retries. Note those that were not injected."""
    log = logging.Logger.error

    def noting(logger: logging.Logger, text: str, *values: object, exc_info: Any = None, **named: Any) -> None:
        owner, error = OWNER.get(), sys.exception() if exc_info is True else exc_info
        if owner is not None and owner.alive and isinstance(error, Exception) and not isinstance(error, InjectedError):
            world.history.unexpected.append(
                f"{owner.host} {CONTAINED} {error!r} at {world.loop.now:.3f}: {text % values}"
            )
        log(logger, text, *values, exc_info=exc_info, **named)

    return patch.object(logging.Logger, "error", noting)


async def _awaited(work: Awaitable[object]) -> object:
    return await work


@types.coroutine
def _interrupted(work: Any, kind: TaskKind, strikes: Callable[[TaskKind], bool]) -> Generator[Any, None, object]:
    """Like `await work`, but a wait that has succeeded may raise."""
    error: BaseException | None = None
    while True:
        try:
            awaited = work.send(None) if error is None else work.throw(error)
        except StopIteration as end:
            return end.value
        try:
            yield awaited
        except GeneratorExit:
            work.close()
            raise
        except BaseException as thrown:  # noqa: BLE001 - passed on
            error = thrown
        else:
            error = InjectedError(kind) if not _is_acquiring(work) and strikes(kind) else None


def _is_acquiring(work: Any) -> bool:
    """asyncio's locks would forget their other waiters, which no bug of a node can cause."""
    while isinstance(work.cr_await, types.CoroutineType):
        work = work.cr_await
    return work.cr_code in (asyncio.Lock.acquire.__code__, asyncio.Semaphore.acquire.__code__)
