"""An operator who balances, drains, removes, cancels, unregisters and reassigns while the controller works."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from random import Random

from raftkafka.broker.controller import disk_watch
from raftkafka.client import Admin, TopicPartition
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from tests.simulation.upkeep.cluster import Cluster

HABIT_CHANCE = 0.4
"""The probability that a run includes a given kind of request."""


class Operator:
    """Notes each request in the cluster before sending it, so that the checkers can tell it from the controller's own."""

    def __init__(self, cluster: Cluster, random: Random) -> None:
        self.cluster = cluster
        self.random = random
        self.working = True
        self.unsure_until = 0.0
        """A removal that has timed out may take effect until then."""
        habits = (self._balance, self._drain, self._remove, self._cancel, self._unregister, self._reassign)
        self._habits: list[Callable[[Admin], Awaitable[None]]] = [
            each for each in habits if random.random() < HABIT_CHANCE
        ]
        self._mean_pause_s = random.choice([1.0, 3.0])

    async def work(self) -> None:
        """Send requests until `working` is false."""
        async with self._admin(timeout_ms=2_000) as admin:
            while self._habits:
                until = self.cluster.loop.now + self.random.expovariate(1 / self._mean_pause_s)
                if await self.cluster.until(lambda: not self.working, timeout_s=until - self.cluster.loop.now):
                    return
                try:
                    await self.random.choice(self._habits)(admin)
                except RaftKafkaError as error:
                    self.cluster.upkeep.actions["request refused or timed out"] += 1
                    self.cluster.tell(f"the operator is told: {error}")

    async def keep(self, node_id: int) -> None:
        """Cancel the drain or removal of a broker, unless it has been removed meanwhile."""
        self.cluster.tell(f"the operator keeps node{node_id}")
        async with self._admin(timeout_ms=15_000) as admin:
            try:
                await admin.cancel_drain([node_id])
            except ApiError as error:
                if error.code is not ErrorCode.BROKER_ID_NOT_REGISTERED:
                    raise

    def _admin(self, *, timeout_ms: int) -> Admin:
        return Admin(
            self.cluster.bootstrap, random=Random(self.random.getrandbits(64)), default_api_timeout_ms=timeout_ms
        )

    def _broker(self) -> int:
        """A broker, biased towards those that are down."""
        brokers = self.cluster.newest_image.brokers
        down = [node_id for node_id, broker in brokers.items() if broker.fenced]
        return self.random.choice(sorted(down if down and self.random.random() < 0.5 else brokers))

    def _may_dismiss(self, node_id: int) -> bool:
        if not self.cluster.keeps_majority(dismissing=node_id):
            return False
        self.cluster.dismissed.add(node_id)
        return True

    async def _balance(self, admin: Admin) -> None:
        self.cluster.tell("the operator balances")
        await admin.balance_cluster(throttled_rate=self.random.choice([0, 20_000]))

    async def _drain(self, admin: Admin) -> None:
        node_id = self._broker()
        self.cluster.tell(f"the operator drains node{node_id}")
        await admin.drain_brokers([node_id])

    async def _remove(self, admin: Admin) -> None:
        node_id = self._broker()
        if self._may_dismiss(node_id):
            self.cluster.tell(f"the operator removes node{node_id}")
            try:
                await admin.remove_brokers([node_id])
            except ApiError as error:
                if error.code in (ErrorCode.BROKER_NOT_AVAILABLE, ErrorCode.REQUEST_TIMED_OUT):
                    self.unsure_until = self.cluster.loop.now + disk_watch.TIMEOUT_S + 1
                raise

    async def _unregister(self, admin: Admin) -> None:
        node_id = self._broker()
        if self._may_dismiss(node_id):
            self.cluster.tell(f"the operator unregisters node{node_id}")
            await admin.unregister_broker(node_id)

    async def _cancel(self, admin: Admin) -> None:
        leaving = sorted(self.cluster.newest_image.upkeep.leaving)
        self.cluster.tell(f"the operator cancels {f'the drain of {leaving}' if leaving else 'the balance'}")
        try:
            await (admin.cancel_drain(leaving) if leaving else admin.cancel_balance())
        finally:
            self.cluster.overruled_at = self.cluster.loop.now

    async def _reassign(self, admin: Admin) -> None:
        """Move a partition or cancel its move. A replicated partition may get two or three replicas."""
        cluster, random = self.cluster, self.random
        partition, state = random.choice(sorted(cluster.partitions().items()))
        brokers = sorted(cluster.newest_image.brokers)
        factor = 1 if partition[0] == "single" else min(len(brokers), random.choice([2, 3]))
        replicas = None if state.adding and random.random() < 0.5 else tuple(random.sample(brokers, factor))
        cluster.wishes.add((partition, replicas))
        cluster.tell(f"the operator moves {partition} to {replicas}")
        await admin.alter_partition_reassignments({TopicPartition(*partition): replicas})
