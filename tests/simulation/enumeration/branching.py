"""Runs a script once, and branches off the wanted cases where their faults begin.

A run offers cases at points, and a case may offer further ones. A case's name is therefore a path, such as
`roll-1,step7=torn,step2=kill`. A branch is a fork of this process. If no node survives the fault, it is a new world with
a copy of the disk, which costs half as much.
"""

from __future__ import annotations

import asyncio
import os
import pickle
import signal
import tempfile
import traceback
from collections import deque
from collections.abc import Awaitable, Callable, Collection, Hashable, Iterable
from dataclasses import dataclass, field
from typing import IO, Final, NamedTuple

from tests.simulation.enumeration.client import UnavailableError
from tests.simulation.enumeration.cluster import Cluster
from tests.simulation.enumeration.ledger import ViolationError

PROCESSOR_S_MAX: Final = 60
"""A case that computes for so long is in an endless loop."""


@dataclass(frozen=True, kw_only=True)
class Case:
    """`strike` runs at the point, even within a call of the node. `story` then takes the place of the current story."""

    name: str
    family: str
    story: Callable[[Run], Awaitable[None]]
    strike: Callable[[Cluster], None] = lambda cluster: None
    ends_process: bool = False
    overlap_s: float = 0
    """How long the current story may go on after the strike."""
    state: Hashable = None
    """Cases of one script with the same state are identical, so only the last runs."""
    likeness: Hashable = None
    """Cases with the same likeness bring the same fault to the same code, so one stands for the others."""


class Offer(NamedTuple):
    name: str
    family: str
    state: int
    likeness: int


@dataclass
class Result:
    """`kind` is empty if the case has passed."""

    name: str
    kind: str = ""
    detail: str = ""
    offers: list[Offer] = field(default_factory=list)
    story: list[str] = field(default_factory=list)


def explore(root: Case, cluster: Cluster, names: Collection[str]) -> list[Result]:
    """Run the named cases of one script. Call it in a process of its own, because it forks and sets a timer."""
    signal.signal(signal.SIGVTALRM, signal.default_int_handler)
    with tempfile.TemporaryFile(buffering=0) as file:
        tree = _Tree(names, file)
        tree.waiting.append(Run(tree, cluster, root, root.name))
        while tree.waiting:
            tree.waiting.pop().play()
        size, results = file.tell(), {}
        file.seek(0)
        while file.tell() < size:
            result = pickle.load(file)
            results[result.name] = result
    return [results.get(name) or Result(name, "the case was not reached, or its process died") for name in names]


def _fork(loop: asyncio.AbstractEventLoop) -> int:
    """As `os.fork`, in which asyncio forgets the running loop and task."""
    task = asyncio.current_task(loop)
    if not (child := os.fork()):
        asyncio._set_running_loop(loop)
        if task is not None:
            asyncio._enter_task(loop, task)
    return child


class _Tree:
    def __init__(self, names: Collection[str], results: IO[bytes]) -> None:
        self.names, self.results = set(names), results
        self.prefixes = {name[:at] for name in names for at, letter in enumerate(f"{name},") if letter in ",="}
        """The points and cases on the way to the wanted ones."""
        self.waiting: deque[Run] = deque()


class Run:
    """One case while it runs."""

    def __init__(self, tree: _Tree, cluster: Cluster, case: Case, name: str) -> None:
        self.cluster = cluster
        self.script = name.partition(",")[0]
        self._tree, self._case, self._result = tree, case, Result(name)
        self._is_fork = False
        self._changed = asyncio.Event()

    @property
    def name(self) -> str:
        """The name of the case. It grows in a fork."""
        return self._result.name

    def offer(self, point: str, cases: Callable[[], Iterable[Case]]) -> None:
        """Branch off the wanted cases of this point. In a fork, this returns after the strike."""
        tree, point = self._tree, f"{self.name},{point}"
        if self.name not in tree.names and point not in tree.prefixes:
            return
        for case in cases():
            name = f"{point}={case.name}"
            state, likeness = (self.script, case.state or name), case.likeness or name
            self._result.offers.append(Offer(name, case.family, hash(state), hash(likeness)))
            if name not in tree.prefixes:
                continue
            if case.ends_process and self.cluster.is_single:
                tree.waiting.append(Run(tree, self.cluster.after_kill(), case, name))
            elif child := _fork(self.cluster.loop):
                os.waitpid(child, 0)
            else:
                self._case, self._result, self._is_fork = case, Result(name), True
                tree.waiting.clear()
                self._strike()
                self._changed.set()
                return

    def play(self) -> None:
        try:
            self.cluster.play(self._direct())
        except KeyboardInterrupt:
            if signal.getitimer(signal.ITIMER_VIRTUAL)[0]:
                raise
            self._report("an endless loop", traceback.format_exc(limit=-3))
        finally:
            if self._is_fork:
                self._leave_fork()

    def _leave_fork(self) -> None:
        try:
            while self._tree.waiting:
                self._tree.waiting.pop().play()
        finally:
            os._exit(0)

    def _strike(self) -> None:
        signal.setitimer(signal.ITIMER_VIRTUAL, PROCESSOR_S_MAX)
        self.cluster.tell(f"*** {self.name}")
        self.cluster.watch.on_call = self.cluster.watch.on_step = lambda *_: None
        self.cluster.complaints.clear()
        self._case.strike(self.cluster)

    async def _direct(self) -> None:
        self._strike()
        try:
            await self._follow_stories()
        except ViolationError as error:
            self._report(error.kind, error.detail)
        except UnavailableError as error:
            said = self.cluster.exits[-1:] or self.cluster.complaints[:1]
            self._report("no recovery", "; ".join([str(error), *said]))
        except Exception:  # noqa: BLE001 - the other cases still run
            self._report("an error of the enumeration", traceback.format_exc(limit=-3))
        else:
            self._report("", "")
        if self._is_fork and not self._tree.waiting:
            os._exit(0)  # closing the world would copy most of its pages

    async def _follow_stories(self) -> None:
        while True:
            case, self._changed = self._case, asyncio.Event()
            story = self.cluster.as_client(case.story(self))
            story.add_done_callback(lambda _, changed=self._changed: changed.set())
            await self._changed.wait()
            if self._case is case:
                return story.result()
            if self._case.overlap_s:
                await asyncio.wait([story], timeout=self._case.overlap_s)
            if not story.cancel() and not isinstance(story.exception(), UnavailableError):
                story.result()

    def _report(self, kind: str, detail: str) -> None:
        cluster, result = self.cluster, self._result
        uncaught = [f"{where}: {message}: {error!r}" for where, message, error in cluster.loop.errors]
        if unexpected := cluster.history.unexpected + uncaught:
            kind, detail = "an unexpected exception", unexpected[0]
        if result.name in self._tree.names:
            result.kind, result.detail, result.story = kind, detail, cluster.story
            self._tree.results.write(pickle.dumps(result))
