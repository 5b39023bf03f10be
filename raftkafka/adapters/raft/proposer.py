"""Carries out the requests that only Raft's leader may serve: commands, barriers, confirmations and voter changes.

`ports.consensus` describes each of them. Invariant: a proposal is answered once, and never as failed if it may
still be applied (I18).
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from raftkafka.adapters.raft.allowances import Allowances
from raftkafka.adapters.raft.core import RaftCore
from raftkafka.adapters.raft.library import COMMAND_NO_OP, COMMAND_REGULAR
from raftkafka.adapters.raft.messages import COMMAND_MAX_BYTES
from raftkafka.adapters.raft.parts import Parts
from raftkafka.adapters.raft.proposals import Proposals
from raftkafka.adapters.raft.voter_changes import VoterChanges
from raftkafka.adapters.raft.voters import Quorum, VoterSet
from raftkafka.model.ids import NodeId, RaftIndex
from raftkafka.ports.consensus import NotLeaderError, OutcomeUnknownError, RaftVoter
from raftkafka.ports.probe import Probe


class Proposer:
    """Appends entries as the leader, and waits for their outcomes.

    `parts` returns the library and its adapters while this node runs Raft, and None otherwise.
    """

    def __init__(
        self,
        *,
        quorum: Quorum,
        changes: VoterChanges,
        allowances: Allowances,
        probe: Probe,
        parts: Callable[[], Parts | None],
    ) -> None:
        self._node_id = quorum.node_id
        self._quorum = quorum
        self._changes = changes
        self._allowances = allowances
        self._probe = probe
        self._parts = parts
        self._proposals = Proposals()

    def after_turn(self, core: RaftCore) -> None:
        """End the proposals whose entries the library has skipped."""
        self._proposals.skipped(core)

    def give_up(self, reason: str) -> None:
        """End all pending proposals with an unknown outcome."""
        self._proposals.give_up(reason)

    # Entries

    async def propose(self, command: bytes, *, timeout_s: float) -> object:
        """Commit and apply a command. After a leader change, the proposal waits for its outcome until the timeout."""
        if len(command) > COMMAND_MAX_BYTES:
            raise ValueError(f"a command of {len(command)} bytes exceeds the limit of {COMMAND_MAX_BYTES}")
        return await self._submit(command, COMMAND_REGULAR, timeout_s)

    async def barrier(self, *, timeout_s: float) -> RaftIndex:
        """Commit an empty entry in this leader's term."""
        index = await self._submit(b"", COMMAND_NO_OP, timeout_s)
        assert isinstance(index, int)
        return RaftIndex(index)

    async def _submit(self, payload: bytes, kind: int, timeout_s: float) -> object:
        parts = self._require_leadership()
        if parts.journal.refusal is not None:
            # A single node stays leader on a full disk. Refuse proposals so that they do not pile up.
            raise NotLeaderError(f"node {self._node_id} leads Raft, but cannot write: {parts.journal.refusal}")
        started = _now()
        term = parts.core.term
        future = self._proposals.submit(parts.core, payload, kind)
        parts.kick()

        def is_under_way() -> bool:
            # A leader that has lost its majority steps down, so one that still leads is waiting for a disk.
            still_leads = self._parts() is parts and parts.core.is_leader and parts.core.term == term
            return kind == COMMAND_REGULAR and still_leads and parts.journal.refusal is None

        result = await self._proposals.outcome(future, timeout_s=self._with_slack(timeout_s), is_under_way=is_under_way)
        self._probe.raft_commit(_now() - started)
        return result

    # Leadership

    async def confirm_leadership(self, witness: NodeId, *, timeout_s: float) -> None:
        """Return once a majority, which may include `witness`, has confirmed that this node leads."""
        parts = self._require_leadership()
        confirmed = parts.transport.confirm(witness)
        if not confirmed.done():
            parts.kick()
            try:
                await asyncio.wait_for(confirmed, self._with_slack(timeout_s))
            except TimeoutError as error:
                raise OutcomeUnknownError("no majority has answered in time") from error
        if not confirmed.result():
            raise NotLeaderError(f"node {self._node_id} no longer leads Raft")

    def _require_leadership(self) -> Parts:
        parts = self._parts()
        if parts is None or not parts.core.is_leader:
            raise NotLeaderError(f"node {self._node_id} does not lead Raft")
        return parts

    def _with_slack(self, timeout_s: float) -> float:
        """A commit takes a round trip, and a sync on the way."""
        return timeout_s + 2 * self._allowances.majority_slack_s(self._quorum.others, _now())

    # Voters

    async def add_voter(self, voter: RaftVoter, *, timeout_s: float) -> None:
        ready = await self._changes.with_voter(voter, timeout_s=timeout_s)
        await self._change(lambda: self._changes.plus(ready), timeout_s)

    async def remove_voter(self, node_id: NodeId, directory_id: bytes, *, timeout_s: float) -> None:
        await self._change(lambda: self._changes.without(node_id, directory_id), timeout_s)

    async def _change(self, voters: Callable[[], VoterSet], timeout_s: float) -> None:
        """Change the voters. A barrier first proves that this leader can commit in its term; the append checks again.

        If another change is in progress, including the leader's recording of directory ids, wait for it.
        """
        deadline = _now() + timeout_s
        await self.barrier(timeout_s=timeout_s)
        while self._changes.under_way():
            left_s = deadline - _now()
            if left_s <= 0:
                break
            await self.barrier(timeout_s=left_s)
        parts = self._parts()
        if parts is None:
            raise NotLeaderError(f"node {self._node_id} is stopping")
        wanted = voters()
        future = self._proposals.begin(lambda outcome: self._changes.append(wanted, outcome))
        parts.kick()
        await self._proposals.outcome(future, timeout_s=timeout_s)


def _now() -> float:
    return asyncio.get_running_loop().time()
