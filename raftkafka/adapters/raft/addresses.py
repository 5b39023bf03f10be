"""Decides where this node listens and which nodes it dials.

Addresses come from the log, from the settings, and from the hints of peers whose log is newer. Any of them may
be outdated. Invariant: a hint only adds addresses to dial, and never changes which nodes vote.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from raftkafka.adapters.raft.messages import VotersHint
from raftkafka.adapters.raft.network import Network
from raftkafka.adapters.raft.voters import Quorum, VoterSet, decode, encode
from raftkafka.model.errors import CorruptionError, ProtocolError
from raftkafka.model.ids import NodeId
from raftkafka.ports.consensus import RaftVoter
from raftkafka.settings.values import Listener, Voter

ANY_HOST: Final = ("", "0.0.0.0", "::")
"""Wildcard addresses, which do not tell other nodes how to reach this one."""
_OWN_ADDRESS: Final = 0
"""A hint with this index has no voter set, but the address of its sender."""


class Addresses:
    """The addresses of this node and of the voters.

    `voters` and `listen` are from the settings. `on_announced` gets a peer's announcement of its own address.
    """

    def __init__(
        self,
        *,
        quorum: Quorum,
        network: Network,
        voters: tuple[Voter, ...],
        listen: Listener | None,
        directory_id: Callable[[], bytes],
        knows_leader: Callable[[], bool],
        on_announced: Callable[[RaftVoter], None],
    ) -> None:
        self._node_id = quorum.node_id
        self._book = quorum.book
        self._network = network
        self._listen = listen
        self._directory_id = directory_id
        self._knows_leader = knows_leader
        self._on_announced = on_announced
        self._own = next((each for each in voters if each.node_id == self._node_id), None)
        """This node's entry among the voters of the settings."""
        self._named = [
            RaftVoter(node_id=each.node_id, host=each.host, port=each.port)
            for each in voters
            if each.node_id != self._node_id
        ]
        """The other voters of the settings."""
        self._hinted: VoterSet = ()
        """The newest voter set that a peer has sent."""
        self._hinted_index = 0

    # This node

    def listener(self) -> Listener | None:
        """What to bind. None if no peer will connect: for a single node, or an observer without a listener."""
        if self._listen is not None or self._own is None:
            return self._listen
        return Listener(name="CONTROLLER", host=self._own.host, port=self._own.port)

    def own(self) -> RaftVoter | None:
        """Where this node listens, see `Moves`."""
        if self._own is not None and self._own.port:
            return RaftVoter(
                node_id=self._node_id, host=self._own.host, port=self._own.port, directory_id=self._directory_id()
            )
        port = self._network.port
        if self._listen is None or port is None:
            return None
        host = "" if self._listen.host in ANY_HOST else self._listen.host
        return RaftVoter(node_id=self._node_id, host=host, port=port)

    # The other voters

    def dial(self) -> None:
        """Tell the network which nodes to dial. Call this when the voters change, or the leader is lost or found."""
        others = [each for each in self._book.current if each.node_id != self._node_id]
        is_voter = len(others) < len(self._book.current)
        if self._hinted_index > self._book.index:
            # All known voters may have moved or been replaced while this node was down.
            others += [each for each in self._hinted if each.node_id != self._node_id]
        known = {each.node_id for each in others}
        # Of two voters, the one with the higher id dials first.
        patiently = {each for each in known if is_voter and each > self._node_id}

        # Either the log or the settings may be outdated. Nodes that only the settings name are dialled only while no
        # leader is known.
        is_lost = not self._knows_leader()
        others += [each for each in self._named if each.node_id in known or is_lost]
        patiently.update([each.node_id for each in self._named if each.node_id not in known])
        self._network.dial(others, patiently=patiently)

    def describe(self, voter: RaftVoter) -> str:
        """Format the voter's address from the log, and its address from the settings if that differs."""
        named = [each for each in (voter, *self._named) if each.node_id == voter.node_id]
        addresses = dict.fromkeys(f"{each.host}:{each.port}" for each in named)
        return f"{voter.node_id}@{' or '.join(addresses)}"

    # Hints

    def send_voters(self, peer: NodeId) -> None:
        """Send the voter set of the log, if the log has one."""
        if self._book.index:
            self._network.send(peer, VotersHint(index=self._book.index, voters=encode(self._book.current)))

    def send_own(self, peer: NodeId) -> None:
        own = self.own()
        if own is not None:
            self._network.send(peer, VotersHint(index=_OWN_ADDRESS, voters=encode((own,))))

    def on_hint(self, peer: NodeId, hint: VotersHint) -> None:
        """Take what a peer has sent with `send_voters` or `send_own`. Raises ProtocolError if it is malformed."""
        try:
            voters = decode(hint.voters)
        except CorruptionError as error:
            raise ProtocolError(str(error)) from error
        if hint.index == _OWN_ADDRESS:
            for each in voters:
                if each.node_id == peer:
                    self._on_announced(each)
        elif hint.index > max(self._hinted_index, self._book.index):
            self._hinted = voters
            self._hinted_index = hint.index
            self.dial()
