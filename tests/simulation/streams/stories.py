"""Short scripts, each about one invariant of the driver. They find the deliberate bugs without a search for seeds."""

from __future__ import annotations

from typing import Any, Final

from tests.simulation.streams.cluster import LOGIN_S, Row
from tests.simulation.streams.consumers import Consumer
from tests.simulation.streams.playing import Play
from tests.simulation.streams.scene import TICK_S, Scene

ROW: Final = ("orders", 0)
ALONE: Final = ("alone", 0)
WAIT_MS: Final = 330


class Story:
    """A sender, and a consumer of each kind. All are logged in, and their next frames join a round."""

    def __init__(self, scene: Scene) -> None:
        self.scene, self.cluster, self.writers = scene, scene.cluster, scene.writers
        self.sender = scene.client("sender")
        self.consumers = [
            scene.consumer("sessionless", [ROW], version=13),
            scene.consumer("in-session", [ROW], version=11, has_sessions=True),
            Consumer(scene.client("native", "bob", is_native=True), [ROW], version=1, has_sessions=True),
        ]

    async def begin(self) -> None:
        for _ in range(3):
            await self.write()
            await self.read()
            await self.commit()

    async def write(self, row: Row = ROW, **fields: Any) -> None:
        self.writers.produce(self.sender, row, **fields)
        await self.scene.tick()

    async def read(self, max_wait_ms: int = WAIT_MS, **limits: int) -> None:
        for each in self.consumers:
            each.fetch(max_wait_ms=max_wait_ms, **limits)
        await self.scene.tick()

    async def commit(self) -> None:
        self.writers.commit(self.sender, [ROW])
        await self.scene.tick()

    # The stories

    async def revoked_rights(self) -> None:
        await self.cluster.revoke("bob", ROW[0])
        await self.cluster.revoke("alice", "simple")
        await self.write()
        await self.read()
        self.writers.commit(self.sender, [ROW], generation=self.writers.generation)  # the topic is granted again
        await self.commit()

    async def revoked_while_waiting(self) -> None:
        await self.read()
        await self.cluster.revoke("bob", ROW[0])
        await self.write()

    async def revoked_until_the_wait_ends(self) -> None:
        await self.read()
        await self.cluster.revoke("bob", ROW[0])
        await self.scene.settle(self.scene.clients)

    async def next_epoch_from_another_connection(self) -> None:
        """The first connection still waits."""
        await self.read()
        self.consumers[1].client = self.scene.client("second", "bob")
        await self.read(0)

    async def first_quota_while_waiting(self) -> None:
        await self.read()
        await self.scene.limit("bob", "consumer_byte_rate", 100)
        await self.write(size=5_000)

    async def forbidden_row(self) -> None:
        """A partition of a topic that the user may not read joins the fetches, and then gets records."""
        await self.cluster.revoke("bob", ALONE[0])
        for _ in range(2):
            await self.write()
            await self.read()
        for each in self.consumers:
            each.rows.append(ALONE)
        for _ in range(3):
            await self.read(30)
            await self.write(ALONE)

    async def stale_epochs(self) -> None:
        for each in self.consumers:
            each.epoch_error = 1
        await self.write()
        await self.read()

    async def new_leader(self) -> None:
        await self.read(730)
        await self.cluster.move(ROW, (1, 2))
        await self.scene.tick(20)
        for each in self.consumers:
            each.version -= each.version > 1  # without leader epochs
        await self.read(30)

    async def deleted_topic(self) -> None:
        await self.read(730)
        await self.cluster.ask(self.cluster.admin.delete_topics([ROW[0]]))
        await self.scene.tick(20)
        await self.read()
        await self.commit()

    async def lost_lease(self) -> None:
        """The sync of one commit outlasts the lease. More requests follow."""
        self.cluster.world.network.sever([("node1", "node2"), ("node2", "node1")])
        await self.write(ALONE)
        self.cluster.served.disk.sync_s = (3.5, 3.5)
        await self.commit()
        self.cluster.served.disk.sync_s = (0.001, 0.001)
        await self.scene.tick(90)
        await self.write(ALONE, acks=1)
        await self.commit()

    async def aborted_transaction(self) -> None:
        for each in self.consumers:
            each.isolation_level = 1
        await self.read(0)
        self.writers.add_partition(self.sender, ROW)
        await self.scene.tick()
        self.writers.produce_in_transaction(self.sender, ROW)
        await self.scene.tick()
        await self.read()
        self.writers.end_transaction(self.sender, commits=False)

    async def damaged_segment(self) -> None:
        await self.write()
        self.cluster.damage(ROW)
        await self.read()

    async def large_responses(self) -> None:
        self.consumers[0].rows.append(ALONE)
        await self.write(size=100_000)
        await self._read_slowly(1)

    async def stalled_sockets(self) -> None:
        await self.write(size=30_000)
        await self._read_slowly(5)

    async def _read_slowly(self, fetches: int) -> None:
        for each in self.consumers:
            each.client.wire.is_stalled = True
        for _ in range(fetches):
            await self.read()
        for each in self.consumers:
            each.client.wire.drain()

    async def crowd(self) -> None:
        """The responses have no records, so only the cost of each frame limits a step."""
        self.consumers = [self.scene.consumer(f"waiter-{number}", [ROW]) for number in range(80)]
        await self.read(0)
        await self.read(0)
        await self.read(0)

    async def bytes_behind_a_fetch(self) -> None:
        await self.read()
        await self.scene.tick(2)
        self.writers.produce(self.consumers[0].client, ROW)
        self.writers.read_offsets(self.consumers[1].client, "simple")
        await self.scene.tick()
        await self.read()
        await self.read()
        await self.read(0)
        self.writers.produce(self.sender, ALONE)
        await self.commit()

    async def too_few_bytes(self) -> None:
        await self.read(min_bytes=10_000)
        await self.scene.tick(2)
        await self.write()

    async def half_closed(self) -> None:
        await self.read()
        await self.scene.tick(2)
        for each in self.consumers:
            each.client.half_close()

    async def commits_in_one_sync(self) -> None:
        """The first commit is too large to be applied at once. The second shares its sync."""
        self.writers.commit(self.sender, [ROW] * 300 + [(ROW[0], 7)])
        await self.commit()
        self.writers.read_offsets(self.sender, "simple")

    async def quotas(self) -> None:
        await self.scene.limit("bob", "consumer_byte_rate", 3_500)
        for _ in range(8):
            await self.write(size=6_000)
            await self.read()

    async def backlog_under_a_quota(self) -> None:
        """A response larger than the quota's whole window would stall its consumer."""
        await self.scene.limit("bob", "consumer_byte_rate", 1_000)
        for _ in range(4):
            await self.write(size=6_000)
        await self.read()

    async def expired_logins(self) -> None:
        await self.scene.tick(round(LOGIN_S / TICK_S))
        await self.read()
        await self.commit()

    async def watched(self) -> None:
        self.scene.needs_dispatch = True
        await self.write()
        await self.read()


STORIES: Final = tuple(
    [name for name in vars(Story) if name[0] != "_" and name not in ("begin", "write", "read", "commit")]
)


def story(name: str) -> Play:
    async def script(scene: Scene) -> None:
        told = Story(scene)
        await told.begin()
        await getattr(told, name)()

    return Play(script=script, has_watcher=name in ("watched", "revoked_rights"))
