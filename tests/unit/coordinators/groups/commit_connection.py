"""OffsetCommit frames, and a connection without a socket that takes them to the coordinator of a `world`."""

import asyncio
import uuid
from types import SimpleNamespace

from raftkafka.handlers.apis.commits import CommitHandler
from raftkafka.handlers.requests.dispatch import Dispatch
from raftkafka.listeners.clients.connection import ServerConnection
from raftkafka.listeners.clients.driver.node import DrivenNode
from raftkafka.listeners.clients.server import BrokerServer
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetFetch
from raftkafka.settings.values import Listener, NetworkSettings
from tests.support.partitions import produce_frames
from tests.support.protocol.commit_frames import commit_frame
from tests.support.protocol.kafka_messages import REQUESTS, response_class
from tests.unit.coordinators.groups.consumers import FOO
from tests.unit.coordinators.groups.group_broker import committing


class Client(produce_frames.Client):
    """`dispatched` counts the commits that have passed the dispatch, and `gated` those that the gate has seen."""

    def __init__(self, node, *, rights=None, is_observed=False, **network):
        world = node.world
        self.node, self.written, self.is_closed = node, b"", False
        self.received, self.counted, self.dispatched, self.gated, self.is_behind = 0, [], 0, 0, False
        self.handler = CommitHandler(committing(world, rights=rights, holds_commit=lambda _: self.is_behind))
        quotas = SimpleNamespace(active=False)
        routes = {OffsetCommit: self.commit, OffsetFetch: node.offsets.fetch}
        driven = DrivenNode(
            {OffsetCommit: self.handler},
            quotas=quotas,
            now_ms=world.clock.now_ms,
            has_lease=lambda: world.lease,
            has_started=lambda: True,
            observers=(SimpleNamespace(wants=lambda *_: True),) if is_observed else (),
        )
        self.server = BrokerServer(
            listener=Listener(name="PLAINTEXT", host="127.0.0.1", port=0),
            dispatch=Dispatch(routes, client_quotas=quotas, probe=self, now=lambda: 0.0),
            settings=NetworkSettings(**network),
            node_id=1,
            cluster_secret=b"secret",
            probe=self,
            names=world.store,
            gate=self.gate,
            driven=driven,
        )
        self.connection = ServerConnection(self.server._connection_context)
        self.connection.connection_made(self)

    def commit(self, context, request):
        self.dispatched += 1
        return self.handler(context, request)

    def gate(self, _, request, *__):
        self.gated += type(request) is OffsetCommit

    async def settle(self):
        await asyncio.sleep(0.01)

    async def ask(self, *frames, version=9):
        await self.send(*frames)
        return self.codes(version)

    def codes(self, version=9):
        """The codes of all rows of the responses since the last call."""
        found = []
        while self.written:
            size = 4 + int.from_bytes(self.written[:4])
            # Kafka 4 has no schema of version 1, whose response is that of version 2.
            response = response_class(REQUESTS[8]).decode(self.written[4:size], version=max(2, version), header=True)
            found += [each.error_code for topic in response.topics for each in topic.partitions]
            self.written = self.written[size:]
        return found


def frame(offset=5, *, partitions=(0,), name="foo", topic_id=FOO, metadata="", **fields):
    rows = [(each, offset, 3, metadata) for each in partitions]
    return commit_frame([(name, uuid.UUID(bytes=topic_id), rows)], **fields)
