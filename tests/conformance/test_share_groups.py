"""The share consumers of Java, confluent-kafka and franz-go.

A record's value lists what a worker does at each delivery, such as `release,accept`. Throughout each test,
`workers.WorkLedger` checks that no record is delivered after its acceptance or rejection was confirmed.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

import pytest
from confluent_kafka import Consumer, KafkaError, Message, Producer, TopicPartition

from raftkafka.client import Admin, AlterableConfig, ConfigResource, ResourceType
from tests.conformance.cases import cases
from tests.conformance.workers import CLIENTS, FRANZ_GO, JAVA, Place, WorkLedger
from tests.support.clusters import Cluster
from tests.support.groups.group_members import Members, Program
from tests.support.kafka_clients import PATIENCE_S, Client
from tests.support.nodes.fixtures import ClusterFactory
from tests.support.waiting import eventually

pytestmark = pytest.mark.timeout(400)

TOPIC: Final = "jobs"
FIRST: Final = f"{TOPIC}:0"
PARTITIONS: Final = 3
SETTINGS: Final = {
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "1",
    "group.share.min.record.lock.duration.ms": "1000",
    "group.share.min.session.timeout.ms": "15000",
    "group.share.session.timeout.ms": "15000",
}
FOREVER_MS: Final = 3_600_000
VALUES: Final = (*["accept"] * 15, "release,accept", "release,release,accept", "reject", "release,reject", "release")
ROUND_S: Final = 0.1
"""Every partition gets a record in each round."""
PROGRESS: Final = 20
"""Records of each partition."""


class Group:
    """A share group whose workers all use one client."""

    def __init__(self, name: str, client: Client, members: Members[WorkLedger]) -> None:
        self.name = name
        self.ledger = members.ledger
        self.program = members.program
        self._client = client
        self._questions = itertools.count()

    def start(self, *workers: str, program: Program | None = None, **options: int) -> Program:
        program = program or self.program(self._client)
        for worker in workers:
            program.join(worker, self.name, TOPIC, protocol="share", **options)
        return program

    async def until_ledger(self, condition: Callable[[WorkLedger], object], what: str) -> WorkLedger:
        async def holds() -> object:
            return condition(self.ledger())

        await eventually(holds, f"{self.name}: {what}", timeout_s=PATIENCE_S)
        return self.ledger()

    async def confirms(self, *offsets: int) -> WorkLedger:
        wanted = {(FIRST, each) for each in offsets}
        return await self.until_ledger(lambda ledger: wanted <= ledger.confirmed.keys(), f"{offsets} are confirmed")

    async def ask(self, java: Program, call: str, *arguments: object, group: str = "") -> str:
        """The result of a call of Java's admin client, or the class of its exception."""
        question = f"question{next(self._questions)}"
        java.command("ask", question, call, group or self.name, *map(str, arguments))
        return (await self.until_ledger(lambda ledger: question in ledger.answers, f"{call} returns")).answers[question]

    async def answers(self, java: Program, call: str, wanted: str, *, group: str = "") -> None:
        async def is_wanted() -> bool:
            return await self.ask(java, call, group=group) == wanted

        await eventually(is_wanted, f"{call} returns {wanted}", timeout_s=PATIENCE_S)


class Scene(contextlib.ExitStack):
    """A cluster with the topic, and its groups. On exit, all workers are killed."""

    def __init__(self, cluster: Cluster, directory: Path) -> None:
        super().__init__()
        self.cluster = cluster
        self.producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
        self._directory = directory

    async def group(self, client: Client, configs: Mapping[str, object] | None = None) -> Group:
        if client.missing:
            pytest.skip(client.missing)
        name = client.name.split()[0]
        chosen = {"share.auto.offset.reset": "earliest", **(configs or {})}
        changes = [AlterableConfig(name=key, value=str(each)) for key, each in chosen.items()]
        async with Admin(self.cluster.bootstrap) as admin:
            await admin.alter_configs({ConfigResource(ResourceType.GROUP, name): changes})
        members = Members(self.cluster.bootstrap, self._directory / name, WorkLedger())
        return Group(name, client, self.enter_context(members.running()))

    async def write(self, *values: str) -> None:
        """One batch."""
        await asyncio.to_thread(self.producer.list_topics, TOPIC, PATIENCE_S)
        self.producer.produce_batch(TOPIC, [{"value": each.encode()} for each in values], partition=0)
        assert await asyncio.to_thread(self.producer.flush, PATIENCE_S) == 0


@contextlib.asynccontextmanager
async def scene_of(cluster: Cluster, directory: Path, partitions: int) -> AsyncIterator[Scene]:
    cluster.start()
    await cluster.ready()
    await cluster.create_topic(TOPIC, partitions=partitions)
    with Scene(cluster, directory) as scene:
        yield scene


@pytest.fixture
def one_node(new_cluster: ClusterFactory, tmp_path: Path) -> contextlib.AbstractAsyncContextManager[Scene]:
    return scene_of(new_cluster(1, SETTINGS), tmp_path, 1)


def for_clients(*clients: Client, in_ci: Sequence[str] = ()) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("client", cases(clients, mark=pytest.mark.long, on=in_ci))


# Failures


async def test_no_record_is_lost_or_revived_while_nodes_and_workers_are_killed(new_cluster, tmp_path):
    """Each client has its own group on the same topic. Every node dies once, and with it each leader and coordinator."""
    cluster = new_cluster(3, {**SETTINGS, "default.replication.factor": "3"})
    async with scene_of(cluster, tmp_path, PARTITIONS) as scene:
        groups = [await _group_with_dead_letters(scene, each) for each in CLIENTS]
        # With more workers than partitions, every partition has two, and need not wait for a dead one's session to end.
        programs = [each.start("a", "b", "c") for each in groups]
        written: dict[Place, Message] = {}
        async with _load(scene.producer, written):
            await _progress(groups, written)
            for node in cluster.node_ids:
                doomed = [await _busy_program(each, node) for each in groups]
                for topic in (TOPIC, "__consumer_offsets", *(f"dlq.{each.name}" for each in groups)):
                    await cluster.wait_isr_full(topic)
                # One client's workers die alone, and the others' die together with the node.
                doomed.pop(node - 1).kill()
                await _progress(groups, written)
                cluster.kill(node)
                for program in doomed:
                    program.kill()
                await _progress(groups, written)
                cluster.start(node)
                await cluster.ready()
        ends = [sum(partition == f"{TOPIC}:{at}" for partition, _ in written) for at in range(PARTITIONS)]
        no_lag = " ".join(f"{TOPIC}-{at}={end}+0" for at, end in enumerate(ends))
        at = CLIENTS.index(JAVA)
        for group in groups:
            await groups[at].answers(programs[at], "offsets", no_lag, group=group.name)
            _judge(group, written, await asyncio.to_thread(lambda g=group: list(_letters(cluster, g.name))))


@for_clients(*CLIENTS, in_ci=[JAVA.name])
async def test_a_worker_follows_the_leadership_away_from_a_failed_log_directory(client, new_cluster, tmp_path):
    """The node stays in the cluster, and the worker still has a record to acknowledge there."""
    cluster = new_cluster(3, {**SETTINGS, "default.replication.factor": "3"})
    second = {each: tmp_path / f"second-{each}" for each in cluster.node_ids}
    for node_id, directory in second.items():
        cluster.configure(node_id, {"log.dirs": f"{cluster.place(node_id).directory},{directory}"})
    cluster.start()
    await cluster.ready()
    for name in ("first", TOPIC):  # one for each directory
        await cluster.create_topic(name)
    with Scene(cluster, tmp_path) as scene:
        group, topic = await scene.group(client), await cluster.wait_isr_full(TOPIC)
        await scene.write("accept")
        group.start("a", work_ms=8_000)
        await group.until_ledger(lambda ledger: ledger.given_to("a"), "the worker has the record")
        leader = topic.partitions[0].leader_id
        assert (second[leader] / f"{TOPIC}-0").exists()
        second[leader].rename(tmp_path / "removed")

        async def has_moved() -> bool:
            return (await cluster.has_leaders(TOPIC)).partitions[0].leader_id != leader

        await eventually(has_moved, "another replica leads")
        await scene.write("accept")
        await group.confirms(0, 1)


async def _group_with_dead_letters(scene: Scene, client: Client) -> Group:
    topic = f"dlq.{client.name.split()[0]}"
    await scene.cluster.create_topic(topic, partitions=PARTITIONS, errors_deadletterqueue_group_enable="true")
    configs = {"errors.deadletterqueue.topic.name": topic, "errors.deadletterqueue.copy.record.enable": "true"}
    return await scene.group(client, configs | {"share.record.lock.duration.ms": 10_000})


async def _busy_program(group: Group, number: int) -> Program:
    """Its worker holds records nearly all the time."""
    program = group.start(worker := f"doomed{number}", work_ms=300)
    await group.until_ledger(lambda ledger: ledger.given_to(worker), f"{worker} has records")
    return program


@contextlib.asynccontextmanager
async def _load(producer: Producer, written: dict[Place, Message]) -> AsyncIterator[None]:
    errors: list[KafkaError] = []

    def delivered(error: KafkaError | None, message: Message) -> None:
        if error is None:
            written[f"{TOPIC}:{message.partition()}", message.offset()] = message
        else:
            errors.append(error)

    async def write() -> None:
        for number, value in enumerate(itertools.cycle(VALUES)):
            for partition in range(PARTITIONS):
                key = f"{partition}-{number}".encode()
                producer.produce(TOPIC, value.encode(), key, partition, delivered, headers={"trace": key})
            producer.poll(0)
            await asyncio.sleep(ROUND_S)

    writing = asyncio.create_task(write())
    try:
        yield
    finally:
        writing.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await writing
    assert (await asyncio.to_thread(producer.flush, PATIENCE_S), errors) == (0, [])


async def _progress(groups: Sequence[Group], written: Mapping[Place, Message]) -> None:
    """Wait until each group has finished records of every partition that are written from now on."""
    names = [f"{TOPIC}:{at}" for at in range(PARTITIONS)]
    marks = {name: PROGRESS + sum(partition == name for partition, _ in written) for name in names}

    def has_passed(ledger: WorkLedger) -> bool:
        return {partition for partition, offset in ledger.confirmed if offset > marks[partition]} == marks.keys()

    for group in groups:
        await group.until_ledger(has_passed, f"records after {marks} are confirmed")


def _letters(cluster: Cluster, group: str) -> Iterator[Message]:
    settings = {"bootstrap.servers": cluster.bootstrap, "group.id": "judge", "enable.auto.commit": False}
    with contextlib.closing(Consumer(settings | {"enable.partition.eof": True})) as consumer:
        consumer.assign([TopicPartition(f"dlq.{group}", at, 0) for at in range(PARTITIONS)])
        unread = set(range(PARTITIONS))
        while unread:
            message = consumer.poll(PATIENCE_S)
            assert message is not None
            if message.error() is None:
                yield message
            elif message.error().code() == KafkaError._PARTITION_EOF:
                unread.discard(message.partition())


def _judge(group: Group, written: Mapping[Place, Message], letters: Sequence[Message]) -> None:
    ledger, dead = group.ledger(), set()
    for letter in letters:
        headers = {name.removeprefix("__dlq.errors."): value.decode() for name, value in letter.headers()}
        dead.add(place := (f"{headers['topic']}:{headers['partition']}", int(headers["offset"])))
        source = written[place]
        assert (letter.key(), letter.value()) == (source.key(), source.value())
        assert (headers["trace"], headers["group"]) == (source.key().decode(), group.name)
        was_rejected = any(each.verdict == "reject" for each in ledger.deliveries[place])
        assert was_rejected or headers["delivery.count"] == "5", (headers, ledger.deliveries[place])
    accepted = ledger.accepted()
    assert not (lost := written.keys() - accepted - dead), {place: ledger.deliveries[place] for place in lost}
    assert ledger.deliveries.keys() <= written.keys()
    print(f"{group.name}: {len(written)} records, {len(accepted)} accepted, {len(letters)} letters of {len(dead)}")


@pytest.mark.long
def test_the_ledger_tells_a_revived_record_from_one_that_was_fetched_ahead():
    ledger = WorkLedger()
    for line in ("a polling", "b polling", "a got t:0 7 2 accept", "a confirmed t:0 7 accept", "b polling"):
        ledger.apply(f"0 {line}")
    ledger.apply("0 b got t:0 7 1 accept")
    ledger.apply("0 b polling")
    with pytest.raises(AssertionError, match="delivered again"):
        ledger.apply("0 b got t:0 7 3 accept")


# Features


@for_clients(*CLIENTS, in_ci=["confluent-kafka"])
async def test_a_released_record_waits_twice_as_long_each_time(client, one_node):
    async with one_node as scene:
        group = await scene.group(client, {"share.retry.backoff.ms": 400})
        await scene.write("release,release,release,accept", "accept")
        group.start("a")
        deliveries = (await group.confirms(0, 1)).deliveries[FIRST, 0]
        assert [each.count for each in deliveries] == [1, 2, 3, 4]
        waits_ms = [later.time_ms - earlier.time_ms for earlier, later in itertools.pairwise(deliveries)]
        # The clients' clocks count whole milliseconds.
        assert all(wait >= least - 2 for wait, least in zip(waits_ms, (400, 800, 1_600), strict=True)), waits_ms


@for_clients(*CLIENTS, in_ci=["franz-go"])
async def test_read_committed_skips_aborted_records_and_waits_for_open_transactions(client, one_node):
    async with one_node as scene:
        group = await scene.group(client, {"share.isolation.level": "read_committed"})
        producer = Producer({"bootstrap.servers": scene.cluster.bootstrap, "transactional.id": "writer"})
        producer.init_transactions(PATIENCE_S)
        for end in (producer.abort_transaction, producer.commit_transaction, None):
            producer.begin_transaction()
            producer.produce(TOPIC, b"accept")
            producer.flush(PATIENCE_S)
            if end is not None:
                end(PATIENCE_S)
        await scene.write("accept")
        # Offset 0 is aborted, 2 is committed, 4 is undecided and 5 is outside a transaction. 1 and 3 are markers.
        group.start("a")
        assert (await group.confirms(2)).deliveries.keys() == {(FIRST, 2)}
        producer.abort_transaction(PATIENCE_S)
        assert (await group.confirms(5)).deliveries.keys() == {(FIRST, 2), (FIRST, 5)}


@for_clients(JAVA, FRANZ_GO)
async def test_a_lock_ends_unless_it_is_renewed(client, one_node):
    async with one_node as scene:
        group = await scene.group(client, {"share.record.lock.duration.ms": 3_000})
        await scene.write("accept")
        program = group.start("stuck", work_ms=FOREVER_MS, max_records=1)
        await group.until_ledger(lambda ledger: ledger.given_to("stuck"), "the first worker has the record")
        group.start("slow", "idle", program=program, work_ms=7_000, renew_ms=300, max_records=1)
        deliveries = (await group.confirms(0)).deliveries[FIRST, 0]
        assert [each.count for each in deliveries] == [1, 2]


@for_clients(JAVA, FRANZ_GO)
async def test_record_limit_mode_locks_only_a_part_of_a_batch(client, one_node):
    async with one_node as scene:
        group = await scene.group(client, {"share.record.lock.duration.ms": 60_000})
        await scene.write(*["accept"] * 50)
        program = group.start("stuck", work_ms=FOREVER_MS, max_records=7)
        await group.until_ledger(lambda ledger: ledger.given_to("stuck"), "the first worker has records")
        group.start("other", program=program)
        # Java sometimes fetches once more before its poll returns the first records, also from Apache Kafka.
        ledger = await group.confirms(*range(14, 50))
        locked = 14 if client is JAVA and (FIRST, 7) not in ledger.deliveries else 7
        ledger = await group.confirms(*range(locked, 50))
        assert ledger.given_to("other") == {(FIRST, each) for each in range(locked, 50)}
        assert ledger.given_to("stuck") == {(FIRST, each) for each in range(7)}
        assert {each.count for found in ledger.deliveries.values() for each in found} == {1}


@pytest.mark.long
async def test_javas_admin_client_describes_resets_and_deletes_a_group(one_node):
    async with one_node as scene:
        group = await scene.group(JAVA)
        await scene.write(*["accept"] * 5)
        java = group.start("a", "b")
        await group.confirms(*range(5))
        await group.answers(java, "describe", "Stable jobs-0 jobs-0")
        assert await group.ask(java, "list") == "Share share Stable"
        assert await group.ask(java, "offsets") == "jobs-0=5+0"
        for call in (("alter", TOPIC, 3), ("delete-offsets", TOPIC), ("delete",)):
            assert await group.ask(java, *call) == "GroupNotEmptyException"

        java.leave("a")
        java.leave("b")
        await group.answers(java, "describe", "Empty")
        assert await group.ask(java, "alter", TOPIC, 3) == "done"
        assert await group.ask(java, "offsets") == "jobs-0=3+2"
        group.ledger().confirmed.clear()
        group.start("c", program=java)
        assert (await group.confirms(3, 4)).given_to("c") == {(FIRST, 3), (FIRST, 4)}

        java.leave("c")
        await group.answers(java, "describe", "Empty")
        assert await group.ask(java, "delete-offsets", TOPIC) == "done"
        assert await group.ask(java, "offsets") == ""
        assert await group.ask(java, "delete") == "done"
        assert await group.ask(java, "list") == ""
        assert await group.ask(java, "describe") == "GroupIdNotFoundException"
