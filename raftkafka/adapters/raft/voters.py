"""The voter set: the newest one in the log, or the bootstrap voters if the log has none.

No I/O. Voters are added and removed one at a time (Raft thesis, 4.1; docs/design/raft.md), so any majority of
the old set overlaps any majority of the new one. A set therefore takes effect when its entry is appended, before it
commits, and is reverted if the entry is truncated. Invariants: `current` is the newest set in this node's log or
snapshot; only a voter in `current`, with the disk recorded there, counts.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from typing import Any, Final

from raftkafka.adapters.raft.library import COMMAND_VOTERS, Entry
from raftkafka.model.encoding import cbor
from raftkafka.model.errors import CorruptionError, ProtocolError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId
from raftkafka.ports.consensus import RaftVoter

VOTERS_MAX: Final = 15
_BYTES_MAX: Final = 1 << 20
_HOST_CHARS_MAX: Final = 255
"""Release 0.3.0 could write a longer host, but not read it."""


VoterSet = tuple[RaftVoter, ...]
"""Sorted by node id. Never empty once the cluster has formed."""


def encode(voters: VoterSet) -> bytes:
    return cbor.encode([[each.node_id, each.host, each.port, each.directory_id] for each in voters])


def why_unreadable(voters: VoterSet) -> str | None:
    """Why a node of this or an earlier release would refuse an entry with this set, or None."""
    if any(len(each.host) > _HOST_CHARS_MAX for each in voters):
        return f"the host of a voter has at most {_HOST_CHARS_MAX} characters"
    try:
        decode(encode(voters))
    except CorruptionError, ValueError:
        return f"there are 1 to {VOTERS_MAX} voters, each with its own id of at least 0, a host and a port"
    return None


def decode(content: bytes) -> VoterSet:
    """The inverse of `encode`.

    Raises:
        CorruptionError: the content is malformed, or the ids are not ascending.
    """
    try:
        rows = cbor.decode(content, size_max=_BYTES_MAX)
        voters = tuple([_voter(*row) for row in rows])
    except (ProtocolError, TypeError, ValueError) as error:
        raise CorruptionError(f"a set of voters of {len(content)} bytes is malformed: {error}") from error
    ids = [each.node_id for each in voters]
    if not 0 < len(ids) <= VOTERS_MAX or ids != sorted(set(ids)):
        raise CorruptionError(f"a set of voters with the ids {ids}")
    return voters


def _voter(node_id: Any, host: Any, port: Any, directory_id: Any) -> RaftVoter:
    if [type(each) for each in (node_id, host, port, directory_id)] != [int, str, int, bytes]:
        raise ValueError("a voter is id, host, port, directory id")
    if node_id < 0 or not 0 < port < 1 << 16 or len(directory_id) not in (0, 16):
        raise ValueError(f"no voter: {node_id} at {host}:{port}")
    return RaftVoter(node_id=NodeId(node_id), host=host, port=port, directory_id=directory_id)


class VoterBook:
    """Tracks the voter sets in the log. `on_change` is called whenever `current` changes."""

    def __init__(self, bootstrap: Iterable[RaftVoter], on_change: Callable[[], None] = lambda: None) -> None:
        self._base: tuple[int, VoterSet] = (0, tuple(sorted(bootstrap, key=lambda each: each.node_id)))
        self._changes: list[tuple[int, VoterSet]] = []
        self._on_change = on_change

    @property
    def current(self) -> VoterSet:
        return self._newest[1]

    @property
    def index(self) -> int:
        """The index of the entry that set `current`; 0 for the bootstrap set."""
        return self._newest[0]

    @property
    def before(self) -> VoterSet:
        """The set that `current` replaced, as far as this node knows."""
        known = [self._base, *self._changes]
        return known[-2][1] if len(known) > 1 else known[-1][1]

    @property
    def _newest(self) -> tuple[int, VoterSet]:
        return self._changes[-1] if self._changes else self._base

    def at(self, index: int) -> bytes | None:
        """The encoded voter set at `index`, for a snapshot; None for the bootstrap set."""
        known = [each for each in (self._base, *self._changes) if each[0] <= index]
        found = known[-1] if known else self._base
        return encode(found[1]) if found[0] else None

    def leave_out(self, node_id: NodeId) -> None:
        """Exclude a bootstrap voter that has lost its Raft files. Call this before the log is read."""
        index, voters = self._base
        self._base = index, tuple([each for each in voters if each.node_id != node_id])

    # Events of the log

    def appended(self, entry: Entry) -> None:
        """Raises CorruptionError for a malformed entry, which is fatal on every node."""
        command, index, _ = entry
        if command[0] == COMMAND_VOTERS and index > self.index:
            self._set(self._base, [*self._changes, (index, decode(command[1:]))])

    def truncated_from(self, index: int) -> None:
        if self._changes and self._changes[-1][0] >= index:
            self._set(self._base, [each for each in self._changes if each[0] < index])

    def restored(self, index: int, voters: bytes | None) -> None:
        """Replace all sets up to `index` with the set from a snapshot."""
        base = self._base if voters is None else (index, decode(voters))
        self._set(base, [each for each in self._changes if each[0] > index])

    def _set(self, base: tuple[int, VoterSet], changes: list[tuple[int, VoterSet]]) -> None:
        before = self.current
        self._base, self._changes = base, changes
        if self.current != before:
            self._on_change()


@frozen
class Quorum:
    """Derives this node's role and majorities from the voter set. `directory_of` returns a peer's directory id."""

    node_id: NodeId
    directory_id: Callable[[], bytes]
    book: VoterBook
    directory_of: Callable[[NodeId], bytes]

    @property
    def others(self) -> tuple[NodeId, ...]:
        return tuple([each.node_id for each in self.book.current if each.node_id != self.node_id])

    @property
    def own(self) -> tuple[NodeId, ...]:
        """This node's id if its vote and its copy of the log count; otherwise empty."""
        return (self.node_id,) if self.is_voter else ()

    @property
    def is_voter(self) -> bool:
        return _is_in(self.book.current, self.node_id, self.directory_id())

    @property
    def is_replaced(self) -> bool:
        """Whether the voter set lists this node with a different disk, whose votes and entries are lost."""
        return not self.is_voter and any(each.node_id == self.node_id for each in self.book.current)

    def may_campaign(self, commit_index: int) -> bool:
        """True for a voter, and for a node whose removal is uncommitted: it may have the only complete log."""
        undecided = self.book.index > commit_index
        return self.is_voter or (undecided and _is_in(self.book.before, self.node_id, self.directory_id()))

    def counts(self, node_id: NodeId) -> bool:
        """Whether this peer's votes and acknowledgements count: it must be a voter with its recorded disk."""
        return _is_in(self.book.current, node_id, self.directory_of(node_id))

    def is_majority(self, node_ids: Collection[NodeId]) -> bool:
        """Whether `node_ids` are more than half of the voters. The caller must omit nodes that do not count."""
        voters = self.book.current
        return 2 * sum(1 for each in voters if each.node_id in node_ids) > len(voters)


def _is_in(voters: VoterSet, node_id: NodeId, directory_id: bytes) -> bool:
    for each in voters:
        if each.node_id == node_id:
            return not each.directory_id or each.directory_id == directory_id
    return False
