"""One whole node with an authorizer on the simulator's loop, which needs no socket and no waiting."""

from __future__ import annotations

import asyncio
import json
from base64 import b64encode
from contextlib import suppress
from dataclasses import replace

from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import AddAcl, CreateTopic
from raftkafka.metadata.decide import Decision
from raftkafka.model.api.groups import FindCoordinator
from raftkafka.model.errors import ApiError
from raftkafka.settings.sasl import SaslSettings
from raftkafka.settings.values import (
    AuthorizerSettings,
    GroupSettings,
    Listener,
    LogSettings,
    TransactionSettings,
)
from tests.simulation.network import CLIENTS
from tests.simulation.world import World
from tests.support.rights.api_table import id_of
from tests.support.rights.checked import caller, errors_in

ROOT, PASSWORD = "root", "a password"
USERS = [f"user-{number}" for number in range(600)]
HTTP_PORT, REGISTRY_PORT = 9644, 8081
TIMELESS = {"retention.ms": "-1", "message.timestamp.after.max.ms": str((1 << 63) - 1)}
"""The console's producer takes the real time, and the node the simulated one."""
STREAM_S = 1.5
"""How long an event stream is read."""


def _ends(log):
    return log.log_start_offset, log.log_end_offset


class SimulatedNode:
    """Each set of rights belongs to a user of its own, and only to its requests from the host of the clients."""

    def __init__(self, *, has_http=False):
        groups = GroupSettings(offsets_topic_num_partitions=1, initial_rebalance_delay_ms=0)
        self._world = World(seed=1, nodes=1, log=LogSettings(), groups=groups)
        self._world.network.piece_chance = 0
        self._host = host = self._world.nodes[1]
        host.settings = replace(
            host.settings,
            auto_create_topics_enable=True,
            transactions=TransactionSettings(topic_num_partitions=1),
            authorizer=AuthorizerSettings(class_name="StandardAuthorizer", super_users=(f"User:{ROOT}",)),
        )
        if has_http:
            logins = SaslSettings(mechanisms=("PLAIN",), plain_users=tuple((each, PASSWORD) for each in (ROOT, *USERS)))
            host.settings = replace(
                host.settings,
                listeners=(*host.settings.listeners, Listener(name="USERS", host=host.host, port=9094)),
                sasl=(("USERS", logins),),
                http_listener=Listener(name="HTTP", host=host.host, port=HTTP_PORT),
                schema_registry_listener=Listener(name="HTTP", host=host.host, port=REGISTRY_PORT),
            )
        self._users = {}
        self._world.loop.run_until_complete(self._start())
        self.parts = host.node.parts
        self._dispatch = self.parts.servers[0]._connection_context.dispatch
        for key_type in (0, 1):
            self.ask(FindCoordinator(key_type=key_type, coordinator_keys=("any",)))

    async def _start(self):
        self._world.boot(1)
        assert await self._world.until(self._world.ready, timeout_s=30), self._world.history.unexpected

    def close(self):
        errors = [*self._world.loop.errors, *self._world.history.unexpected]
        self._world.loop.run(asyncio.sleep(0))
        assert not errors

    def run(self, work, *, process=None):
        loop, context = self._world.loop, (process or self._host.process).context.copy()
        return loop.run_until_complete(loop.create_task(asyncio.wait_for(work, 60), context=context))

    def settle(self, seconds=0.05):
        """Let virtual time pass, in which the node finishes what a request has begun."""
        self.run(asyncio.sleep(seconds))

    def state(self):
        """Changes with every metadata entry, record, committed offset and step of a transaction."""
        ends = {(each.topic, each.topic_partition.partition): _ends(each.log) for each in self.parts.replicas}
        return {"metadata": self.parts.store.applied_index, **ends}

    def commit(self, *commands):
        self.run(self.parts.controller.submit(lambda image: Decision(commands=commands, respond=lambda image: None)))

    def create(self, *names):
        self.commit(
            *[CreateTopic(name=each, topic_id=id_of(each), partitions=((1,),), configs=TIMELESS) for each in names]
        )
        self.settle(0.2)

    def user_with(self, rights):
        if rights not in self._users:
            user = self._users[rights] = USERS[len(self._users)]
            self.commit(*[AddAcl(acl=each.given_to(user, CLIENTS)) for each in rights])
        return self._users[rights]

    def ask(self, request, user=ROOT, **connection):
        """The response, or the `ApiError` that refuses the whole request."""

        async def ask():
            try:
                outcome = await in_slices(self._dispatch, caller(user, CLIENTS, **connection), request)
                return await outcome.sliced_result() if isinstance(outcome, Pending) else outcome
            except ApiError as error:
                return error

        return self.run(ask())

    def prepare(self, request):
        response = self.ask(request)
        assert not errors_in(response), response
        return response

    def http(self, line, user, body=None, *, port=HTTP_PORT):
        """The status and the body of the response to a request such as `GET /metrics`."""
        content = "" if body is None else json.dumps(body)
        head = [f"{line} HTTP/1.1", f"Host: {self._host.host}", "Connection: close", "Content-Type: application/json"]
        if user is not None:
            head.append(f"Authorization: Basic {b64encode(f'{user}:{PASSWORD}'.encode()).decode()}")
        sent = "\r\n".join([*head, f"Content-Length: {len(content)}", "", content]).encode()
        return self.run(self._exchange(sent, port), process=self._world.clients)

    async def _exchange(self, sent, port):
        reader, writer = await asyncio.open_connection(self._host.host, port)
        writer.write(sent)
        head, body = await reader.readuntil(b"\r\n\r\n"), b""
        with suppress(TimeoutError):
            async with asyncio.timeout(STREAM_S if b"text/event-stream" in head else None):
                while piece := await reader.read(1 << 16):
                    body += piece
        writer.close()
        return int(head.split()[1]), body.decode()
