"""The skeleton of every scenario: a cluster, and features that go through the phases of a run together."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Coroutine, Iterable
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass, field, replace
from random import Random
from typing import Any, NamedTuple

from tests.simulation.checkers import catalogue, no_stall
from tests.simulation.task_failures import noting_contained
from tests.simulation.world import SimNode, World

SMALL_JOURNAL_BYTES = 64 << 10


class StuckError(Exception):
    """A step did not end in time (I17). The run goes straight to its last phase."""


class Tally(NamedTuple):
    """The writes and reads of a feature's clients."""

    acknowledged: int = 0
    unacknowledged: int = 0
    read: int = 0


@dataclass(frozen=True, kw_only=True)
class Outcome:
    seed: int
    violations: list[str]
    hash: int
    story: list[str]
    faults: dict[str, int]
    acknowledged: int
    unacknowledged: int
    read: int
    stranded: bool
    virtual_s: float
    real_s: float
    """Processor time."""
    actions: dict[str, int] = field(default_factory=dict)
    """How often the cluster did each thing that the scenario is about."""


class Feature:
    """The settings, clients, faults and checks of one part of the product. The constructor chooses the settings.

    The coroutines are the phases of a run. Up to `strike`, the features of a scenario take each phase in their order,
    and afterwards in reverse order. A phase may raise StuckError.
    """

    def __init__(self, run: Run) -> None:
        self.run = run
        self.world: Any = run.world
        self.random = run.random
        self.actions: Counter[str] = Counter()
        """How often each thing happened that the feature is about."""

    def new_random(self) -> Random:
        return Random(self.random.getrandbits(64))

    async def boot(self) -> None:
        """Start nodes."""

    async def set_up(self) -> None:
        """Create topics, configs and rights."""

    async def start(self) -> None:
        """Start the clients."""

    async def strike(self) -> None:
        """Start the faults. The next phase begins after `Run.faults_s`."""

    async def calm(self) -> None:
        """End the faults, without waiting."""

    async def recover(self) -> None:
        """Wait until the cluster is whole."""

    async def stop(self) -> None:
        """Stop the clients."""

    async def finish(self) -> None:
        """Make the last writes and reads."""

    async def inspect(self) -> None:
        """Look at what is left, also after a StuckError."""

    def violations(self) -> Iterable[str]:
        """Each begins with the number of its invariant."""
        return ()

    def tally(self) -> Tally:
        """What the world's own history does not count."""
        return Tally()


@dataclass(frozen=True, kw_only=True)
class Scenario:
    """`shape` makes the cluster from the seed and `Run.choices`. `salt` makes these differ between scenarios."""

    shape: Callable[[int, Random], World]
    features: tuple[Callable[[Run], Feature], ...]
    faults_s: float
    salt: int = 0
    invariants: tuple[str, ...] = tuple(catalogue.CHECKERS)
    """Those of logs and metadata that are checked besides the features' own."""

    def simulate(self, seed: int, **chosen: Any) -> Outcome:
        """Run one seed and check everything. `chosen` are arguments of `Run`."""
        return Run(self, seed, **chosen).outcome()


class Run:
    """One seed of a scenario. `faults` names the faults; None lets the seed choose, from all but those in `without`."""

    def __init__(
        self,
        scenario: Scenario,
        seed: int,
        *,
        readable: bool = False,
        faults_s: float | None = None,
        faults: tuple[str, ...] | None = None,
        without: tuple[str, ...] = (),
    ) -> None:
        self.seed, self.faults, self.without = seed, faults, without
        self.faults_s = scenario.faults_s if faults_s is None else faults_s
        self.choices = Random(seed ^ scenario.salt)
        """The source of randomness for settings."""
        self.world = scenario.shape(seed, self.choices)
        self.world.readable = readable
        self.history = self.world.history
        self.random = Random(self.world.random.getrandbits(64))
        self.observers: list[AbstractContextManager[object]] = [noting_contained(self.world)]
        """The features' constructors add to these. They are open during all phases."""
        self._invariants = scenario.invariants
        self._tasks: list[asyncio.Task[Any]] = []
        self._stalls: list[str] = []
        self.features = [make(self) for make in scenario.features]
        if seed % 4 == 2:  # a journal of the default size never wraps in one run
            nodes = [node for world in (self.world, *self.world.neighbors) for node in world.nodes.values()]
            configure(nodes, "log", journal_bytes=SMALL_JOURNAL_BYTES)

    def feature[FeatureT: Feature](self, kind: type[FeatureT]) -> FeatureT:
        return next(each for each in self.features if isinstance(each, kind))

    def background(self, work: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
        """Run `work` on the caller's host, at most until `inspect`. Its exception fails the run."""
        self._tasks.append(asyncio.create_task(work))
        return self._tasks[-1]

    def client(self, work: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
        """Like `background`, on the host of the clients."""
        self._tasks.append(self.world.as_client(work))
        return self._tasks[-1]

    def outcome(self) -> Outcome:
        began, world, history = time.process_time(), self.world, self.history
        with ExitStack() as stack:
            for each in self.observers:
                stack.enter_context(each)
            world.run(self._phases())
        violations = [each for feature in self.features for each in feature.violations()]
        own = Tally(len(history.acknowledged), len(history.unacknowledged), len(history.reads))
        tally = Tally(*map(sum, zip(own, *[each.tally() for each in self.features], strict=True)))
        return Outcome(
            seed=self.seed,
            violations=violations + self._stalls + catalogue.violations(history, self._invariants),
            hash=world.hash,
            story=world.story,
            faults=dict(sum([Counter(each.faults_injected) for each in (world, *world.neighbors)], Counter())),
            stranded=history.stranded,
            virtual_s=world.loop.now - 1_000,
            real_s=time.process_time() - began,
            actions=dict(sum([each.actions for each in self.features], Counter())),
            **tally._asdict(),
        )

    async def _phases(self) -> None:
        stuck = None
        try:
            await _take(self.features, "boot", "set_up", "start", "strike")
            await asyncio.sleep(self.faults_s)
            await _take(self.features[::-1], "calm", "recover", "stop", "finish")
            self.history.healed = True
        except StuckError as error:
            stuck, self.history.not_healed = error, str(error)
        for task in self._tasks:
            if not task.cancel() and not task.cancelled() and task.exception() is not stuck:
                task.result()
        await _take(self.features[::-1], "inspect")
        if self.history.healed:
            self._stalls = await no_stall.check(self.world)


async def _take(features: list[Feature], *phases: str) -> None:
    for phase in phases:
        for feature in features:
            await getattr(feature, phase)()


def configure(nodes: Iterable[SimNode], section: str = "", **changes: Any) -> None:
    """Change the nodes' settings, or one section of them, such as "groups"."""
    for node in nodes:
        changed = {section: replace(getattr(node.settings, section), **changes)} if section else changes
        node.settings = replace(node.settings, **changed)


async def until_none(world: World, problems: Callable[[], Any], text: str, *, timeout_s: float = 10) -> None:
    """Raises StuckError if `problems` still returns some after this time."""
    if not await world.until(lambda: not problems(), timeout_s=timeout_s):
        raise StuckError(f"{text} after {timeout_s:g} s: {problems()}")
