"""The two sites of a run, their links, and the switch between faults and calm."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, field
from random import Random
from typing import Final, NamedTuple, NoReturn

from raftkafka.model.api.links import LinkSettings
from raftkafka.model.errors import RaftKafkaError
from raftkafka.settings.values import (
    AuthorizerSettings,
    ControllerSettings,
    GroupSettings,
    LogSettings,
    ReplicaSettings,
    TransactionSettings,
)
from tests.simulation import health
from tests.simulation.links.faults import DESTROY_DATA, SiteFaults
from tests.simulation.links.sites import admin_of
from tests.simulation.run import Run, StuckError, configure
from tests.simulation.standby.history import StandbyHistory
from tests.simulation.world import SimNode, World

STEP_S: Final = 60.0
"""L10: without faults, each step of a run ends within this time."""
CALL_S: Final = 12.0
"""The operator interrupts a command that takes longer."""


class Plot(NamedTuple):
    """What the seed decides before the run."""

    nodes: tuple[int, int] = (1, 1)
    """Of the east, which is active first, and of the west."""
    switches: tuple[bool, ...] = ()
    """Whether each is forced. Without any, the sites follow each other, each with its own topic."""
    standstill: str | None = None
    replicas: int = 3
    min_insync_replicas: int = 2
    hands_over_a_topic: bool = False


def make_world(seed: int, plot: Plot, *, beside: World | None = None) -> World:
    """The east, or with `beside` the west. Their timers are slow, because a run lasts for minutes."""
    is_west = beside is not None
    random = Random(2 * seed + is_west)
    world = World(
        seed=random.getrandbits(64),
        nodes=plot.nodes[is_west],
        prefix="west" if is_west else "east",
        beside=beside,
        log=LogSettings(min_insync_replicas=plot.min_insync_replicas, segment_bytes=random.choice([1, 1_024]) << 10),
        replica=ReplicaSettings(lag_time_max_ms=4_000, fetch_wait_max_ms=3_000, fetch_backoff_ms=500),
        controller=ControllerSettings(
            broker_session_timeout_ms=4_500,
            broker_heartbeat_interval_ms=1_500,
            raft_heartbeat_ms=600,
            election_timeout_min_ms=1_850,
            election_timeout_max_ms=2_500,
            snapshot_min_entries=random.choice([5, 20, 20_000]),
        ),
        groups=GroupSettings(offsets_topic_num_partitions=1),
    )
    world.look_interval_s = 1.0
    configure(
        world.nodes.values(),
        auto_create_topics_enable=False,
        default_replication_factor=min(plot.replicas, len(world.nodes)),
        transactions=TransactionSettings(topic_num_partitions=1),
        authorizer=AuthorizerSettings(class_name="StandardAuthorizer", super_users=("User:ANONYMOUS",)),
    )
    return world


class Site:
    def __init__(self, run: Run, world: World, other: World, random: Random) -> None:
        self.world = world
        self.name = world.nodes[1].host[:-1]
        self.hosts = [each.host for each in world.nodes.values()]
        self.faults = SiteFaults(world, other, random, names=run.faults, without=run.without + DESTROY_DATA)
        self.faults.mean_pause_s *= 2.5
        self.admin = admin_of(world, Random(random.getrandbits(64)))
        self.is_lost = False

    @property
    def controller(self) -> SimNode | None:
        running = [each for each in self.world.nodes.values() if each.is_up and each.node and each.node._parts]
        return next((each for each in running if each.node and each.node.parts.controller.active), None)

    def defects(self) -> list[str]:
        return health.incomplete(self.world) if self.world.ready() else [f"{self.name} is not ready"]


class Link(NamedTuple):
    """`topics` are those of the source that take writes."""

    name: str
    source: Site
    target: Site
    topics: tuple[str, ...]
    settings: LinkSettings


@dataclass(kw_only=True, eq=False)
class Sites:
    run: Run
    plot: Plot
    east: Site
    west: Site
    actions: Counter[str]
    history: StandbyHistory = field(default_factory=StandbyHistory)
    links: list[Link] = field(default_factory=list)
    """Those that exist, until their promotion begins."""
    calm_since: float | None = None
    _storms: list[asyncio.Task[None]] = field(default_factory=list)

    @property
    def now(self) -> float:
        return self.east.world.loop.now

    @property
    def present(self) -> list[Site]:
        return [each for each in (self.east, self.west) if not each.is_lost]

    def did(self, action: str, details: object = "") -> None:
        self.actions[action] += 1
        self.east.world.tell(f"== {action} {details}")

    def strike(self) -> None:
        self.calm_since = None
        self._storms = self._storms or [self.run.client(each.faults.run()) for each in self.present]

    def heal(self) -> None:
        while self._storms:
            self._storms.pop().cancel()
        for site in self.present:
            site.faults.heal()

    async def recover(self) -> None:
        """Heal, and wait until the sites that are not lost are whole."""

        def defects() -> list[str]:
            return [each for site in self.present for each in site.defects()]

        self.heal()
        async with self.step("the recovery", defects):
            while defects():
                await asyncio.sleep(0.25)

    def lose(self, site: Site) -> None:
        self.heal()
        site.is_lost = True
        site.faults.end_site()
        for node in site.world.nodes.values():
            site.faults.hold_down(node)

    def kill_controller(self, site: Site) -> None:
        if (node := site.controller) is not None:
            self.did("controllers killed")
            site.world.kill(node.node_id)

    @contextlib.asynccontextmanager
    async def step(self, name: str, details: Callable[[], object] = str) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(STEP_S):
                yield
        except TimeoutError:
            self.give_up(name, details())

    def give_up(self, step: str, details: object) -> NoReturn:
        self.history.behind.append(f"{step} does not end within {STEP_S:g} s without faults {details}")
        raise StuckError(step) from None

    async def attempt[Result](self, call: Awaitable[Result]) -> Result | None:
        """None if the call fails."""
        try:
            async with asyncio.timeout(CALL_S):
                return await call
        except (RaftKafkaError, TimeoutError) as error:
            self.east.world.tell(f"the operator gets {error!r}")
            return None

    async def insist[Result](self, call: Callable[[], Awaitable[Result | None]]) -> Result:
        """Repeat a call until it has a result."""
        while (result := await self.attempt(call())) is None:
            await asyncio.sleep(0.5)
        return result
