"""Balancing the cluster, and draining and removing brokers, for administrators.

The controller stores each goal and pursues it by itself, so the methods return as soon as the goal is stored. Repeating
these requests is harmless, so they are sent again after a lost response or a change of the controller.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterable
from typing import TYPE_CHECKING

from raftkafka.client.admin.controller_calls import ControllerCalls
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId

if TYPE_CHECKING:
    from raftkafka.model.api.cluster import DescribeClusterResponse
    from raftkafka.model.api.upkeep import AlterUpkeepResponse, DescribeUpkeepResponse


class UpkeepAdministration(ControllerCalls):
    """The `Admin` methods that give the controller a goal.

    `throttled_rate` is the number of bytes per second that each broker may receive for moves; 0 keeps the current or
    configured rate. With `validate_only`, a method returns the plan and changes nothing.
    """

    @abstractmethod
    async def describe_cluster(self) -> DescribeClusterResponse: ...

    async def balance_cluster(self, *, throttled_rate: int = 0, validate_only: bool = False) -> AlterUpkeepResponse:
        """Start to even out replicas, bytes and leaders, and return the plan.

        The controller works towards this goal by itself, and `describe_upkeep` shows the progress. With `validate_only`,
        nothing changes. This call, `drain_brokers` and `remove_brokers` are retried after a failover.

        Raises ApiError: BROKER_NOT_AVAILABLE (a broker is down), UNSUPPORTED_VERSION.
        """
        return await self._alter_upkeep("BALANCE", (), throttled_rate, validate_only)

    async def drain_brokers(
        self, node_ids: Iterable[int], *, throttled_rate: int = 0, validate_only: bool = False
    ) -> AlterUpkeepResponse:
        """Start to move all replicas off these brokers, and return the plan. They get no new ones until `cancel_drain`.

        Raises ApiError: BROKER_ID_NOT_REGISTERED, INVALID_REPLICATION_FACTOR (too few would remain), UNSUPPORTED_VERSION.
        """
        return await self._alter_upkeep("DRAIN", _brokers(node_ids), throttled_rate, validate_only)

    async def remove_brokers(
        self, node_ids: Iterable[int], *, throttled_rate: int = 0, validate_only: bool = False
    ) -> AlterUpkeepResponse:
        """Start to drain these brokers, take their votes and unregister them. Return the plan.

        The brokers may be running or stopped. Raises ApiError, as `drain_brokers` does.
        """
        from raftkafka.model.api.upkeep import AlterUpkeepResponse

        wanted = _brokers(node_ids)
        known = set() if validate_only else await self._registered()
        while True:
            try:
                return await self._alter_upkeep("REMOVE", wanted, throttled_rate, validate_only)
            except ApiError as error:
                if error.code is not ErrorCode.BROKER_ID_NOT_REGISTERED or not known.issuperset(wanted):
                    raise
                # An attempt whose response was lost has removed some of the brokers already.
                still = await self._registered()
                left = tuple([each for each in wanted if each in still])
                if len(wanted) == 1 or not left:
                    return AlterUpkeepResponse()
                if left == wanted:
                    raise
                wanted = left

    async def cancel_balance(self) -> None:
        """Stop balancing. Moves that have begun still finish. Raises ApiError."""
        await self._alter_upkeep("CANCEL", (), 0, False)

    async def cancel_drain(self, node_ids: Iterable[int]) -> None:
        """Stop draining or removing these brokers. Moves that have begun still finish. Raises ApiError."""
        await self._alter_upkeep("CANCEL", _brokers(node_ids), 0, False)

    async def describe_upkeep(self) -> DescribeUpkeepResponse:
        """Return the controller's goals and their progress. Raises ApiError."""
        from raftkafka.model.api.upkeep import DescribeUpkeep

        return await self._ask_controller(DescribeUpkeep())

    async def unregister_broker(self, node_id: int) -> None:
        """Remove a broker that holds no replicas from the metadata. It registers again if it is started again.

        Raises ApiError: BROKER_ID_NOT_REGISTERED, INVALID_REQUEST (it holds replicas, or is a running voter).
        """
        from raftkafka.model.api.upkeep import UnregisterBroker

        (broker,) = _brokers([node_id])
        known = await self._registered()
        try:
            await self._ask_controller(UnregisterBroker(broker_id=broker))
        except ApiError as error:
            # An attempt whose response was lost may have removed the broker.
            if error.code is not ErrorCode.BROKER_ID_NOT_REGISTERED or broker not in known:
                raise

    async def _registered(self) -> set[NodeId]:
        return {each.node_id for each in (await self.describe_cluster()).brokers}

    async def _alter_upkeep(
        self, action: str, node_ids: tuple[NodeId, ...], throttled_rate: int, validate_only: bool
    ) -> AlterUpkeepResponse:
        from raftkafka.model.api.upkeep import AlterUpkeep, UpkeepAction

        if not 0 <= throttled_rate < 1 << 63:
            raise ValueError(f"throttled_rate is {throttled_rate}, but must be from 0 to 2**63 - 1")
        request = AlterUpkeep(
            action=UpkeepAction[action], node_ids=node_ids, throttled_rate=throttled_rate, validate_only=validate_only
        )
        return await self._ask_controller(request)


def _brokers(node_ids: Iterable[int]) -> tuple[NodeId, ...]:
    brokers = tuple([NodeId(each) for each in dict.fromkeys(node_ids)])
    if not brokers:
        raise ValueError("no broker is named")
    for each in brokers:
        if not -(1 << 31) <= each < 1 << 31:
            raise ValueError(f"{each} is not a node id")
    return brokers
