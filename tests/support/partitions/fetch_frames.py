"""Partitions with a past, Fetch frames for them, and a connection without a socket that takes them to their node."""

from random import Random
from types import SimpleNamespace
from uuid import UUID

from raftkafka.broker.fetch.checks import FetchChecks
from raftkafka.broker.fetch.fetching import Fetching
from raftkafka.broker.fetch.memory import FetchMemory
from raftkafka.broker.fetch.sessions import FetchSessions
from raftkafka.broker.replication.followers import FollowerFetches
from raftkafka.handlers.apis.fetch import FetchHandler
from raftkafka.handlers.requests.nodes_only import NodesOnly
from raftkafka.model.api.fetch import Fetch
from raftkafka.record.markers import Marker
from raftkafka.settings.values import FlushPolicy
from raftkafka.storage.batches import walk
from tests.support.partitions.leading_node import TOPIC_ID, Node, lead
from tests.support.partitions.logs import Logs
from tests.support.partitions.produce_frames import Client
from tests.support.partitions.random_batches import NOW_MS
from tests.support.protocol.kafka_frames import FETCH, framed
from tests.support.protocol.kafka_messages import REQUESTS, built, response_class

ORDINARY, TRANSACTIONS, UNCOMMITTED = range(3)
"""The partitions of `Orders.with_past`."""


def fetch_frame(version, *topics, name="orders", epoch=-1, limit=1 << 20, **fields) -> bytes:
    """Each of `topics` lists partitions of the same topic, with their offsets."""
    common = {"current_leader_epoch": epoch, "partition_max_bytes": limit}
    key = {"topic": name, "topic_id": UUID(bytes=TOPIC_ID if name == "orders" else bytes(15) + b"\1")}
    listed = [
        {**key, "partitions": [{"partition": index, "fetch_offset": offset, **common} for index, offset in rows]}
        for rows in topics
    ]
    usual = {"replica_id": -1, "max_wait_ms": 500, "min_bytes": 1, "max_bytes": 1 << 20, "session_epoch": -1}
    return bytes(framed(built(REQUESTS[FETCH], version, topics=listed, **usual | fields)))


class Orders(Node):
    """A node that leads the partitions of the topic `orders`, on a disk in memory."""

    def __init__(self) -> None:
        super().__init__(FlushPolicy.OS, Logs().disk(), "")
        image = SimpleNamespace(topics={TOPIC_ID: SimpleNamespace(name="orders")}, partition=lambda _: None)
        checks = FetchChecks(replicas=self.replicas, store=SimpleNamespace(image=image, subscribe=lambda _: None))
        self.fetching = Fetching(
            checks=checks,
            sessions=FetchSessions(slots=9, random=Random(1)),
            followers=FollowerFetches(checks, self.backlog, NodesOnly().admits),
            memory=FetchMemory(256 << 20),
            quotas=self.quotas,
        )

    @classmethod
    async def with_past(cls) -> Orders:
        """`ORDINARY` has 12 records. `TRANSACTIONS` has an aborted transaction, a committed one, and an open one at 4.

        `UNCOMMITTED` begins at offset 1, has a second epoch from offset 2 on, a high watermark of 3 and an end of 4.
        """
        node = cls()
        for _ in range(3):
            await node.add({"index_interval_bytes": 150})
        for count in (1, 3, 2, 1, 4, 1):
            node.write(ORDINARY, count)
        for producer_id, commits in ((7, False), (8, True), (9, None)):
            node.transact(node.partitions[TRANSACTIONS], producer_id, commits=commits)
        uncommitted = node.partitions[UNCOMMITTED]
        for offset in range(4):
            if offset == 2:
                lead(uncommitted)
            if offset == 3:
                lead(uncommitted, replicas=(1, 2), isr=(1, 2), leader_epoch=uncommitted.leader_epoch)
            node.write(UNCOMMITTED)
        uncommitted.raise_log_start(1)
        return node

    def write(self, index, count=1) -> None:
        self.partitions[index].append(Logs().batch(*[b"value"] * count, timestamp=NOW_MS), -1, False, NOW_MS)

    def transact(self, partition, producer_id, *, commits) -> None:
        """Write one record in a transaction, which stays open if `commits` is None."""
        when = {"epoch": partition.leader_epoch, "now_ms": NOW_MS}
        partition.log.producers.allow(producer_id, 0)
        partition.append_in_transaction([(None, b"value", NOW_MS, ())], (producer_id, 0), **when)
        if commits is not None:
            partition.append_marker(Marker(commits, 0), producer_id=producer_id, producer_epoch=0, **when)

    def held(self) -> tuple[int, int]:
        """The memory of the consumers' fetches, and the watchers of all partitions."""
        watchers = sum([len(each.waiting_fetches) for each in self.partitions])
        return self.fetching.memory.statistics()[0].used_bytes, watchers


class Consumer(Client):
    def more_routes(self):
        return {Fetch: FetchHandler(self.node.fetching)}

    @classmethod
    async def connect(cls, node, **options):
        client = await super().connect(node, **options)
        await client.send(fetch_frame(4))  # the job serves the first frame of an API
        client.written, client.counted = b"", []
        return client

    def writelines(self, parts):
        self.written += b"".join(parts)

    def answers(self, version):
        """The responses since the last call, as the other implementation decodes them."""
        found = []
        while self.written:
            size = 4 + int.from_bytes(self.written[:4])
            found.append(response_class(REQUESTS[FETCH]).decode(self.written[4:size], version=version, header=True))
            self.written = self.written[size:]
        return found


def entries_of(response):
    return [each for topic in response.responses for each in topic.partitions]


def summary(response):
    """For each entry, its partition, its error, and the first offsets of its batches."""
    return [
        (each.partition_index, each.error_code, [batch.base_offset for batch in walk(bytes(each.records or b""))])
        for each in entries_of(response)
    ]
