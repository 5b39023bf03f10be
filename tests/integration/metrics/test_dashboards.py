"""Every dashboard query returns data from a real Prometheus that scrapes three nodes under load."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import confluent_kafka
import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError

from raftkafka.client import Admin, Consumer, Producer, TopicPartition
from raftkafka.model.api.quotas import QuotaAlteration, QuotaEntityPart, QuotaOperation
from raftkafka.model.errors import RaftKafkaError
from raftkafka.operations.local.layout import HOST
from tests.support.backups import with_backup
from tests.support.groups.failing_jobs import JOBS, QUEUE, create_letters, create_queue, work
from tests.support.late_schedule import miss_target
from tests.support.links.linked import LINK, link_to
from tests.support.monitoring.dashboards import PanelQuery, panel_queries
from tests.support.monitoring.prometheus_server import Prometheus, shortened, why_no_prometheus
from tests.support.waiting import PATIENCE_S, eventually

if TYPE_CHECKING:
    from tests.support.clusters import Cluster
    from tests.support.nodes.fixtures import ClusterFactory

pytestmark = [pytest.mark.release, pytest.mark.timeout(300)]

Served = tuple["Cluster", int, str]
"""The cluster, a node's ZooKeeper port, and the address of its listener with authentication."""

PARTITIONS = 3
BACKLOG = 3_000
STEP = 50
"""With this backlog and step size, the dashboards show a group catching up."""


@pytest.fixture
async def served(new_cluster: ClusterFactory, tmp_path: Path) -> Served:
    """Three ready nodes. The first has a ZooKeeper port and a listener with authentication."""
    cluster = new_cluster(
        3, {**with_backup(tmp_path / "objects"), "quota.window.num": "3", "offsets.topic.num.partitions": "3"}
    )
    port, nobody = cluster.more_ports().client, cluster.more_ports().http
    # Spans are counted even if the collector is unreachable.
    cluster.configure(
        1,
        {
            "otel.traces.exporter": "otlp",
            "otel.exporter.otlp.endpoint": f"http://{HOST}:{nobody}",
            "otel.traces.sampler.arg": "0.01",
        },
    )
    logins = f"{HOST}:{cluster.more_ports().client}"
    cluster.configure(
        1,
        {
            "zookeeper.listener": f"{HOST}:{port}",
            "listeners": f"PLAINTEXT://{cluster.place(1).address},LOGINS://{logins}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LOGINS:SASL_PLAINTEXT",
        },
    )
    cluster.start()
    await cluster.ready()
    return cluster, port, logins


@pytest.fixture
def prometheus(served: Served, tmp_path: Path) -> Iterator[Prometheus]:
    if (reason := why_no_prometheus()) is not None:
        pytest.skip(reason)
    cluster, *_ = served
    server = Prometheus(tmp_path / "prometheus", targets(cluster), cluster.more_ports().http)
    yield server
    server.close()


def targets(cluster: Cluster) -> list[str]:
    return [f"{HOST}:{place.ports.http}" for place in cluster.places]


async def test_every_panel_shows_something(served: Served, prometheus: Prometheus, new_cluster: ClusterFactory) -> None:
    cluster, zookeeper_port, logins = served
    await cluster.create_topic("orders", partitions=PARTITIONS)
    source = new_cluster(1, {})
    await link_to(source, cluster, ["payments"])
    await prometheus.start()
    of_problems = [query for query in panel_queries() if "raftkafka_background_problem" in query.expr]

    async def gives_something(query: PanelQuery) -> bool:
        """Whether the query returns data for any node: some metrics exist only on the controller."""
        for node in targets(cluster):
            chosen = {"cluster": "main", "node": node, "topic": "orders", "group": "billing", "__rate_interval": "5m"}
            if query.dashboard.uid == "raftkafka-share-groups":
                chosen |= {"topic": JOBS, "group": QUEUE}
            if query.dashboard.uid == "raftkafka-links":
                chosen |= {"link": LINK}
            if await prometheus.query(shortened(query.filled(chosen))):
                return True
        return False

    async def wait_for_data(queries: list[PanelQuery]) -> None:
        missing = list(queries)

        async def nothing_is_missing() -> bool:
            missing[:] = [query for query in missing if not await gives_something(query)]
            return not missing

        try:
            await eventually(nothing_is_missing, "every panel shows something")
        except AssertionError:
            pytest.fail("no data: " + "; ".join(map(str, missing)))

    async with load(cluster, zookeeper_port, logins):
        await wait_for_data([query for query in panel_queries() if query not in of_problems])

    # Problems have series only while they last. A link whose source is down has one.
    source.kill(1)
    await wait_for_data(of_problems)
    assert not await prometheus.unhealthy_rules()


@contextlib.asynccontextmanager
async def load(cluster: Cluster, zookeeper_port: int, logins: str) -> AsyncIterator[None]:
    """Generate activity for every metric until the block ends."""
    async with cluster.load("orders", PARTITIONS) as backlog:
        await backlog.more(BACKLOG // PARTITIONS)
        await backlog.end()
    await create_queue(cluster)
    await create_letters(cluster)
    await work(cluster, [b"good", b"fail"])
    await miss_target(cluster)
    tasks = [
        asyncio.create_task(each)
        for each in (
            produce(cluster),
            catch_up(cluster),
            go_beyond_quota(cluster),
            err(cluster),
            use_kafka(cluster),
            guess_passwords(logins),
        )
    ]
    zookeeper = asyncio.create_task(use_zookeeper(zookeeper_port))
    try:
        yield
        for task in [*tasks, zookeeper]:
            assert not task.done(), task.exception()
    finally:
        for task in [*tasks, zookeeper]:
            task.cancel()
        await asyncio.gather(*tasks, zookeeper, return_exceptions=True)


async def use_kafka(cluster: Cluster) -> None:
    """A Kafka client that stays connected."""
    client = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap})
    while True:
        client.produce("orders", b"x", partition=0)
        await asyncio.to_thread(client.flush)
        await asyncio.sleep(0.1)


async def produce(cluster: Cluster) -> None:
    async with Producer(cluster.bootstrap, acks="all") as producer:
        while True:
            for partition in range(PARTITIONS):
                await producer.send("orders", b"x" * 100, partition=partition)
            await asyncio.sleep(0.1)


async def catch_up(cluster: Cluster) -> None:
    async with Consumer(cluster.bootstrap, group_id="billing", enable_auto_commit=False) as consumer:
        consumer.subscribe(["orders"])
        offset = 0
        while True:
            await consumer.poll_values(100)
            if consumer.assignment():
                offset = min(offset + STEP, BACKLOG // PARTITIONS)
                await consumer.commit({TopicPartition("orders", each): offset for each in range(PARTITIONS)})
            await asyncio.sleep(0.3)


async def go_beyond_quota(cluster: Cluster) -> None:
    quota = QuotaAlteration(
        entity=(QuotaEntityPart(entity_type="client-id", entity_name="greedy"),),
        operations=(QuotaOperation(key="producer_byte_rate", value=2_000.0, remove=False),),
    )
    async with Admin(cluster.bootstrap) as admin:
        await admin.alter_client_quotas([quota])
    async with Producer(cluster.bootstrap, client_id="greedy", linger_ms=0) as producer:
        while True:
            await producer.send("orders", b"x" * 3_000, partition=0)


async def err(cluster: Cluster) -> None:
    """Send requests that are refused, and bytes that are not a request."""
    place = cluster.place(1)
    async with Admin(cluster.bootstrap) as admin:
        while True:
            with contextlib.suppress(RaftKafkaError):
                await admin.create_topic("orders")
            reader, writer = await asyncio.open_connection(HOST, place.ports.client)
            with contextlib.closing(writer):
                writer.write(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
                await reader.read()
            await asyncio.sleep(0.5)


async def guess_passwords(address: str) -> None:
    options = {"security_protocol": "SASL_PLAINTEXT", "sasl_plain_username": "alice", "sasl_plain_password": "wrong"}
    while True:
        async with Admin(address, **options) as admin:
            with contextlib.suppress(RaftKafkaError):
                await admin.list_topics()
        await asyncio.sleep(0.5)


async def use_zookeeper(port: int) -> None:
    client = KazooClient(hosts=f"{HOST}:{port}", timeout=20.0)
    await asyncio.to_thread(client.start, PATIENCE_S)
    try:
        await asyncio.to_thread(client.create, "/seen", b"", ephemeral=True)
        while True:
            await asyncio.to_thread(client.get, "/seen", lambda _: None)
            with contextlib.suppress(NoNodeError):
                await asyncio.to_thread(client.get, "/missing")
            await asyncio.sleep(0.3)
    finally:
        client.stop()
        client.close()
