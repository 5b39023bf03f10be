"""Implements `ports.consensus.Consensus` on pysyncobj: the node's interface to Raft.

Assembles, starts and stops the objects of this package, and passes messages and calls on to them. Invariant:
after a disk failure, a failed apply or a broken invariant, the node sends nothing.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Final

from raftkafka.adapters.raft.addresses import Addresses
from raftkafka.adapters.raft.allowances import Allowances
from raftkafka.adapters.raft.core import RaftCore
from raftkafka.adapters.raft.founding import FIRST_INDEX, FoundingGuard
from raftkafka.adapters.raft.history_guard import HistoryGuard
from raftkafka.adapters.raft.known_leader import KnownLeader
from raftkafka.adapters.raft.library import check_library
from raftkafka.adapters.raft.messages import HistoryReport, Message, VotersHint
from raftkafka.adapters.raft.moves import Moves
from raftkafka.adapters.raft.network import Network
from raftkafka.adapters.raft.own_vote import OwnVote
from raftkafka.adapters.raft.parts import Parts, RaftContext
from raftkafka.adapters.raft.proposer import Proposer
from raftkafka.adapters.raft.pysyncobj_fixes import Fixes
from raftkafka.adapters.raft.roster import Roster
from raftkafka.adapters.raft.transfer import CHUNK_BYTES
from raftkafka.adapters.raft.voter_changes import VoterChanges
from raftkafka.adapters.raft.voters import Quorum, VoterBook
from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.membership.own_history import OwnHistory
from raftkafka.model import errors
from raftkafka.model.ids import NodeId, RaftIndex, Term
from raftkafka.model.lineage import Lineage
from raftkafka.ports.consensus import RaftVoter, StateMachine, VoterState
from raftkafka.ports.disk import Disk, Lock
from raftkafka.ports.probe import Probe
from raftkafka.ports.tls import Tls
from raftkafka.settings.values import ControllerSettings, Listener, Voter
from raftkafka.wire.node_auth import NodeIdentity

_log = logging.getLogger("raftkafka.raft")

APPEND_BATCH_BYTES: Final = 2 << 20
"""Larger than any command, because the library would send an entry of this size in pickled parts."""

STEP_DOWN_TIMEOUTS: Final = 5
"""For so many election timeouts, a leader that has stepped down on request starts no election."""


class RaftConsensus:
    """A voter, or an observer that follows the log without voting. `voters` is the bootstrap set; if it is empty or
    contains only this node, the cluster has one node. Later, the log determines the voters.

    If `listen` is None, the node binds its own address in `voters`. `on_fatal` is called once, on the loop, with a
    fatal error; after that the node neither sends nor accepts messages. Only tests pass `fixes` or reduce the sizes.
    `history` and `landmarks_in` serve the `HistoryGuard`.
    """

    def __init__(
        self,
        *,
        node_id: NodeId,
        cluster_secret: bytes,
        voters: tuple[Voter, ...],
        listen: Listener | None,
        settings: ControllerSettings,
        directory: str,
        disk: Disk,
        machine: StateMachine,
        probe: Probe,
        random: Random,
        cluster_id: Callable[[], str] = lambda: "",
        any_disk_hangs: Callable[[], bool] = lambda: False,
        history: OwnHistory | None = None,
        landmarks_in: Callable[[bytes], Lineage] = lambda _: Lineage(),
        on_fatal: Callable[[BaseException], None] | None = None,
        fixes: Fixes | None = None,
        append_batch_bytes: int = APPEND_BATCH_BYTES,
        snapshot_chunk_bytes: int = CHUNK_BYTES,
        tls: Tls | None = None,
    ) -> None:
        self.node_id = node_id
        alone = Voter(node_id=node_id, host="", port=0)
        bootstrap = [RaftVoter(node_id=each.node_id, host=each.host, port=each.port) for each in voters or (alone,)]
        self._book = VoterBook(bootstrap, self._voters_changed)
        self._disk = disk
        self.directory = directory
        self._on_fatal = on_fatal
        self._allowances = Allowances(stall_min_s=settings.election_timeout_min_ms / 2000)
        self.new_network = partial(
            Network,
            node_id=node_id,
            cluster_secret=cluster_secret,
            random=random,
            allowances=self._allowances,
            heartbeat_s=settings.raft_heartbeat_ms / 1000,
            tls=tls,
        )
        self._network = self.new_network(
            identity=lambda: NodeIdentity(cluster_id=cluster_id(), directory_id=self._own_vote.directory_id),
            on_message=self._message,
            on_peer=self._peer,
        )
        self._quorum = Quorum(
            node_id=node_id,
            directory_id=lambda: self._own_vote.directory_id,
            book=self._book,
            directory_of=self._network.directory_of,
        )
        self._guard = HistoryGuard(
            history=history or OwnHistory(), landmarks_in=landmarks_in, network=self._network, quorum=self._quorum
        )
        self._founding = FoundingGuard(settings.founding, self._quorum, settings.founding_objection)
        self._own_vote: OwnVote = OwnVote(
            quorum=self._quorum,
            is_in_settings=any(each.node_id == node_id for each in voters),
            new_directory_id=random.getrandbits(128).to_bytes(16),
        )
        self._context = RaftContext(
            node_id=node_id,
            quorum=self._quorum,
            settings=settings,
            directory=directory,
            disk=disk,
            any_disk_hangs=any_disk_hangs,
            machine=machine,
            probe=probe,
            random=random,
            network=self._network,
            guard=self._guard,
            founding=self._founding,
            allowances=self._allowances,
            fixes=fixes if fixes is not None else Fixes(),
            append_batch_bytes=append_batch_bytes,
            snapshot_chunk_bytes=snapshot_chunk_bytes,
            after_turn=self._after_turn,
            on_failure=self._fail,
        )
        self._changes = VoterChanges(quorum=self._quorum, network=self._network, core=self._running_core)
        self._proposer = Proposer(
            quorum=self._quorum,
            changes=self._changes,
            allowances=self._allowances,
            probe=probe,
            parts=self._running_parts,
        )
        self._addresses: Addresses = Addresses(
            quorum=self._quorum,
            network=self._network,
            voters=voters,
            listen=listen,
            directory_id=lambda: self._own_vote.directory_id,
            knows_leader=lambda: self._known_leader.exists,
            on_announced=lambda voter: self._moves.announced(voter),  # noqa: PLW0108 - `_moves` does not exist yet
        )
        self._known_leader: KnownLeader = KnownLeader(node_id=node_id, on_lost_or_found=self._addresses.dial)
        self._moves: Moves = Moves(
            quorum=self._quorum, network=self._network, changes=self._changes, own=self._addresses.own
        )
        self._roster = Roster(
            quorum=self._quorum,
            network=self._network,
            guard=self._guard,
            addresses=self._addresses,
            own_vote=self._own_vote,
            parts=lambda: self._parts,
            is_leader=lambda: self.is_leader,
            founding=self._founding,
        )
        self._following_moves: asyncio.Task[None] | None = None
        self._peer_callbacks: list[Callable[[NodeId, bool], None]] = []
        self._parts: Parts | None = None
        self._running = False
        self._failure: BaseException | None = None

    # Lifecycle

    async def start(self) -> None:
        """Bind the controller listener, load the Raft files and join the cluster.

        Raises:
            StartupError: the port is in use, the files are damaged or in use, or the library has the wrong version.
        """
        check_library()
        self._loop = asyncio.get_running_loop()
        self._disk.make_dir(self.directory)
        self._lock: Lock = self._disk.lock(f"{self.directory}/lock")
        try:
            self._own_vote.load(self._disk, self.directory)
            listener = self._addresses.listener()
            if listener is not None:
                await self._network.listen(listener)
            self._parts = await Parts.load(self._context)
        except errors.RaftKafkaError:
            await self._network.stop()
            self._lock.release()
            raise
        assert self._parts.driver is not None
        self._known_leader.start(self._parts.core.term)
        self._running = True
        self._own_vote.log_if_replaced()
        self._addresses.dial()
        self._network.start()
        self._parts.driver.start()
        self._following_moves = background.start(
            TaskKind.VOTER_ADDRESSES, partial(self._moves.follow, self._parts.kick)
        )

    async def stop(self) -> None:
        """Stop immediately. Pending proposals end with an unknown outcome."""
        parts, self._parts = self._parts, None
        if parts is None:
            return
        self._halt(parts)
        await self._network.stop()
        self._proposer.give_up(f"node {self.node_id} is stopping")
        await parts.serializer.stop()
        await parts.journal.close()
        self._lock.release()

    def _halt(self, parts: Parts) -> None:
        self._running = False
        parts.transport.confirmations.refuse_all()
        if parts.driver is not None:
            parts.driver.stop()
        if self._following_moves is not None:
            self._following_moves.cancel()

    def _running_parts(self) -> Parts | None:
        """None before the start, and after a stop or a failure."""
        return self._parts if self._running else None

    def _running_core(self) -> RaftCore | None:
        parts = self._running_parts()
        return None if parts is None else parts.core

    def object_to_founding(self, objection: str) -> None:
        """Replace the `founding_objection` of the settings."""
        self._founding.objection = objection

    def request_snapshot(self) -> None:
        core = self._running_core()
        if core is not None:
            core.request_snapshot()

    def step_down(self) -> None:
        """Give up the leadership, and let the other voters time out first."""
        parts = self._running_parts()
        if parts is not None and parts.core.is_leader:
            parts.core.step_down()
            delay_s = STEP_DOWN_TIMEOUTS * parts.core.next_election_timeout()
            parts.core.set_election_deadline(asyncio.get_running_loop().time() + delay_s)
            parts.kick()

    async def check_disk(self) -> None:
        """Stop if the Raft directory has disappeared: after a restart, the node could vote twice in one term.

        Every change is checked before it is sent. This check covers a node that writes nothing for a long time.
        """
        if self._parts is not None:
            try:
                self._parts.journal.check()
            except errors.StorageError as error:
                self._fail(error)

    def _fail(self, error: BaseException) -> None:
        """Stop sending messages, because they might depend on state that has been lost."""
        if self._failure is not None:
            return
        self._failure = error
        if not isinstance(error, errors.ForeignHistoryError):  # the node logs its refusal
            _log.critical("Raft stops on node %d: %s", self.node_id, error)
        if self._parts is not None:
            self._halt(self._parts)
        self._network.halt()
        self._proposer.give_up(f"Raft has stopped on node {self.node_id}: {error}")
        if self._on_fatal is not None:
            self._on_fatal(error)
        else:
            self._loop.call_exception_handler({"message": "Raft stops", "exception": error})

    # Requests. `ports.consensus` describes them.

    async def propose(self, command: bytes, *, timeout_s: float) -> object:
        return await self._proposer.propose(command, timeout_s=timeout_s)

    async def barrier(self, *, timeout_s: float) -> RaftIndex:
        return await self._proposer.barrier(timeout_s=timeout_s)

    async def confirm_leadership(self, witness: NodeId, *, timeout_s: float) -> None:
        await self._proposer.confirm_leadership(witness, timeout_s=timeout_s)

    async def add_voter(self, voter: RaftVoter, *, timeout_s: float) -> None:
        await self._proposer.add_voter(voter, timeout_s=timeout_s)

    async def remove_voter(self, node_id: NodeId, directory_id: bytes = b"", *, timeout_s: float) -> None:
        await self._proposer.remove_voter(node_id, directory_id, timeout_s=timeout_s)

    async def locate(self, node_id: NodeId, last: RaftVoter | None = None) -> RaftVoter | None:
        return await self._moves.locate(node_id, last)

    # Callbacks from the parts

    def _message(self, voter: NodeId, message: Message) -> None:
        """Pass a peer's message to the library, unless the peer has another history or the message is not for it."""
        parts = self._running_parts()
        if parts is None:
            return
        if isinstance(message, HistoryReport):
            self._founding.on_report(voter, message, is_empty=self.last_index <= FIRST_INDEX)
        if not self._guard.admits(voter, message):
            return
        if isinstance(message, VotersHint):
            self._addresses.on_hint(voter, message)
            return
        if self._own_vote.ignores(message):
            return
        try:
            parts.transport.receive(voter, message)
        except BaseException as error:
            self._fail(error)
            if not isinstance(error, errors.RaftKafkaError) or isinstance(error, errors.InvariantViolationError):
                raise
            return
        parts.kick()

    def _peer(self, voter: NodeId, connected: bool) -> None:
        """A link has opened or closed."""
        parts = self._running_parts()
        if parts is None:
            return
        self._guard.peer_changed(voter)
        parts.transport.peer_changed(voter, connected)
        if connected:
            self._addresses.send_voters(voter)
            self._addresses.send_own(voter)
        else:
            self._moves.disconnected(voter)
        for callback in self._peer_callbacks:
            callback(voter, connected)
        parts.kick()

    def _voters_changed(self) -> None:
        """Switch to the new voter set in the log, which takes effect immediately."""
        parts = self._running_parts()
        if parts is None:
            return
        _log.info("voters from entry %d on: %s", self._book.index, [each.node_id for each in self._book.current])
        self._own_vote.log_if_replaced()
        parts.transport.regroup()
        self._addresses.dial()
        for node_id in sorted(self._network.connected):
            self._addresses.send_voters(node_id)

    def _after_turn(self) -> None:
        """Draw the consequences of one turn of the library. Subscribers hear of a new leader last."""
        assert self._parts is not None
        core = self._parts.core
        self._guard.tell_all()
        self._guard.check_majority()
        if self._guard.mark_time(self._loop.time()):
            self._parts.kick()
        self._proposer.after_turn(core)
        if core.is_leader and self._lacks_directories and self._changes.adopt_directories():
            self._parts.kick()
        if core.is_leader and not self._quorum.is_voter and core.commit_index >= self._book.index:
            _log.info("node %d is no longer a voter and steps down as leader", self.node_id)
            core.step_down()
        self._known_leader.update(core)

    @property
    def _lacks_directories(self) -> bool:
        return any(not each.directory_id for each in self._book.current)

    # Public state

    @property
    def port(self) -> int | None:
        """The bound port of the controller listener, or None if there is no listener."""
        return self._network.port

    @property
    def leader_id(self) -> NodeId | None:
        return None if self._parts is None else self._parts.core.leader_id()

    @property
    def is_leader(self) -> bool:
        return self._running and self._parts is not None and self._parts.core.is_leader

    @property
    def term(self) -> Term:
        return Term(0 if self._parts is None else self._parts.core.term)

    @property
    def commit_index(self) -> RaftIndex:
        return RaftIndex(0 if self._parts is None else self._parts.core.commit_index)

    @property
    def applied_index(self) -> RaftIndex:
        return RaftIndex(0 if self._parts is None else self._parts.core.applied_index)

    @property
    def last_index(self) -> RaftIndex:
        return RaftIndex(0 if self._parts is None else int(self._parts.core.last_entry()[1]))

    @property
    def leader_silence_s(self) -> float | None:
        if self.is_leader:
            return 0.0
        heard_at = None if self._parts is None else self._parts.transport.leader_heard_at
        return None if heard_at is None else self._loop.time() - heard_at

    def slack_s(self, node_id: NodeId | None = None) -> float:
        """See `ports.consensus`."""
        now = asyncio.get_running_loop().time()
        return self._allowances.largest_slack_s(now) if node_id is None else self._allowances.slack_s(node_id, now)

    def voters(self) -> tuple[VoterState, ...]:
        return self._roster.voters()

    def observers(self) -> tuple[VoterState, ...]:
        return self._roster.observers()

    def is_connected(self, node_id: NodeId) -> bool:
        return self._roster.is_connected(node_id)

    def is_foreign(self, node_id: NodeId) -> bool:
        """Whether the node has shown another history of the cluster."""
        return self._guard.is_foreign(node_id)

    def vouches_for(self, node_id: NodeId) -> bool:
        """Whether the node shares this node's history. Observers have no link to each other, and rely on the leader."""
        witness = self.leader_id if self._network.link_of(node_id) is None else node_id
        return self._running and self._guard.is_cleared(witness)

    @property
    def has_vote(self) -> bool:
        return self._own_vote.counts

    @property
    def has_lost_vote(self) -> bool:
        """Whether the cluster counts on this node's vote, which has gone with its earlier Raft files."""
        return self._own_vote.is_lost

    @property
    def has_applied_voters(self) -> bool:
        """Whether this node has applied the log up to its newest voter set."""
        return self.applied_index >= self._book.index

    @property
    def reaches_majority(self) -> bool:
        """Whether this node and those connected to it have enough votes for an election."""
        return self._roster.reaches_majority

    @property
    def waiting_for(self) -> str | None:
        """Explain to the operator why this node knows no leader; None if it knows one."""
        return None if self._known_leader.exists else self._roster.why_no_leader()

    def on_leader_change(self, callback: Callable[[NodeId | None, Term], None]) -> None:
        self._known_leader.subscribe(callback)

    def on_peer_change(self, callback: Callable[[NodeId, bool], None]) -> None:
        self._peer_callbacks.append(callback)
