"""Small clusters, and what their clients and operators do to make each kind of background task run."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from contextlib import ExitStack, suppress
from random import Random
from types import MappingProxyType
from typing import Any, Final, NamedTuple
from unittest.mock import patch

from raftkafka.broker.replication.reconciler import ROLES_AT_ONCE
from raftkafka.client import Admin, ConfigResource, Consumer, NewTopic, Producer, ShareConsumer, TopicPartition
from raftkafka.client.share.consumer import AcknowledgeType
from raftkafka.handlers.apis import share_fetch
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.schedules import DUE_HEADER, DUE_MAX_MS, schedule_of
from raftkafka.model.zookeeper.acl import OPEN_ACL
from raftkafka.model.zookeeper.modes import CreateMode
from raftkafka.model.zookeeper.ops import Create
from raftkafka.model.zookeeper.requests import Ping
from raftkafka.model.zookeeper.sessions import NO_PASSWORD, NO_SESSION, ConnectRequest
from raftkafka.settings.values import FlushPolicy, Listener
from tests.simulation.run import configure
from tests.simulation.tiers.store import Bucket, SimStore
from tests.simulation.world import World
from tests.simulation.zookeeper import PORT, Connection

TOPIC: Final = "orders"
_TIERED: Final = {"remote.storage.enable": "true", "local.retention.bytes": "1"}


class Stage:
    """A cluster with the topic `TOPIC`, and a second cluster that only the workloads of links start."""

    def __init__(self, nodes: int) -> None:
        self.world = World(seed=1, nodes=nodes)
        self.world.look_interval_s = 5.0
        self.source = World(seed=2, nodes=1, prefix="source", beside=self.world)
        self.nodes = self.world.nodes.values()
        self.admin: Admin
        self.patches = ExitStack()
        often_ms = 5_000
        configure(self.nodes, "log", retention_check_interval_ms=often_ms, min_insync_replicas=1)
        configure(self.nodes, "log", producer_id_expiration_check_interval_ms=often_ms)
        configure(self.nodes, "groups", offsets_retention_check_interval_ms=often_ms, offsets_topic_num_partitions=1)
        configure(self.nodes, "transactions", topic_num_partitions=1)

    def producer(self, bootstrap: str = "", **options: Any) -> Producer:
        bootstrap = bootstrap or self.world.bootstrap
        return Producer(bootstrap, random=Random(2), clock=self.world.client_clock, busy_poll_us=0, **options)

    async def write(self, topic: str = TOPIC, *, records: int = 3, **options: Any) -> None:
        async with self.producer(**options) as producer:
            for _ in range(records):
                await producer.send_and_wait(topic, bytes(12_000), partition=0)

    async def channel(self, node_id: int) -> Any:
        """A connection for requests that no client sends."""
        await self.admin._router.updated()
        return await self.admin._router.channel(node_id)

    async def restart(self, node_id: int) -> None:
        self.world.kill(node_id)
        await asyncio.sleep(5)
        self.world.boot(node_id)


class Workload(NamedTuple):
    """`act` begins when the bug is there. `set_up` changes the settings before the nodes start."""

    act: Callable[[Stage], Awaitable[object]]
    nodes: int = 1
    set_up: Callable[[Stage], object] = lambda stage: None


# Nodes and replicas


async def _wait(stage: Stage) -> None:
    """Periodic work needs no client."""


def _flush_periodically(stage: Stage) -> None:
    configure(stage.nodes, "log", flush_policy=FlushPolicy.INTERVAL)


async def _restart_controller(stage: Stage) -> None:
    await stage.restart((await stage.admin.describe_cluster()).controller_id)


async def _use_a_new_topic(stage: Stage) -> None:
    await stage.admin.create_topic("new", num_partitions=3)
    await stage.write("new")
    await asyncio.sleep(1)  # The first write only begins to create the journal.
    await stage.write("new")
    await stage.admin.delete_records({TopicPartition("new", 0): 2})


def _snapshot_often(stage: Stage) -> None:
    configure(stage.nodes, "controller", snapshot_min_entries=20)


async def _create_many_topics(stage: Stage) -> None:
    for number in range(30):
        await stage.admin.create_topic(f"t{number}", num_partitions=1, replication_factor=1)


async def _create_a_wide_topic(stage: Stage) -> None:
    await stage.admin.create_topic("wide", num_partitions=ROLES_AT_ONCE + 1)
    change = AlterableConfig(name="retention.ms", value="1000000")
    await stage.admin.alter_configs({ConfigResource(ResourceType.TOPIC, "wide"): [change]})


async def _ask_for_an_unknown_topic(stage: Stage) -> None:
    """A node that is not the controller first catches up with it."""
    for node_id in stage.world.nodes:
        channel = await stage.channel(node_id)
        await channel.request(Metadata(topics=("unknown",)), timeout_s=5)


async def _damage_a_replica(stage: Stage) -> None:
    """The node sets the log aside, and copies it again."""
    await stage.write(records=2)
    stage.world.kill(1)
    disk = stage.world.nodes[1].disk
    disk.flip(disk.inode(f"/data/{TOPIC}-0/{0:020}.log"), 16, 16)
    await asyncio.sleep(5)
    stage.world.boot(1)


async def _diverge(stage: Stage) -> None:
    """Node 1 gets records that the next leader lacks, and forgets how to undo them."""
    await stage.admin.create_topics([NewTopic(name="forked", assignments=((0, (1, 2)),))])
    await stage.write("forked")
    async with stage.producer(acks=1, enable_idempotence=False) as producer:
        await producer.send_and_wait("forked", b"replicated")
        stage.world.pause(2)
        for _ in range(3):
            await producer.send_and_wait("forked", bytes(20_000))
    await asyncio.sleep(0.5)  # a start can undo what was not synced
    stage.world.kill(1)
    stage.world.resume(2)
    await asyncio.sleep(10)
    stage.world.boot(1)


# Coordinators


async def _consume(stage: Stage) -> None:
    await stage.write()
    async with Consumer(
        stage.world.bootstrap,
        group_id="billing",
        session_timeout_ms=6_000,
        heartbeat_interval_ms=2_000,
        random=Random(3),
        busy_poll_us=0,
    ) as consumer:
        consumer.subscribe([TOPIC])
        await consumer.poll(10_000)
        await consumer.commit()
        await asyncio.sleep(20)


async def _transact(stage: Stage) -> None:
    """The second transaction times out."""
    async with stage.producer(transactional_id="payer", transaction_timeout_ms=2_000) as producer:
        await producer.init_transactions()
        await producer.begin_transaction()
        await producer.send_and_wait(TOPIC, b"committed")
        await producer.commit_transaction()
        await producer.begin_transaction()
        await producer.send_and_wait(TOPIC, b"left open")
        await asyncio.sleep(20)


def _with_touring_clients(stage: Stage) -> None:
    """Nodes call only the members that fetch from one broker at a time, which our consumer does not."""
    stage.patches.enter_context(patch.object(share_fetch, "tours", return_value=True))


async def _reject_jobs(stage: Stage) -> None:
    await stage.admin.create_topic("dlq.jobs", configs={"errors.deadletterqueue.group.enable": "true"})
    configs = {"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dlq.jobs"}
    changes = [AlterableConfig(name=name, value=value) for name, value in configs.items()]
    await stage.admin.alter_configs({ConfigResource(ResourceType.GROUP, "jobs"): changes})
    async with ShareConsumer(stage.world.bootstrap, group_id="jobs", random=Random(3), busy_poll_us=0) as consumer:
        consumer.subscribe([TOPIC])
        for _ in range(5):
            await stage.write()
            for record in await consumer.poll(3_000, max_records=1):
                consumer.acknowledge(record, AcknowledgeType.REJECT)
            await consumer.commit()


async def _schedule_a_record(stage: Stage) -> None:
    """It keeps waiting, so its leader keeps asking for the time."""
    await stage.admin.create_topic(schedule_of(TOPIC), num_partitions=1)
    async with stage.producer() as producer:
        await producer.send_and_wait(schedule_of(TOPIC), b"later", headers=((DUE_HEADER, b"%d" % DUE_MAX_MS),))


# Links


async def _link(stage: Stage, configs: Mapping[str, str] = MappingProxyType({})) -> None:
    source = stage.source
    source.boot(1)
    assert await source.until(source.ready, timeout_s=20)
    async with Admin(source.bootstrap, random=Random(4)) as admin:
        await admin.create_topic("linked", num_partitions=1, configs={"min.insync.replicas": "1", **configs})
    await stage.write("linked", bootstrap=source.bootstrap)
    await stage.admin.create_link("east", LinkSettings(bootstrap_servers=source.bootstrap))


async def _delete_at_a_tiered_link(stage: Stage) -> None:
    await _link(stage, {"remote.storage.enable": "true"})
    await stage.write("linked", records=10, bootstrap=stage.source.bootstrap)
    await asyncio.sleep(10)
    async with Admin(stage.source.bootstrap, random=Random(4)) as admin:
        await admin.delete_records({TopicPartition("linked", 0): 5})


# The object store


def _with_store(stage: Stage) -> None:
    """Each cluster gets its own bucket."""
    for world in (stage.world, stage.source):
        nodes = world.nodes.values()
        bucket = Bucket(world, Random(5))
        for node in nodes:
            node.object_store = SimStore(bucket, node.host)
        configure(nodes, "object_store", url="file:///simulated", task_interval_ms=2_000, delete_delay_ms=40_000)


def _with_backup(stage: Stage) -> None:
    _with_store(stage)
    configure(stage.nodes, "object_store", backup_enable=True, backup_interval_ms=3_000)


async def _archive(stage: Stage) -> None:
    """Read records that only the store has."""
    await stage.admin.create_topic("archive", num_partitions=1, configs=_TIERED)
    await stage.write("archive", records=10)
    await asyncio.sleep(15)
    async with Consumer(stage.world.bootstrap, random=Random(3), busy_poll_us=0) as consumer:
        consumer.assign([TopicPartition("archive", 0)])
        consumer.seek(TopicPartition("archive", 0), 0)
        await consumer.poll(10_000)


async def _verify_and_restore(stage: Stage) -> None:
    await stage.write()
    await asyncio.sleep(10)
    await stage.admin.verify_backup()
    await stage.admin.restore_backup(topic=TOPIC, new_name="restored")


# The ZooKeeper port


def _with_zookeeper(stage: Stage) -> None:
    for node in stage.nodes:
        configure([node], "zookeeper", listener=Listener(name="ZOOKEEPER", host=node.host, port=PORT), writable=True)


async def _leave_a_session(stage: Stage) -> None:
    """The controller must expire the session."""
    _, connection = await stage.world.loop.create_connection(lambda: Connection(lambda event: None), "node1", PORT)
    request = ConnectRequest(last_zxid_seen=0, timeout_ms=4_000, session_id=NO_SESSION, password=NO_PASSWORD)
    with suppress(EOFError, TimeoutError):
        await connection.open(request)
        await connection.ask(Create(path="/lock", data=b"", acl=OPEN_ACL, mode=CreateMode.EPHEMERAL))
        await connection.ask(Ping())
        await asyncio.sleep(20)


async def act(workload: Workload, stage: Stage) -> None:
    """The bug may fail the workload's requests."""
    with suppress(RaftKafkaError):
        await workload.act(stage)


IDLE: Final = Workload(_wait)
IDLE_CLUSTER: Final = Workload(_wait, nodes=3)
FLUSHES: Final = Workload(_wait, set_up=_flush_periodically)
RESTART: Final = Workload(_restart_controller)
NEW_CONTROLLER: Final = Workload(_restart_controller, nodes=3)
NEW_TOPIC: Final = Workload(_use_a_new_topic)
REPLICATED_TOPIC: Final = Workload(_use_a_new_topic, nodes=3)
MANY_TOPICS: Final = Workload(_create_many_topics, nodes=3, set_up=_snapshot_often)
WIDE_TOPIC: Final = Workload(_create_a_wide_topic, nodes=3)
UNKNOWN_TOPIC: Final = Workload(_ask_for_an_unknown_topic, nodes=3)
DAMAGED_REPLICA: Final = Workload(_damage_a_replica, nodes=3)
DIVERGENCE: Final = Workload(_diverge, nodes=3)
GROUP: Final = Workload(_consume)
TRANSACTIONS: Final = Workload(_transact)
SHARE_GROUP: Final = Workload(_reject_jobs)
TOURING_SHARE_GROUP: Final = Workload(_reject_jobs, nodes=3, set_up=_with_touring_clients)
SCHEDULE: Final = Workload(_schedule_a_record)
REPLICATED_SCHEDULE: Final = Workload(_schedule_a_record, nodes=3)
LINK: Final = Workload(_link)
TIERED_LINK: Final = Workload(_delete_at_a_tiered_link, set_up=_with_store)
RESTART_WITH_STORE: Final = Workload(_restart_controller, set_up=_with_store)
TIERED_TOPIC: Final = Workload(_archive, set_up=_with_store)
BACKUP: Final = Workload(_verify_and_restore, set_up=_with_backup)
ZOOKEEPER: Final = Workload(_leave_a_session, set_up=_with_zookeeper)
