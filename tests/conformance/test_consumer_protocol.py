"""Java, confluent-kafka and franz-go with `group.protocol=consumer`, on three nodes and under load.

Throughout each test, `members.Ledger` checks that no partition has two owners, that no committed record is read again,
that no record is skipped and that no healthy member is fenced.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Final

import pytest
from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import AdminClient, ConsumerGroupDescription, NewPartitions, NewTopic

from tests.conformance.cases import cases
from tests.support.clusters import Cluster
from tests.support.groups.group_members import CLIENTS, JAVA, LIBRDKAFKA, Ledger, Members
from tests.support.kafka_clients import PATIENCE_S, Client
from tests.support.nodes.fixtures import QUICK, ClusterFactory
from tests.support.waiting import eventually

pytestmark = pytest.mark.timeout(400)

GROUP: Final = "billing"
TOPIC: Final = "orders"
PARTITIONS: Final = 12
SETTINGS: Final = {
    **QUICK,
    "offsets.topic.num.partitions": "3",
    "group.consumer.min.session.timeout.ms": "15000",
    "group.consumer.session.timeout.ms": "15000",
    # Also for librdkafka, so that the pauses of these tests make its heartbeats time out.
    "group.consumer.heartbeat.interval.ms": "500",
}
"""A killed member's partitions stay unread for the session timeout."""
ROUND_S: Final = 0.1
"""Every partition gets a record in each round."""


class Scene:
    """A group, the load on its topics, and an admin client."""

    def __init__(self, bootstrap: str, members: Members[Ledger]) -> None:
        self.program = members.program
        self.ledger = members.ledger
        self._admin = AdminClient({"bootstrap.servers": bootstrap})
        self._bootstrap = bootstrap
        self._producers: dict[str, Producer] = {}
        self._partitions: dict[str, int] = {}

    async def create(self, topic: str, partitions: int) -> None:
        """Create the topic or add partitions to it, and put it under load."""
        if topic in self._partitions:
            asked = self._admin.create_partitions([NewPartitions(topic, partitions)])
        else:
            asked = self._admin.create_topics([NewTopic(topic, partitions)])
        await asyncio.wrap_future(asked[topic])
        settings = {"bootstrap.servers": self._bootstrap, "enable.idempotence": True}
        producer = self._producers.setdefault(topic, Producer(settings))

        async def known() -> bool:
            found = await asyncio.to_thread(producer.list_topics, topic, PATIENCE_S)
            return len(found.topics[topic].partitions) == partitions

        await eventually(known, f"the producer knows {topic}")
        self._partitions[topic] = partitions

    async def write(self) -> None:
        while True:
            for topic, partitions in self._partitions.items():
                for partition in range(partitions):
                    self._producers[topic].produce(topic, b"order", partition=partition)
                self._producers[topic].poll(0)
            await asyncio.sleep(ROUND_S)

    async def described(self) -> ConsumerGroupDescription | None:
        try:
            return await asyncio.wrap_future(self._admin.describe_consumer_groups([GROUP], request_timeout=5)[GROUP])
        except KafkaException:
            # librdkafka's admin client keeps waiting for the coordinator that it has cached, even if that is dead.
            self._admin = AdminClient({"bootstrap.servers": self._bootstrap})
            return None

    async def coordinator(self) -> int:
        return (await eventually(self.described, "the group is described")).coordinator.id

    async def settles(self, *members: str, kind: str = "CONSUMER", topics: tuple[str, ...] = (TOPIC,)) -> Ledger:
        """Wait until exactly these members share the topics evenly, and have committed more of every partition."""
        wanted = sorted(f"{topic}:{at}" for topic in topics for at in range(self._partitions[topic]))

        async def shared() -> bool:
            owned = self.ledger().owned
            if owned.keys() != set(members) or sorted(itertools.chain(*owned.values())) != wanted:
                return False
            group = await self.described()
            if group is None or (group.type.name, group.state.name) != (kind, "STABLE"):
                return False
            told = [
                sorted(f"{each.topic}:{each.partition}" for each in member.assignment.topic_partitions)
                for member in group.members
            ]
            counts = list(map(len, told))
            return sorted(told) == sorted(map(sorted, owned.values())) and max(counts) - min(counts) <= 1

        await eventually(shared, f"{members} share {topics} in a {kind} group", timeout_s=PATIENCE_S)
        before = {partition: self.ledger().read[partition] for partition in wanted}

        async def progressed() -> bool:
            committed = self.ledger().committed
            return all(committed[partition] > offset for partition, offset in before.items())

        await eventually(progressed, "more of every partition is committed", timeout_s=PATIENCE_S)
        return self.ledger()

    async def until_gone(self, member: str) -> None:
        async def gone() -> bool:
            return member not in self.ledger().owned

        await eventually(gone, f"{member} has left")


@pytest.fixture
async def cluster(new_cluster: ClusterFactory) -> Cluster:
    made = new_cluster(3, {**SETTINGS, "default.replication.factor": "3"})
    made.start()
    await made.ready()
    return made


@pytest.fixture
def members(cluster: Cluster, tmp_path: Path) -> Members[Ledger]:
    return Members(cluster.bootstrap, tmp_path / "events", Ledger())


@contextlib.asynccontextmanager
async def under_load(cluster: Cluster, members: Members[Ledger]) -> AsyncIterator[Scene]:
    scene = Scene(cluster.bootstrap, members)
    await scene.create(TOPIC, PARTITIONS)
    writing = asyncio.create_task(scene.write())
    try:
        with members.running():
            yield scene
    finally:
        writing.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await writing


@pytest.fixture(params=CLIENTS, ids=lambda each: each.name)
def client(request: pytest.FixtureRequest) -> Client:
    if request.param.missing:
        pytest.skip(request.param.missing)
    return request.param


async def test_members_join_leave_and_die_and_so_does_the_coordinator(client, cluster, members):
    async with under_load(cluster, members) as scene:
        lasting, doomed = scene.program(client), scene.program(client)
        lasting.join("a", GROUP, TOPIC)
        doomed.join("b", GROUP, TOPIC)
        before = (await scene.settles("a", "b")).revoked.copy()
        lasting.join("c", GROUP, TOPIC)
        after = (await scene.settles("a", "b", "c")).revoked
        assert [after[each] - before[each] for each in "ab"] == [2, 2], "only the newcomer's share moves"
        lasting.leave("a")
        await scene.settles("b", "c")

        # The next coordinator must finish a rebalance, and must remove a member that it has never heard from.
        coordinator = await scene.coordinator()
        await cluster.wait_isr_full("__consumer_offsets")
        lasting.join("d", GROUP, TOPIC)
        await eventually(lambda: _has_members(scene, 3), "d has joined")
        doomed.kill()
        cluster.kill(coordinator)
        await scene.settles("c", "d")
        cluster.start(coordinator)
        await cluster.ready()
        lasting.join("e", GROUP, TOPIC)
        await scene.settles("c", "d", "e")


async def _has_members(scene: Scene, count: int) -> bool:
    group = await scene.described()
    return group is not None and len(group.members) == count


@pytest.mark.parametrize(
    ("client", "classic"),
    [
        *cases(CLIENTS, ["eager", "cooperative"], mark=pytest.mark.long, on=[f"{JAVA.name}-eager"]),
        *cases([each for each in CLIENTS if each is not LIBRDKAFKA], ["sticky"], mark=pytest.mark.long, on=[]),
    ],
    indirect=["client"],
)
async def test_a_classic_group_migrates_and_returns(client, classic, cluster, members):
    """A rolling restart in each direction."""
    async with under_load(cluster, members) as scene:
        program = scene.program(client)
        # Sticky assignors have user data from their second rebalance on.
        program.join("old1", GROUP, TOPIC, protocol=classic)
        await scene.settles("old1", kind="CLASSIC")
        program.join("old2", GROUP, TOPIC, protocol=classic)
        await scene.settles("old1", "old2", kind="CLASSIC")
        program.join("new1", GROUP, TOPIC)
        await scene.settles("old1", "old2", "new1")
        program.leave("old1")
        program.join("new2", GROUP, TOPIC)
        await scene.settles("old2", "new1", "new2")
        program.leave("old2")
        await scene.settles("new1", "new2")
        program.join("old3", GROUP, TOPIC, protocol=classic)
        await scene.settles("new1", "new2", "old3")
        program.leave("new1")
        program.join("old4", GROUP, TOPIC, protocol=classic)
        await scene.settles("new2", "old3", "old4")
        program.leave("new2")
        await scene.settles("old3", "old4", kind="CLASSIC")


async def test_a_group_migrates_whose_librdkafka_leader_has_copied_the_user_data_of_all_clients(cluster, members):
    if missing := next((each.missing for each in CLIENTS if each.missing), ""):
        pytest.skip(missing)
    async with under_load(cluster, members) as scene:
        programs, old = [scene.program(each) for each in CLIENTS], []
        for program in [*programs, programs[0]]:
            old.append(f"old{len(old)}")
            program.join(old[-1], GROUP, TOPIC, protocol="cooperative")
            await scene.settles(*old, kind="CLASSIC")
        programs[0].join("new", GROUP, TOPIC)
        await scene.settles(*old, "new")
        programs[0].leave("new")
        await scene.settles(*old, kind="CLASSIC")


async def test_all_clients_and_protocols_share_a_group_while_the_coordinator_stops(cluster, members):
    if missing := next((each.missing for each in CLIENTS if each.missing), ""):
        pytest.skip(missing)
    async with under_load(cluster, members) as scene:
        programs = [scene.program(each) for each in CLIENTS]
        new, old = ([f"{prefix}{at}" for at in range(len(CLIENTS))] for prefix in ("new", "old"))
        for program, name in zip(programs, new, strict=True):
            program.join(name, GROUP, TOPIC)
        await scene.settles(*new)
        for program, name in zip(programs, old, strict=True):
            program.join(name, GROUP, TOPIC, protocol="cooperative")
        await scene.settles(*new, *old)
        await cluster.wait_isr_full("__consumer_offsets")
        await cluster.stop(await scene.coordinator())
        await scene.settles(*new, *old)
        # As in Kafka, a classic member that is an epoch behind at the downgrade would have to join afresh.
        for program in programs:
            program.leave(new.pop(0))
            await scene.settles(*new, *old, kind="CONSUMER" if new else "CLASSIC")


async def test_the_restart_of_a_static_member_moves_nothing(client, cluster, members):
    async with under_load(cluster, members) as scene:
        program = scene.program(client)
        program.join("a", GROUP, TOPIC, instance="first")
        program.join("b", GROUP, TOPIC, instance="second")
        ledger = await scene.settles("a", "b")
        partitions, revoked = set(ledger.owned["b"]), ledger.revoked["a"]
        program.leave("b")
        await scene.until_gone("b")
        program.join("b-again", GROUP, TOPIC, instance="second")
        ledger = await scene.settles("a", "b-again")
        assert (ledger.owned["b-again"], ledger.revoked["a"]) == (partitions, revoked)


async def test_a_regex_follows_new_topics_and_partitions(client, cluster, members):
    async with under_load(cluster, members) as scene:
        # The regex must match the whole name.
        await scene.create("orders-eu-old", 1)
        program = scene.program(client)
        for name in "ab":
            program.join(name, GROUP, "^orders(-[[:alpha:]]+)?$")
        await scene.settles("a", "b")
        await scene.create("orders-eu", 2)
        await scene.settles("a", "b", topics=(TOPIC, "orders-eu"))
        await scene.create("orders-eu", 4)
        await scene.settles("a", "b", topics=(TOPIC, "orders-eu"))


@pytest.mark.parametrize("client", cases(CLIENTS, mark=pytest.mark.long, on=["franz-go"]), indirect=True)
async def test_the_range_assignor_keeps_equal_partition_numbers_together(client, cluster, members):
    async with under_load(cluster, members) as scene:
        topics = (TOPIC, "payments")
        await scene.create("payments", PARTITIONS)
        program = scene.program(client)
        for count, newcomers in ((2, "ab"), (3, "c")):
            for name in newcomers:
                program.join(name, GROUP, ",".join(topics), assignor="range")
            ledger = await scene.settles(*"abc"[:count], topics=topics)
            size = PARTITIONS // count
            ranges = [range(first, first + size) for first in range(0, PARTITIONS, size)]
            wanted = [sorted(f"{topic}:{at}" for topic in topics for at in numbers) for numbers in ranges]
            assert sorted(map(sorted, ledger.owned.values())) == sorted(wanted)


async def test_librdkafka_survives_a_coordinator_that_stalls_in_rebalances(cluster, members):
    """librdkafka gives a heartbeat up after one interval. It then misses the response, with its epoch or assignment."""
    async with under_load(cluster, members) as scene:
        program, names = scene.program(LIBRDKAFKA), ["a", "b"]
        for name in names:
            program.join(name, GROUP, TOPIC)
        await scene.settles(*names)
        for at, (lead_s, pause_s) in enumerate(itertools.product((0.05, 0.3, 0.55), (1.0, 2.0))):
            coordinator = await scene.coordinator()
            names.append(f"new{at}")
            program.join(names[-1], GROUP, TOPIC)
            if at % 2:
                program.leave(names.pop(0))
            # These sleeps place the pause at different stages of the rebalance.
            await asyncio.sleep(lead_s)
            cluster.pause(coordinator)
            await asyncio.sleep(pause_s)
            cluster.resume(coordinator)
            await scene.settles(*names)


async def test_a_slow_librdkafka_application_never_shares_a_partition(cluster, members):
    """librdkafka reports no partitions until the application has taken them, which must not count as a release."""
    async with under_load(cluster, members) as scene:
        program = scene.program(LIBRDKAFKA)
        program.join("slow", GROUP, TOPIC, delay_ms=2_000)
        await eventually(lambda: _has_members(scene, 1), "the slow member has joined")
        program.join("quick", GROUP, TOPIC)
        await eventually(lambda: _has_members(scene, 2), "the quick member has joined")
        program.join("slower", GROUP, TOPIC, delay_ms=3_000)
        await eventually(lambda: _has_members(scene, 3), "the slower member has joined")
        program.join("last", GROUP, TOPIC)
        await scene.settles("slow", "quick", "slower", "last")
