"""The node's interface to Raft: propose a command and receive the result of applying it."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Protocol

from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId, RaftIndex, Term


class NotLeaderError(RaftKafkaError):
    """This node does not lead Raft (or its queue is full): nothing was proposed, a retry elsewhere is safe."""


class OutcomeUnknownError(RaftKafkaError):
    """Leadership was lost or the proposal timed out. It may still be applied (I18)."""


@frozen
class RaftVoter:
    """A voter, its Raft address and its 16-byte directory id (KIP-853), which is empty while unknown."""

    node_id: NodeId
    host: str
    port: int
    directory_id: bytes = b""


@frozen
class VoterState:
    """The Raft leader's view of a voter or observer. `match_index` is -1 if unknown. `has_vote` is True if the node is
    a voter, is connected, and has the disk recorded in the voter set.
    """

    node_id: NodeId
    match_index: RaftIndex
    connected: bool
    has_vote: bool = True
    is_repaired: bool = False
    """Whether the node has itself replaced damaged Raft files. Its vote is returned regardless of the settings."""


class StateMachine(Protocol):
    """The state that Raft replicates. All methods run on the event loop and must not raise; an exception stops the
    node.
    """

    def prepare(self, index: RaftIndex, command: bytes, when_ready: Callable[[], None]) -> bool:
        """Whether the next command can be applied in one short step. If not, its result is computed in slices, without
        any visible effect, and `when_ready` is called when the caller should ask again.
        """
        ...

    def prepare_restore(self, snapshot: bytes, when_ready: Callable[[], None]) -> bool:
        """As `prepare`, for `restore`."""
        ...

    def apply(self, index: RaftIndex, command: bytes) -> object:
        """Apply one committed command; `index` strictly increases. A local proposer receives the result."""
        ...

    def snapshot(self) -> Iterable[bytes]:
        """Serialize the state at the last applied index, in pieces that take a few milliseconds each.

        The caller may pause between two pieces. Commands applied meanwhile must not affect the pieces.
        """
        ...

    def restore(self, index: RaftIndex, snapshot: bytes) -> None:
        """Replace the whole state by a snapshot taken at `index`."""
        ...


class Consensus(Protocol):
    @property
    def node_id(self) -> NodeId: ...

    @property
    def leader_id(self) -> NodeId | None:
        """The current leader, as far as this node knows."""
        ...

    @property
    def is_leader(self) -> bool: ...

    @property
    def term(self) -> Term: ...

    @property
    def commit_index(self) -> RaftIndex: ...

    @property
    def applied_index(self) -> RaftIndex: ...

    @property
    def last_index(self) -> RaftIndex:
        """The index of the newest entry in this node's log, committed or not."""
        ...

    @property
    def leader_silence_s(self) -> float | None:
        """Seconds since the last message from a leader of the current or a later term; 0 on the leader, None before the
        first.
        """
        ...

    def slack_s(self, node_id: NodeId | None = None) -> float:
        """The seconds to add to a timeout for a node, because it or this node is slow; 0 in a healthy cluster.

        Without `node_id`, the largest for any node. See docs/design/raft.md.
        """
        ...

    def voters(self) -> tuple[VoterState, ...]: ...

    def observers(self) -> tuple[VoterState, ...]:
        """The connected nodes that follow the log without voting."""
        ...

    def is_connected(self, node_id: NodeId) -> bool:
        """Whether there is a link to this node, voter or not."""
        ...

    async def propose(self, command: bytes, *, timeout_s: float) -> object:
        """Replicate `command` (at most 1 MiB) and return the result of `StateMachine.apply` on this node.

        A commit that is only slow may take longer than `timeout_s`: the wait goes on while this node leads.

        Raises:
            NotLeaderError: the command was not proposed.
            OutcomeUnknownError: the command was proposed, but its outcome is unknown.
        """
        ...

    async def add_voter(self, voter: RaftVoter, *, timeout_s: float) -> None:
        """Leader only: promote an observer once it has caught up. The directory id defaults to that of its connection.

        Raises:
            ApiError: DUPLICATE_VOTER, INVALID_VOTER_KEY (a different disk), INVALID_REQUEST or REQUEST_TIMED_OUT (not
                caught up, or another change is in progress). Nothing was changed.
            NotLeaderError, OutcomeUnknownError: see `propose`.
        """
        ...

    async def remove_voter(self, node_id: NodeId, directory_id: bytes = b"", *, timeout_s: float) -> None:
        """Leader only: demote a voter to an observer. A leader that removes itself steps down once that is committed.

        Raises:
            ApiError: VOTER_NOT_FOUND, INVALID_REQUEST (the remaining connected voters are not a majority) or
                REQUEST_TIMED_OUT (another change is in progress). Nothing was changed.
            NotLeaderError, OutcomeUnknownError: see `propose`.
        """
        ...

    async def locate(self, node_id: NodeId, last: RaftVoter | None = None) -> RaftVoter | None:
        """The address at which a connected node proves its present directory id, or None if there is none. The
        candidates are the address that it announces, and its address in the voter set or else in `last`.
        """
        ...

    async def barrier(self, *, timeout_s: float) -> RaftIndex:
        """Leader only: confirm leadership in this term, and wait until everything committed before the call is applied
        here.

        Raises:
            NotLeaderError, OutcomeUnknownError: neither could be confirmed.
        """
        ...

    def request_snapshot(self) -> None:
        """Take a snapshot soon, so that a start need not apply the entries before it."""
        ...

    async def confirm_leadership(self, witness: NodeId, *, timeout_s: float) -> None:
        """Leader only: confirm that no later leader had been elected when `witness` sent the request that is being
        handled. `witness` counts towards the majority, because a node sends requests only to the leader of its term.

        Raises:
            NotLeaderError, OutcomeUnknownError: it could not be confirmed.
        """
        ...

    def on_leader_change(self, callback: Callable[[NodeId | None, Term], None]) -> None:
        """Call back, on the loop, whenever `leader_id` or `term` changes."""
        ...

    def on_peer_change(self, callback: Callable[[NodeId, bool], None]) -> None:
        """Call back, on the loop, when the link to another node comes up (True) or is closed (False)."""
        ...

    async def start(self) -> None: ...

    async def stop(self) -> None: ...
