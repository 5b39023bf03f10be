"""A simulated cluster that takes requests and notes every fault. Node 1 is the controller, and node 2 forwards to it."""

from __future__ import annotations

import asyncio
import traceback
from dataclasses import replace

from raftkafka.broker.requests.dispatch import error_of
from raftkafka.metadata import snapshot
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.settings.values import (
    AuthorizerSettings,
    GroupSettings,
    LogSettings,
    ObjectStoreSettings,
    TransactionSettings,
)
from tests.extremes.messages import REQUESTS, built, delivered, kafka_versions
from tests.extremes.values import Values
from tests.memory_store import MemoryStore
from tests.simulation.world import World

PATIENCE_S = 12
DISTORTIONS = 3
_ELSEWHERE = {ErrorCode.NOT_COORDINATOR, ErrorCode.NOT_LEADER_OR_FOLLOWER}
_MAY_WAIT = {"JoinGroup", "SyncGroup", "ShareFetch", "AddRaftVoter"}
"""These wait for as long as a client asks."""


class NodeEndedError(Exception):
    pass


def described(error: BaseException) -> str:
    frames = [
        f"{each.filename.rpartition('raftkafka/')[2]}:{each.lineno}"
        for each in traceback.extract_tb(error.__traceback__)
    ]
    return f"{type(error).__name__}: {str(error)[:160]} at {' '.join(frames[-3:])}"


class Site:
    """`accepted` names the APIs that have succeeded at least once. A site `beside` another one is the source of its links."""

    def __init__(self, values: Values, *, beside: Site | None = None) -> None:
        self.values = values
        self.faults: list[str] = [] if beside is None else beside.faults
        self.accepted: set[str] = set()
        self.last = ""
        self.world = World(
            seed=values.random.getrandbits(64),
            nodes=1,
            observers=int(beside is None),
            prefix="node" if beside is None else "source",
            beside=beside and beside.world,
            log=LogSettings(),
            groups=GroupSettings(offsets_topic_num_partitions=1, initial_rebalance_delay_ms=0),
        )
        for node in self.world.nodes.values():
            node.settings = replace(
                node.settings,
                transactions=TransactionSettings(topic_num_partitions=1),
                authorizer=AuthorizerSettings(class_name="StandardAuthorizer", super_users=("User:ANONYMOUS",)),
            )

    def add_store(self, *, has_backup: bool) -> None:
        """Before the start. Segments are uploaded, and leave the disks, within a second."""
        self.store = MemoryStore()
        settings = ObjectStoreSettings(url="file:///objects", task_interval_ms=200, delete_delay_ms=8_000)
        for node in self.world.nodes.values():
            node.object_store = self.store
            node.settings = replace(
                node.settings,
                object_store=replace(settings, backup_enable=has_backup, backup_interval_ms=1_000),
                log=replace(node.settings.log, retention_check_interval_ms=200),
            )

    @property
    def image(self):
        return self.world.nodes[1].node.parts.store.image

    async def start(self) -> None:
        for node_id in self.world.nodes:
            self.world.boot(node_id)
        if not await self.world.until(self.world.ready, timeout_s=30):
            raise NodeEndedError("the nodes do not start")
        for key_type in (0, 1):
            await self.ask("FindCoordinator", key_type=key_type, coordinator_keys=["any"])
        await asyncio.sleep(0.5)

    async def vary(self, api: str, /, *, node=-1, but=(), **fields):
        """Send distorted copies of a valid request, and then the request. Return its response, or None if it is refused."""
        request = built(REQUESTS[api], fields)
        for _ in range(self.values.deal((api, int), (0, 1, DISTORTIONS, 2 * DISTORTIONS))):
            await self._send_somehow(self.values.distorted(request, but=but), node)
        return await self._send_somehow(request, node)

    async def ask(self, api: str, /, *, node=-1, **fields):
        """As `vary`, without distortions. `node` is the id of the node that asks."""
        return await self._send_somehow(built(REQUESTS[api], fields), node)

    async def read(self, api: str, /, **fields) -> None:
        """What one client has stored must not break the response to another, whatever its version."""
        request = built(REQUESTS[api], fields)
        for version in (-1, *kafka_versions(request)):
            for target in self.world.nodes:
                await self.send(request, version, target, -1)

    async def _send_somehow(self, request, node):
        random = self.values.random
        versions = [-1, *(kafka_versions(request) if node < 0 else ())]
        targets = list(self.world.nodes)
        for version in random.sample(versions, len(versions)):
            for target in random.sample(targets, len(targets)) if node < 0 else targets:
                code, response = await self.send(request, version, target, node)
                if code not in _ELSEWHERE:
                    break
            if code is not None:
                return response if code in (ErrorCode.NONE, ErrorCode.MEMBER_ID_REQUIRED) else None
        return None

    async def send(self, request, version, target, node):
        """The error code and the response of the node `target`; no code if this version cannot carry the request."""
        host, api = self.world.nodes[target], type(request).__name__
        if self.world.history.unexpected:
            raise NodeEndedError("a node has ended")
        if (found := delivered(request, version, host.node.parts.store)) is None:
            return None, None
        self.last = f"{api} v{version} to node {target}"
        context = RequestContext(
            listener="PLAINTEXT", client_address="clients:1", client_host="clients", node_id=node, kafka_version=version
        )
        task = self.world.loop.create_task(_served(host.node, context, *found), context=host.process.context.copy())
        await asyncio.wait([task], timeout=0.2 if api in _MAY_WAIT else PATIENCE_S)
        if not task.done():
            if api not in _MAY_WAIT:
                self.faults.append(f"{self.last}: no response")
            return ErrorCode.REQUEST_TIMED_OUT, None
        if task.exception():
            self.faults.append(f"{self.last}: {described(task.exception())}")
            return ErrorCode.UNKNOWN_SERVER_ERROR, None
        response = task.result()
        code = response.code if isinstance(response, ApiError) else error_of(response)
        for row in getattr(response, "entries", ()) or getattr(response, "filter_results", ()):
            code = code or error_of(row)
        if code is ErrorCode.NONE:
            self.accepted.add(api)
        return code, response

    def check_snapshot(self) -> None:
        if snapshot.decode(snapshot.encode(self.image)) != self.image:
            self.faults.append("the image does not survive a snapshot")

    async def check_restart(self) -> None:
        """The nodes read their journals and the coordinators' logs again, have the same state, and work."""
        await asyncio.sleep(1)
        before = self._stored()
        for node_id in self.world.nodes:
            self.world.kill(node_id)
        await self.start()
        self.faults += [
            f"the {name} differ after a restart" for name, now in self._stored().items() if now != before[name]
        ]
        stores = [each.node.parts.store for each in self.world.nodes.values()]
        if not await self.world.until(lambda: stores[0].image == stores[-1].image, timeout_s=PATIENCE_S):
            self.faults.append("the nodes have different images")
        if not await self.ask("InitProducerId"):
            self.faults.append("the cluster has no producer ids")

    def _stored(self):
        image, nodes = self.image, [each.node.parts for each in self.world.nodes.values()]
        names = ("acls", "credentials", "client_quotas", "ip_rates", "broker_configs", "group_configs", "links")
        groups = [group for node in nodes for shard in node.groups for group in shard]
        return {name: getattr(image, name) for name in names} | {
            "topics": {each.name: (each.configs, len(each.partitions)) for each in image.topics.values()},
            "offsets": {each.group_id: dict(iter(each.offsets)) for each in groups if each.offsets},
            "producers": {
                each.transactional_id: each.producer_id
                for node in nodes
                for shard in node.transactions
                for each in shard
            },
        }


async def _served(node, context, request, answer):
    try:
        response = node.parts.servers[0]._surroundings.dispatch(context, request)
        if isinstance(response, asyncio.Future):
            response = await response
    except ApiError as error:
        response = error
    if response is not None:
        answer(response)
    return response
