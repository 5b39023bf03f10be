"""The three goals of `rk cluster`: how each is started and withdrawn, and how to tell that it is reached.

A goal disappears from the controller's list when it is reached, and also when another client cancels it. So a goal counts
as reached only if the controller confirms its result.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence
from enum import Enum
from typing import TYPE_CHECKING, ClassVar

from raftkafka.cli.commands.cluster.upkeep.report import named
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.operations.terminal.output import printable, say

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.model.api.upkeep import AlterUpkeepResponse, DescribeUpkeepResponse


class State(Enum):
    """How a command ended. The values are those of `--json`."""

    PLANNED = "planned"
    STARTED = "started"
    DONE = "done"
    CANCELLED = "cancelled"
    UNNEEDED = "unneeded"
    """There was no goal to cancel, or no broker to remove."""
    ABANDONED = "abandoned"
    """The controller has dropped the goal without reaching it."""


class Goal(ABC):
    action: ClassVar[str]

    def __init__(self, node_ids: Sequence[int] = ()) -> None:
        self.node_ids = tuple(dict.fromkeys(node_ids))

    @property
    def command(self) -> str:
        return " ".join(["rk cluster", self.action, *map(str, self.node_ids)])

    @abstractmethod
    async def start(self, admin: Admin, *, throttled_rate: int, validate_only: bool) -> AlterUpkeepResponse | None:
        """Return the plan, or None if there is nothing to ask for."""

    @abstractmethod
    async def cancel(self, admin: Admin) -> State: ...

    @abstractmethod
    async def state(self, admin: Admin, upkeep: DescribeUpkeepResponse) -> State:
        """STARTED while the controller pursues the goal, then DONE or ABANDONED."""

    def lost_voters(self, plan: AlterUpkeepResponse) -> list[int]:
        return []

    def sentence(self, state: State) -> str:
        if state is State.PLANNED:
            return "Nothing was changed (--dry-run)."
        if state is State.STARTED:
            return "The controller has accepted the goal. `rk cluster status` shows the progress."
        return self._ending(state)

    @abstractmethod
    def _ending(self, state: State) -> str: ...


class Balance(Goal):
    action = "balance"
    _warning: str | None = None

    async def start(self, admin: Admin, *, throttled_rate: int, validate_only: bool) -> AlterUpkeepResponse:
        return await admin.balance_cluster(throttled_rate=throttled_rate, validate_only=validate_only)

    async def cancel(self, admin: Admin) -> State:
        if not (await admin.describe_upkeep()).balancing:
            return State.UNNEEDED
        await admin.cancel_balance()
        return State.CANCELLED

    async def state(self, admin: Admin, upkeep: DescribeUpkeepResponse) -> State:
        if upkeep.balancing:
            return State.STARTED
        if upkeep.balanced:
            self._warning = upkeep.warning
            return State.DONE
        # The balance was cancelled, or an earlier controller has completed it.
        try:
            if (plan := await admin.balance_cluster(validate_only=True)).move_count:
                return State.ABANDONED
            self._warning = plan.warning
        except ApiError as error:
            is_refused = error.code is ErrorCode.BROKER_NOT_AVAILABLE
            if is_refused and any(each.fenced for each in (await admin.describe_cluster()).brokers):
                return State.ABANDONED
            raise
        # After a late cancellation, the last moves are still running.
        return State.STARTED if upkeep.moving and not upkeep.waiting_for else State.DONE

    def _ending(self, state: State) -> str:
        if state is State.DONE and self._warning:
            return f"The cluster is as balanced as its disks allow. {printable(self._warning)}"
        return {
            State.DONE: "The cluster is balanced.",
            State.CANCELLED: "Cancelled the balance. Moves that have begun still finish.",
            State.UNNEEDED: "No balance is running.",
            State.ABANDONED: "the balance was cancelled, or the cluster has changed since it ended",
        }[state]


class _Departure(Goal):
    async def cancel(self, admin: Admin) -> State:
        upkeep = await admin.describe_upkeep()
        leaving = {each.node_id for each in upkeep.draining + upkeep.removing}
        await admin.cancel_drain(self.node_ids)  # also if none is leaving, so that an unknown id is refused
        if leaving.isdisjoint(self.node_ids):
            return State.UNNEEDED
        self.node_ids = tuple([each for each in self.node_ids if each in leaving])
        return State.CANCELLED

    async def _members(self, admin: Admin, node_ids: Sequence[int]) -> tuple[int, ...]:
        """Those that are in the cluster. Only the controller is asked, because the metadata of other nodes may lag."""
        members = []
        for each in node_ids:
            try:
                await admin.remove_brokers([each], validate_only=True)
            except ApiError as error:
                if error.code is ErrorCode.BROKER_ID_NOT_REGISTERED:
                    continue
                if error.code not in (ErrorCode.INVALID_REPLICATION_FACTOR, ErrorCode.INVALID_REQUEST):
                    raise
            members.append(each)
        return tuple(members)

    def _ending(self, state: State) -> str:
        if state is State.CANCELLED:
            return f"Replicas may be placed on {named(self.node_ids)} again. Moves that have begun still finish."
        return f"There is no drain or removal of {named(self.node_ids)}."


class Drain(_Departure):
    action = "drain"

    async def start(self, admin: Admin, *, throttled_rate: int, validate_only: bool) -> AlterUpkeepResponse:
        return await admin.drain_brokers(self.node_ids, throttled_rate=throttled_rate, validate_only=validate_only)

    async def state(self, admin: Admin, upkeep: DescribeUpkeepResponse) -> State:
        held = {int(each.node_id): each.replicas for each in upkeep.draining + upkeep.removing}
        if kept := await self._members(admin, [each for each in self.node_ids if each not in held]):
            self.node_ids = kept
            return State.ABANDONED
        return State.STARTED if any(held.get(each) for each in self.node_ids) else State.DONE

    def _ending(self, state: State) -> str:
        if state is State.DONE:
            return f"Drained {named(self.node_ids)}. `{self.command} --cancel` allows new replicas there again."
        if state is State.ABANDONED:
            return f"the drain of {named(self.node_ids)} was cancelled"
        return super()._ending(state)


class Removal(_Departure):
    action = "remove"

    def __init__(self, node_ids: Sequence[int], *, if_exists: bool) -> None:
        super().__init__(node_ids)
        self._if_exists = if_exists
        self._gone: set[int] = set()
        """A removed node that is started again registers again, which does not undo its removal."""

    async def start(self, admin: Admin, *, throttled_rate: int, validate_only: bool) -> AlterUpkeepResponse | None:
        while await self._has_brokers(admin):
            try:
                if not validate_only:
                    await self._announce_migration(admin)
                return await admin.remove_brokers(
                    self.node_ids, throttled_rate=throttled_rate, validate_only=validate_only
                )
            except ApiError as error:
                # An earlier removal may have ended since the check.
                if not self._if_exists or error.code is not ErrorCode.BROKER_ID_NOT_REGISTERED:
                    raise
        return None

    async def _announce_migration(self, admin: Admin) -> None:
        """A refusal comes first, because the notice would make it look as if the cluster had migrated."""
        if (await admin.describe_cluster()).awaits_migration:
            await admin.remove_brokers(self.node_ids, validate_only=True)
            say(f"the cluster first migrates without {named(self.node_ids)}, and stays migrated if the removal fails")

    async def cancel(self, admin: Admin) -> State:
        return await super().cancel(admin) if await self._has_brokers(admin) else State.UNNEEDED

    async def state(self, admin: Admin, upkeep: DescribeUpkeepResponse) -> State:
        pending = {int(each.node_id) for each in upkeep.removing}
        ended = [each for each in self.node_ids if each not in pending and each not in self._gone]
        if kept := await self._members(admin, ended):
            self.node_ids = kept
            return State.ABANDONED
        self._gone.update(ended)
        return State.DONE if self._gone.issuperset(self.node_ids) else State.STARTED

    def lost_voters(self, plan: AlterUpkeepResponse) -> list[int]:
        return [each.node_id for each in plan.brokers if each.is_voter and each.node_id in self.node_ids]

    async def _has_brokers(self, admin: Admin) -> bool:
        """With --if-exists, first drop the ids that are not in the cluster."""
        if self._if_exists:
            members = await self._members(admin, self.node_ids)
            if skipped := [each for each in self.node_ids if each not in members]:
                say(f"the cluster does not have {named(skipped)}")
            self.node_ids = members
        return bool(self.node_ids)

    def _ending(self, state: State) -> str:
        if not self.node_ids:
            return "Nothing was changed."
        if state is State.DONE:
            return f"Removed {named(self.node_ids)}. Stop each removed node. If it is started again, it joins as a new broker."
        if state is State.ABANDONED:
            return f"the cluster still has {named(self.node_ids)}: the removal was cancelled, or a node was restarted"
        return super()._ending(state)
