"""Sets the throttle of a reassignment, and removes it when the reassignment has finished.

This automates `kafka-reassign-partitions.sh --verify`, with the rights of the caller who started the reassignment.
Invariant: a throttle is removed unasked only when the controller reports no running moves. If the node restarts or the
caller loses its rights, the throttle stays: `GET /reassignments` shows it, and `DELETE /reassignments/throttle` removes it.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncGenerator, Collection, Iterable
from contextlib import asynccontextmanager
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.admin.throttles import FOLLOWERS, LEADERS, RATES, Moves, clear_throttles, set_throttles
from raftkafka.console.clients import Clients
from raftkafka.console.own_broker import DENIED, OwnBroker
from raftkafka.model.api.configs import AlterableConfig, AlterOperation, ConfigSource, ResourceType
from raftkafka.model.errors import ApiError, RaftKafkaError
from raftkafka.model.rights import AclOperation, AclResourceType

AGAIN_S: Final = 1.0
"""The interval between two questions to the controller."""

_log = logging.getLogger("raftkafka.console")


class Throttle:
    """Call `stop` once no more requests can arrive."""

    def __init__(self, *, broker: OwnBroker, clients: Clients) -> None:
        self._broker = broker
        self._clients = clients
        self._topics: set[str] = set()
        self._brokers: set[int] = set()
        self._ending: asyncio.Task[None] | None = None
        # Between a new throttle and the start of its moves, the controller reports none.
        self._changing = asyncio.Lock()

    @property
    def bytes_per_s(self) -> int | None:
        """The largest limit of a broker; None where there is none, or the caller may not see the brokers' configs.

        A cluster-wide default is the operator's permanent setting and is excluded.
        """
        view = self._broker.view
        if not view.offers(AclOperation.DESCRIBE_CONFIGS, AclResourceType.CLUSTER):
            return None
        return max([int(rate) for each in view.broker_configs(RATES).values() for rate in each.values()], default=None)

    @property
    def is_waiting(self) -> bool:
        """Whether a throttle is still to be removed."""
        return self._ending is not None and not self._ending.done()

    async def check(self, topics: Collection[str]) -> None:
        """Raises ApiError unless the caller may change the throttles of the brokers and of these topics.

        Throttles take two requests, so a refusal of the second would leave half of a change.
        """
        changes = {ConfigResource(ResourceType.BROKER, ""): RATES[0]}
        changes |= {ConfigResource(ResourceType.TOPIC, each): LEADERS for each in topics}
        admin = await self._clients.admin()
        await admin.alter_configs(
            {each: [AlterableConfig(name=key, operation=AlterOperation.DELETE)] for each, key in changes.items()},
            validate_only=True,
        )

    @asynccontextmanager
    async def limiting(self, moves: Moves, bytes_per_s: int) -> AsyncGenerator[None]:
        """Throttle the moves that the block starts, until no move is running. Raises RaftKafkaError."""
        topics = {key.topic for key in moves}
        await self.check(topics)
        async with self._changing:
            try:
                await set_throttles(await self._clients.admin(), moves, bytes_per_s)
                yield
            finally:
                # Also after a refusal, to clear the throttles of moves that never started.
                self.ends_with_the_moves(topics, {node for each in moves.values() for nodes in each for node in nodes})

    def ends_with_the_moves(self, topics: Iterable[str], brokers: Iterable[int]) -> None:
        """Remove the throttles of these topics and of all brokers once no move is running.

        `brokers` lists the newly throttled brokers, which this node may not show yet.
        """
        self._topics.update(topics)
        self._brokers.update(brokers)
        if not self.is_waiting:
            self._ending = background.start(TaskKind.CONSOLE, self._end, of="throttles")

    async def clear(self) -> None:
        """Remove the throttles of all brokers, and of the topics whose configs the caller may see. Raises RaftKafkaError."""
        topics = [each.name for each in await self._broker.topics() if await self._is_limited(each.name)]
        await self._clear(topics, ())

    def stop(self) -> None:
        if self._ending is not None:
            self._ending.cancel()
            self._ending = None

    async def _clear(self, topics: Collection[str], brokers: Iterable[int]) -> None:
        await self.check(topics)
        limited = {*self._broker.view.broker_configs(RATES), *brokers}
        await clear_throttles(await self._clients.admin(), sorted(limited), sorted(topics))

    async def _is_limited(self, topic: str) -> bool:
        await asyncio.sleep(0)  # a cluster may have thousands of topics
        configs = await self._broker.configs(topic, (LEADERS, FOLLOWERS))
        return any(each.source == ConfigSource.DYNAMIC_TOPIC_CONFIG for each in configs or ())

    async def _end(self) -> None:
        while self._topics:
            # Throttles added from here on belong to new moves and are handled in the next round.
            topics, self._topics = self._topics, set()
            brokers, self._brokers = self._brokers, set()
            try:
                admin = await self._clients.admin()
                async with self._changing:
                    moves = await admin.list_partition_reassignments()
                    if not moves:
                        runner.progressed()
                        await self._clear([each.name for each in await self._broker.known(topics)], brokers)
                runner.succeeded()
                if not moves:
                    continue
            except (RaftKafkaError, TimeoutError) as error:
                if isinstance(error, ApiError) and error.code in DENIED:
                    _log.warning("the reassignment throttle stays, because the user may not remove it: %s", error)
                    continue
                runner.failed(f"the reassignment throttle could not be removed yet: {runner.cause_of(error)}")
            except Exception as error:  # noqa: BLE001 - a restart of the task would forget these throttles
                background.report(TaskKind.CONSOLE, error, of="throttles")
            self._topics |= topics
            self._brokers |= brokers
            await runner.pause(AGAIN_S)
