"""The two clusters of a run, and what their clients and operators have in common."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass, field, replace
from random import Random
from typing import Final, NamedTuple

from raftkafka.client import Admin
from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.settings.values import (
    AuthorizerSettings,
    ControllerSettings,
    GroupSettings,
    LogSettings,
    ReplicaSettings,
    TransactionSettings,
)
from tests.simulation.links.history import Ending, LinkHistory, Place
from tests.simulation.transactions import client
from tests.simulation.world import World

LINK: Final = "move"
LEDGER: Final = client.TOPIC
"""It takes transactions, and is compacted in some runs."""
EVENTS: Final = "events"
"""Its records are deleted, and it grows."""
LATE: Final = "late"
"""A compacted topic that is created while the link runs."""
SCRATCH: Final = "scratch"
"""It is deleted and created again."""
FRAIL: Final = "frail"
"""It has two replicas, needs one, and gets an unclean election."""
WEEK_MS: Final = 7 * 24 * 3_600_000


class Plot(NamedTuple):
    """What the seed decides before the run. `doomed` is SCRATCH, FRAIL or None."""

    source_nodes: int
    target_nodes: int
    ending: Ending
    doomed: str | None = None
    has_acls: bool = False
    compacts_transactions: bool = False
    promotes_a_topic_first: bool = False
    outlasts_retention: bool = False
    """The link is paused within a transaction, and the source deletes its marker meanwhile."""
    outlasts_compaction: bool = False
    """The same, but the source's writers go on, and compaction removes markers within a moment."""


def some_plot(random: Random) -> Plot:
    source_nodes, target_nodes = random.choices([(3, 3), (1, 3), (3, 1)], [3, 4, 3])[0]
    compacts_transactions = random.random() < 0.3
    return Plot(
        source_nodes=source_nodes,
        target_nodes=target_nodes,
        ending=random.choice(list(Ending)),
        doomed=random.choices([None, SCRATCH, FRAIL], [6, 1.5, 2.5 * (source_nodes > 1)])[0],
        has_acls=random.random() < 0.3,
        compacts_transactions=compacts_transactions,
        promotes_a_topic_first=random.random() < 0.3,
        outlasts_retention=not compacts_transactions and random.random() < 0.15,
        outlasts_compaction=compacts_transactions and random.random() < 0.4,
    )


def make_world(seed: int, plot: Plot, *, beside: World | None = None) -> World:
    """The source, or with `beside` the target."""
    random = Random(2 * seed + (beside is not None))
    world = World(
        seed=random.getrandbits(64),
        nodes=plot.source_nodes if beside is None else plot.target_nodes,
        prefix="source" if beside is None else "target",
        beside=beside,
        log=LogSettings(
            min_insync_replicas=2,
            segment_bytes=random.choice([1, 4, 1_024]) << 10,
            index_interval_bytes=200,
            cleaner_backoff_ms=500,
            retention_check_interval_ms=400,
            min_cleanable_dirty_ratio=0.1,
            delete_retention_ms=WEEK_MS,  # longer than a jump of the clock
        ),
        replica=ReplicaSettings(lag_time_max_ms=1_500, fetch_wait_max_ms=1_000),
        controller=ControllerSettings(
            broker_session_timeout_ms=1_500,
            broker_heartbeat_interval_ms=500,
            raft_heartbeat_ms=200,
            election_timeout_min_ms=650,
            election_timeout_max_ms=900,
        ),
        groups=GroupSettings(offsets_topic_num_partitions=1, offsets_commit_timeout_ms=1_000),
    )
    world.look_interval_s = 0.25
    authorizer = AuthorizerSettings(class_name="StandardAuthorizer", super_users=("User:ANONYMOUS",))
    for node in world.nodes.values():
        node.settings = replace(
            node.settings,
            auto_create_topics_enable=False,
            transactions=TransactionSettings(abort_interval_ms=500, topic_num_partitions=1),
            authorizer=authorizer if plot.has_acls else AuthorizerSettings(),
        )
    return world


@dataclass(kw_only=True, eq=False)
class Sites:
    source: World
    target: World
    plot: Plot
    history: LinkHistory = field(default_factory=LinkHistory)
    actions: Counter[str] = field(default_factory=Counter)
    open_topics: list[str] = field(default_factory=list)
    """The source's topics on which its clients may begin new work."""
    busy: Counter[str] = field(default_factory=Counter)
    """The work that they have not finished, by topic."""

    @property
    def now(self) -> float:
        return self.source.loop.now

    def did(self, action: str, details: str = "") -> None:
        self.actions[action] += 1
        self.source.tell(f"== {action} {details}")

    @contextlib.contextmanager
    def using(self, topic: str) -> Iterator[None]:
        self.busy[topic] += 1
        try:
            yield
        finally:
            self.busy[topic] -= 1

    def state_of(self, name: str) -> MirrorState | None:
        """In the newest image of any of the target's nodes."""
        topic = self.target.newest_image.topic_by_name(name)
        return None if topic is None or topic.mirror is None else topic.mirror.state

    def source_end(self, place: Place) -> int:
        lines = self.history.source.get(place)
        return lines[-1].end if lines else 0


def places_of(world: World, *names: str) -> list[Place]:
    """The partitions of these topics, or of all that are not internal, in the newest image of any node."""
    topics = sorted(world.newest_image.topics.values(), key=lambda each: each.name)
    wanted = [each for each in topics if (each.name in names if names else not each.name.startswith("__"))]
    return [(each.name, index) for each in wanted for index in range(len(each.partitions))]


def admin_of(world: World, random: Random) -> Admin:
    return Admin(world.bootstrap, random=random, default_api_timeout_ms=2_000, connect_timeout_ms=500)


async def insist[Result](call: Callable[[], Awaitable[Result]], *enough: ErrorCode) -> Result | None:
    """Repeat a call until it succeeds, or fails with one of the errors `enough`."""
    while True:
        try:
            return await call()
        except RaftKafkaError as error:
            if isinstance(error, ApiError) and error.code in enough:
                return None
        await asyncio.sleep(0.15)
