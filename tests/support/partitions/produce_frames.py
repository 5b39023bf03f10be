"""Produce frames, and a connection without a socket that takes them to a leading node."""

from __future__ import annotations

import asyncio
import uuid
from types import SimpleNamespace

from raftkafka.broker.turns import turns
from raftkafka.handlers.requests.dispatch import Dispatch
from raftkafka.listeners.clients.connection import ServerConnection
from raftkafka.listeners.clients.driver.node import DrivenNode
from raftkafka.listeners.clients.server import BrokerServer
from raftkafka.model.api.produce import Produce
from raftkafka.ports.probe import NullProbe
from raftkafka.record.build import encode_records, encode_values
from raftkafka.record.header import TRANSACTIONAL, set_attributes
from raftkafka.settings.values import Listener, NetworkSettings
from tests.support.partitions.leading_node import TOPIC_ID
from tests.support.partitions.random_batches import NOW_MS
from tests.support.protocol.kafka_frames import Names, framed
from tests.support.protocol.kafka_messages import REQUESTS, built, response_class

WAYS = ("round", "job", "observed")
"""Where a frame is offered first: to a round, to the connection's job, or to the dispatch, as for an observer."""


class Orders(Names):
    def topic_id(self, name):
        return TOPIC_ID if name == "orders" else None

    def topic_name(self, topic_id):
        return "orders" if topic_id == TOPIC_ID else None


class Client(NullProbe):
    """A connection to a node of leading_node.py, without a socket. It is also the transport and the probe."""

    way = None
    """One of `WAYS`, unless a subclass sends another API."""

    def __init__(self, node, *, way="round", beside=None, **network):
        """It shares the server, and so the round, of the client `beside`."""
        self.way = way
        self.node, self.written, self.is_closed = node, b"", False
        self.received, self.counted, self.dispatched = 0, [], 0
        self.has_started = True
        driven = DrivenNode(
            {Produce: node.handler} | self.more_routes(),
            quotas=node.quotas,
            now_ms=lambda: NOW_MS,
            has_lease=lambda: node.has_lease,
            has_started=lambda: self.has_started,
            observers=(SimpleNamespace(wants=lambda context, api: True),) * (way == "observed"),
        )
        self.server = BrokerServer(
            listener=Listener(name="PLAINTEXT", host="127.0.0.1", port=0),
            dispatch=Dispatch(
                {Produce: self.produce} | self.more_routes(), client_quotas=node.quotas, probe=self, now=lambda: 0.0
            ),
            settings=NetworkSettings(**network),
            node_id=1,
            cluster_secret=b"secret",
            probe=self,
            names=Orders(),
            driven=driven,
        )
        self.server = beside.server if beside else self.server
        self.connection = ServerConnection(self.server._connection_context)
        self.connection.connection_made(self)

    @classmethod
    async def connect(cls, node, **options):
        client = cls(node, **options)
        await client.send(bytes(framed(built(REQUESTS[18], 0))))
        if client.way is not None:
            await client.send(frame())  # the job serves the first frame of an API
        client.written, client.received, client.counted, client.dispatched = b"", 0, [], 0
        return client

    def more_routes(self):
        return {}

    def produce(self, context, request):
        self.dispatched += 1
        return self.node.handler(context, request)

    async def send(self, *frames):
        content = b"".join(frames)
        while content and not self.is_closed:
            if self.way == "job":
                self.connection._driver.stop_rounds()
            buffer = self.connection.get_buffer(-1)
            count = min(len(buffer), len(content))
            buffer[:count], content = content[:count], content[count:]
            self.connection.buffer_updated(count)
            await self.settle()

    async def settle(self):
        # After a check in a thread, a task awaits the commit. So its response takes a few more iterations of the loop.
        idle = 0
        while idle < 5 or self.is_busy():
            idle = 0 if self.is_busy() else idle + 1
            await asyncio.sleep(0)

    def is_busy(self):
        connection, rounds = self.connection, self.server._connection_context.rounds
        return (
            turns().new
            or any(each.members for each in rounds)
            or connection._job.function is not None
            or (connection._exchange._appending is not None and self.node.coordinator.is_local)
        )

    @property
    def context(self):
        return self.connection._context

    def rows(self, version=9):
        """The codes and offsets of each response since the last call."""
        return [[(row.error_code, row.base_offset) for row in rows_of(each)] for each in self.responses(version)]

    def responses(self, version=9):
        found = []
        while self.written:
            size = 4 + int.from_bytes(self.written[:4])
            found.append(response_class(REQUESTS[0]).decode(self.written[4:size], version=version, header=True))
            self.written = self.written[size:]
        return found

    def kafka_request(self, api, count):
        self.received += count

    def plain_frames(self, api, count, *, is_kafka):
        self.received += count

    def request(self, api, error, seconds, count=1):
        self.counted += [(api, error)] * count

    def get_extra_info(self, name):
        return ("192.0.2.7", 4711)

    def write(self, content):
        self.written += content

    def is_closing(self):
        return self.is_closed

    def close(self):
        self.is_closed = True

    abort = close
    set_write_buffer_limits = pause_reading = resume_reading = get_write_buffer_size = lambda *_, **__: 0


def rows_of(response):
    return [each for topic in response.responses for each in topic.partition_responses]


def frame(*topics, version=9, acks=-1, timeout_ms=60_000, name="orders", **fields):
    """Each topic is a list of (partition, batch)."""
    topic_id = uuid.UUID(bytes=TOPIC_ID if name == "orders" else bytes(16))
    data = [
        {"name": name, "topic_id": topic_id, "partition_data": [{"index": at, "records": bytes(b)} for at, b in rows]}
        for rows in topics
    ]
    fields = {"transactional_id": None, "acks": acks, "timeout_ms": timeout_ms, "topic_data": data} | fields
    return bytes(framed(built(REQUESTS[0], version, **fields)))


def plain(*indexes, value=b"v"):
    return [(at, encode_values([value], timestamp_ms=NOW_MS)) for at in indexes]


def in_transaction(index, sequence, producer_id=7):
    batch = encode_records(
        [(None, b"v", NOW_MS, ())], producer_id=producer_id, producer_epoch=0, base_sequence=sequence
    )
    set_attributes(batch, 0, TRANSACTIONAL)
    return index, batch
