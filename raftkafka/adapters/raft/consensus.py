"""Implements `ports.consensus.Consensus` on pysyncobj: the node's interface to Raft.

Layer 4. Assembles, starts and stops the parts of this package. Invariants: a proposal is answered once, and never as
failed if it may still be applied (I18). This node announces its leadership only after applying its own no-op, so
subscribers can act immediately. After a disk failure, a failed apply or a broken invariant, the node sends nothing.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Final

from raftkafka.adapters.raft.allowances import Allowances
from raftkafka.adapters.raft.core import RaftCore
from raftkafka.adapters.raft.directory import WITHOUT_VOTE_FILE, is_repaired, load_directory_id
from raftkafka.adapters.raft.history_guard import HistoryGuard
from raftkafka.adapters.raft.library import COMMAND_NO_OP, COMMAND_REGULAR, check_library
from raftkafka.adapters.raft.messages import COMMAND_MAX_BYTES, Message, PreVoteRequest, VoteRequest, VotersHint
from raftkafka.adapters.raft.moves import Moves
from raftkafka.adapters.raft.network import Network
from raftkafka.adapters.raft.parts import Parts, RaftContext
from raftkafka.adapters.raft.proposals import Proposals
from raftkafka.adapters.raft.pysyncobj_fixes import Fixes
from raftkafka.adapters.raft.transfer import CHUNK_BYTES
from raftkafka.adapters.raft.voter_changes import VoterChanges
from raftkafka.adapters.raft.voters import Quorum, VoterBook, VoterSet, decode, encode
from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.membership.own_history import OwnHistory
from raftkafka.model import errors
from raftkafka.model.ids import NodeId, RaftIndex, Term
from raftkafka.model.lineage import Lineage
from raftkafka.model.settings.values import ControllerSettings, Listener, Voter
from raftkafka.ports.consensus import NotLeaderError, OutcomeUnknownError, RaftVoter, StateMachine, VoterState
from raftkafka.ports.disk import Disk, Lock
from raftkafka.ports.probe import Probe
from raftkafka.ports.tls import Tls
from raftkafka.wire.node_auth import NodeIdentity

_log = logging.getLogger("raftkafka.raft")

APPEND_BATCH_BYTES: Final = 2 << 20
"""Larger than any command, because the library would send an entry of this size in pickled parts."""
ANY_HOST: Final = ("", "0.0.0.0", "::")
"""Wildcard addresses, which do not tell other nodes how to reach this one."""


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
        self._own = next((voter for voter in voters if voter.node_id == node_id), None)
        self._named = tuple([each for each in bootstrap if each.node_id != node_id])
        self._has_forgotten = False
        self._book = VoterBook(bootstrap, self._voters_changed)
        self._hint: tuple[int, VoterSet] = (0, ())
        self._cluster_id = cluster_id
        self._directory_id = b""
        self._listen = listen
        self._disk = disk
        self.directory = directory
        self._probe = probe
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
            identity=lambda: NodeIdentity(cluster_id=self._cluster_id(), directory_id=self._directory_id),
            on_message=self._message,
            on_peer=self._peer,
        )
        self._quorum = Quorum(
            node_id=node_id,
            directory_id=lambda: self._directory_id,
            book=self._book,
            directory_of=self._network.directory_of,
        )
        self._guard = HistoryGuard(
            history=history or OwnHistory(), landmarks_in=landmarks_in, network=self._network, quorum=self._quorum
        )
        self._new_directory_id = random.getrandbits(128).to_bytes(16)
        self._surroundings = RaftContext(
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
            allowances=self._allowances,
            fixes=fixes if fixes is not None else Fixes(),
            append_batch_bytes=append_batch_bytes,
            snapshot_chunk_bytes=snapshot_chunk_bytes,
            after_turn=self._after_turn,
            on_failure=self._fail,
        )
        self._proposals = Proposals()
        self._changes = VoterChanges(
            quorum=self._quorum,
            network=self._network,
            core=lambda: self._parts.core if self._running and self._parts is not None else None,
        )
        self._moves = Moves(quorum=self._quorum, network=self._network, changes=self._changes, own=self._own_address)
        self._following_moves: asyncio.Task[None] | None = None
        self._leader_callbacks: list[Callable[[NodeId | None, Term], None]] = []
        self._peer_callbacks: list[Callable[[NodeId, bool], None]] = []
        self._announced: tuple[NodeId | None, int] = (None, 0)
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
            self._directory_id = load_directory_id(self._disk, self.directory, self._new_directory_id)
            if self._disk.exists(f"{self.directory}/{WITHOUT_VOTE_FILE}"):
                self._has_forgotten = True
                self._book.leave_out(self.node_id)
            listener = self._listener()
            if listener is not None:
                await self._network.listen(listener)
            self._parts = await Parts.load(self._surroundings)
        except errors.RaftKafkaError:
            await self._network.stop()
            self._lock.release()
            raise
        assert self._parts.driver is not None
        self._announced = (None, self._parts.core.term)
        self._running = True
        self._tell_if_replaced()
        self._dial()
        self._network.start()
        self._parts.driver.start()
        self._following_moves = background.start(
            TaskKind.VOTER_ADDRESSES, partial(self._moves.follow, self._parts.kick)
        )

    def _listener(self) -> Listener | None:
        """Return None if no peer will connect: for a single node, or an observer without a listener."""
        if self._listen is not None or self._own is None:
            return self._listen
        return Listener(name="CONTROLLER", host=self._own.host, port=self._own.port)

    def _dial(self) -> None:
        others = [each for each in self._book.current if each.node_id != self.node_id]
        votes = len(others) < len(self._book.current)
        if self._hint[0] > self._book.index:
            # All known voters may have moved or been replaced while this node was down.
            others += [each for each in self._hint[1] if each.node_id != self.node_id]
        known = {each.node_id for each in others}
        patiently = {each for each in known if votes and each > self.node_id}
        # Either the log or the settings may be outdated. Nodes that only the settings name are dialled only while no
        # leader is known.
        lost = self._announced[0] is None
        others += [each for each in self._named if each.node_id in known or lost]
        patiently.update([each.node_id for each in self._named if each.node_id not in known])
        self._network.dial(others, patiently=patiently)

    def _own_address(self) -> RaftVoter | None:
        """Where this node listens, see `Moves`."""
        if self._own is not None and self._own.port:
            return RaftVoter(
                node_id=self.node_id, host=self._own.host, port=self._own.port, directory_id=self._directory_id
            )
        if self._listen is None or self.port is None:
            return None
        host = "" if self._listen.host in ANY_HOST else self._listen.host
        return RaftVoter(node_id=self.node_id, host=host, port=self.port)

    @property
    def _lacks_directories(self) -> bool:
        return any(not each.directory_id for each in self._book.current)

    def _voters_changed(self) -> None:
        """Switch to the new voter set in the log, which takes effect immediately."""
        if self._parts is None or not self._running:
            return
        _log.info("voters from entry %d on: %s", self._book.index, [each.node_id for each in self._book.current])
        self._tell_if_replaced()
        self._parts.transport.regroup()
        self._dial()
        for node_id in sorted(self._network.connected):
            self._tell_voters(node_id)

    def _tell_if_replaced(self) -> None:
        if self._quorum.is_replaced and not is_repaired(self._directory_id):
            _log.error(
                "node %d is a voter with another disk than this one: it follows without a vote until it is removed from "
                "the voters and added again, by an operator or by controller.quorum.auto.rejoin.enable",
                self.node_id,
            )

    def _tell_voters(self, node_id: NodeId) -> None:
        if self._book.index:
            self._network.send(node_id, VotersHint(index=self._book.index, voters=encode(self._book.current)))

    def _tell_address(self, node_id: NodeId) -> None:
        own = self._own_address()
        if own is not None:
            self._network.send(node_id, VotersHint(index=0, voters=encode((own,))))

    def _on_hint(self, peer: NodeId, hint: VotersHint) -> None:
        try:
            voters = decode(hint.voters)
        except errors.CorruptionError as error:
            raise errors.ProtocolError(str(error)) from error
        if hint.index == 0:
            for each in voters:
                if each.node_id == peer:
                    self._moves.announced(each)
            return
        if hint.index > max(self._hint[0], self._book.index):
            self._hint = hint.index, voters
            self._dial()

    async def stop(self) -> None:
        """Stop immediately. Pending proposals end with an unknown outcome."""
        parts, self._parts = self._parts, None
        if parts is None:
            return
        self._halt(parts)
        await self._network.stop()
        self._proposals.give_up("this node is stopping")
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

    def request_snapshot(self) -> None:
        if self._running and self._parts is not None:
            self._parts.core.request_snapshot()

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
        self._proposals.give_up(f"Raft has stopped on this node: {error}")
        if self._on_fatal is not None:
            self._on_fatal(error)
        else:
            self._loop.call_exception_handler({"message": "Raft stops", "exception": error})

    # Proposals

    async def propose(self, command: bytes, *, timeout_s: float) -> object:
        """See `ports.consensus`. After a leader change, the proposal waits for its outcome until the timeout."""
        if len(command) > COMMAND_MAX_BYTES:
            raise ValueError(f"a command of {len(command)} bytes exceeds the limit of {COMMAND_MAX_BYTES}")
        return await self._submit(command, COMMAND_REGULAR, timeout_s)

    async def barrier(self, *, timeout_s: float) -> RaftIndex:
        """See `ports.consensus`. Commits an empty entry in this leader's term."""
        index = await self._submit(b"", COMMAND_NO_OP, timeout_s)
        assert isinstance(index, int)
        return RaftIndex(index)

    async def confirm_leadership(self, witness: NodeId, *, timeout_s: float) -> None:
        """See `ports.consensus`."""
        parts = self._parts
        if parts is None or not self.is_leader:
            raise NotLeaderError(f"node {self.node_id} does not lead Raft")
        confirmed = parts.transport.confirm(witness)
        if not confirmed.done():
            parts.kick()
            try:
                await asyncio.wait_for(confirmed, self._with_slack(timeout_s))
            except TimeoutError as error:
                raise OutcomeUnknownError("no majority has answered in time") from error
        if not confirmed.result():
            raise NotLeaderError(f"node {self.node_id} no longer leads Raft")

    def _with_slack(self, timeout_s: float) -> float:
        """A commit takes a round trip, and a sync on the way."""
        return timeout_s + 2 * self._allowances.majority_slack_s(self._quorum.others, self._loop.time())

    async def _submit(self, payload: bytes, kind: int, timeout_s: float) -> object:
        parts = self._parts
        if parts is None or not self.is_leader:
            raise NotLeaderError(f"node {self.node_id} does not lead Raft")
        if parts.journal.refusal is not None:
            # A single node stays leader on a full disk. Refuse proposals so that they do not pile up.
            raise NotLeaderError(f"node {self.node_id} leads Raft, but cannot write: {parts.journal.refusal}")
        started, term = self._loop.time(), self.term
        future = self._proposals.submit(parts.core, payload, kind)
        parts.kick()

        def is_under_way() -> bool:
            # A leader that has lost its majority steps down, so one that still leads is waiting for a disk.
            return kind == COMMAND_REGULAR and self.is_leader and self.term == term and parts.journal.refusal is None

        result = await self._proposals.outcome(future, timeout_s=self._with_slack(timeout_s), is_under_way=is_under_way)
        self._probe.raft_commit(self._loop.time() - started)
        return result

    # Voters

    async def add_voter(self, voter: RaftVoter, *, timeout_s: float) -> None:
        """See `ports.consensus`."""
        ready = await self._changes.with_voter(voter, timeout_s=timeout_s)
        await self._change(lambda: self._changes.plus(ready), timeout_s)

    async def remove_voter(self, node_id: NodeId, directory_id: bytes = b"", *, timeout_s: float) -> None:
        """See `ports.consensus`."""
        await self._change(lambda: self._changes.without(node_id, directory_id), timeout_s)

    async def locate(self, node_id: NodeId, last: RaftVoter | None = None) -> RaftVoter | None:
        """See `ports.consensus`."""
        return await self._moves.locate(node_id, last)

    async def _change(self, voters: Callable[[], VoterSet], timeout_s: float) -> None:
        """Change the voters. A barrier first proves that this leader can commit in its term; the append checks again.

        If another change is in progress, including the leader's recording of directory ids, wait for it.
        """
        deadline = self._loop.time() + timeout_s
        await self.barrier(timeout_s=timeout_s)
        while self._changes.under_way() and (left := deadline - self._loop.time()) > 0:
            await self.barrier(timeout_s=left)
        parts = self._parts
        if parts is None:
            raise NotLeaderError("this node is stopping")
        wanted = voters()
        future = self._proposals.begin(lambda outcome: self._changes.append(wanted, outcome))
        parts.kick()
        await self._proposals.outcome(future, timeout_s=timeout_s)

    # Callbacks from the parts

    def _message(self, voter: NodeId, message: Message) -> None:
        parts = self._parts
        if parts is None or not self._running:
            return
        if not self._guard.admits(voter, message):
            return
        if isinstance(message, VotersHint):
            self._on_hint(voter, message)
            return
        if self._has_forgotten and isinstance(message, VoteRequest | PreVoteRequest) and not self._knows_its_vote:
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
        parts = self._parts
        if parts is None or not self._running:
            return
        self._guard.peer_changed(voter)
        parts.transport.peer_changed(voter, connected)
        if connected:
            self._tell_voters(voter)
            self._tell_address(voter)
        else:
            self._moves.disconnected(voter)
        for callback in self._peer_callbacks:
            callback(voter, connected)
        parts.kick()

    @property
    def _knows_its_vote(self) -> bool:
        """Whether the log distinguishes this node's disk from the one it lost. Until then the node grants no votes: it
        may already have voted in the term, and may have acknowledged entries that it no longer has.
        """
        own = [each for each in self._book.current if each.node_id == self.node_id]
        return self._book.index > 0 and all(each.directory_id for each in own)

    def _after_turn(self) -> None:
        assert self._parts is not None
        core = self._parts.core
        self._guard.tell_all()
        self._guard.check_majority()
        if self._guard.mark_time(self._loop.time()):
            self._parts.kick()
        self._proposals.skipped(core)
        if core.is_leader and self._lacks_directories and self._changes.adopt_directories():
            self._parts.kick()
        if core.is_leader and not self._quorum.is_voter and core.commit_index >= self._book.index:
            _log.info("node %d is no longer a voter and steps down as leader", self.node_id)
            core.step_down()
        leader = core.leader_id()
        if leader == self.node_id and not self._has_applied_no_op(core):
            leader = None
        if (leader, core.term) != self._announced:
            had_leader = self._announced[0] is not None
            self._announced = (leader, core.term)
            if had_leader != (leader is not None):
                self._dial()
            _log.info("term %d: %s", core.term, "no leader" if leader is None else f"node {leader} leads")
            for callback in self._leader_callbacks:
                callback(leader, Term(core.term))

    @staticmethod
    def _has_applied_no_op(core: RaftCore) -> bool:
        no_op = core.no_op_index()
        return core.is_leader and no_op is not None and core.applied_index >= no_op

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
        """All voters, sorted by id. The match indexes of other voters are known only on the leader."""
        states = [self._state_of(node_id) for node_id in self._quorum.others]
        if any(each.node_id == self.node_id for each in self._book.current):
            own_index = -1 if self._parts is None else self._parts.journal.durable_index
            states.append(
                VoterState(
                    node_id=self.node_id,
                    match_index=RaftIndex(own_index),
                    connected=True,
                    has_vote=self._quorum.is_voter,
                    is_repaired=is_repaired(self._directory_id),
                )
            )
        return tuple(sorted(states, key=lambda state: state.node_id))

    def observers(self) -> tuple[VoterState, ...]:
        """Connected observers, sorted by id. Their match indexes are known only on the leader."""
        return () if self._parts is None else tuple([self._state_of(each) for each in self._parts.transport.observers])

    def _state_of(self, node_id: NodeId) -> VoterState:
        known = self._parts is not None and self.is_leader
        match_index = self._parts.core.match_index(node_id) if known and self._parts is not None else -1
        return VoterState(
            node_id=node_id,
            match_index=RaftIndex(match_index),
            connected=self.is_connected(node_id),
            has_vote=self._quorum.counts(node_id) and self.is_connected(node_id),
            is_repaired=is_repaired(self._network.directory_of(node_id)),
        )

    def is_connected(self, node_id: NodeId) -> bool:
        return node_id == self.node_id or (node_id in self._network.connected and not self.is_foreign(node_id))

    def is_foreign(self, node_id: NodeId) -> bool:
        """Whether the node has shown another history of the cluster."""
        return self._guard.is_foreign(node_id)

    def vouches_for(self, node_id: NodeId) -> bool:
        """Whether the node shares this node's history. Observers have no link to each other, and rely on the leader."""
        witness = self.leader_id if self._network.link_of(node_id) is None else node_id
        return self._running and self._guard.is_cleared(witness)

    @property
    def has_vote(self) -> bool:
        return self._quorum.is_voter and (self._knows_its_vote or not self._has_forgotten)

    @property
    def has_lost_vote(self) -> bool:
        """Whether the cluster counts on this node's vote, which has gone with its earlier Raft files."""
        is_left_out = self._has_forgotten and self._own is not None and not self._book.index
        return self._quorum.is_replaced or is_left_out or (self._quorum.is_voter and not self.has_vote)

    @property
    def has_applied_voters(self) -> bool:
        """Whether this node has applied the log up to its newest voter set."""
        return self.applied_index >= self._book.index

    @property
    def reaches_majority(self) -> bool:
        """Whether this node and those connected to it have enough votes for an election."""
        votes = [each for each in self._quorum.others if self.is_connected(each) and self._quorum.counts(each)]
        return self._quorum.is_majority({*votes, *self._quorum.own})

    @property
    def waiting_for(self) -> str | None:
        """Explain to the operator why this node knows no leader; None if it knows one."""
        if self._announced[0] is not None:
            return None
        others = [voter for voter in self._book.current if voter.node_id != self.node_id]
        missing = [voter for voter in others if not self.is_connected(voter.node_id)]
        replaced = [voter.node_id for voter in self._book.current if self._is_replaced(voter.node_id)]
        if self.reaches_majority:
            return "waiting for the election of a controller"
        reasons = [f"missing {', '.join(map(self._addresses_of, missing))}"] if missing else []
        if foreign := [str(voter.node_id) for voter in others if self.is_foreign(voter.node_id)]:
            reasons.append(f"with another history of the cluster: {', '.join(foreign)}")
        if replaced:
            reasons.append(f"without a vote, since their Raft files are new: {', '.join(map(str, replaced))}")
        return (
            f"waiting for a majority: connected to {len(others) - len(missing)} of {len(others)} other voters "
            f"({'; '.join(reasons)})"
        )

    def _addresses_of(self, voter: RaftVoter) -> str:
        """Format the voter's address from the log, and its address from the settings if that differs."""
        named = [each for each in (voter, *self._named) if each.node_id == voter.node_id]
        addresses = dict.fromkeys(f"{each.host}:{each.port}" for each in named)
        return f"{voter.node_id}@{' or '.join(addresses)}"

    def _is_replaced(self, node_id: NodeId) -> bool:
        """Whether this voter is connected with a different disk than the voter set records."""
        if node_id == self.node_id:
            return self._quorum.is_replaced
        return self.is_connected(node_id) and not self._quorum.counts(node_id)

    def on_leader_change(self, callback: Callable[[NodeId | None, Term], None]) -> None:
        self._leader_callbacks.append(callback)

    def on_peer_change(self, callback: Callable[[NodeId, bool], None]) -> None:
        self._peer_callbacks.append(callback)
