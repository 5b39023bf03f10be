"""Raft messages and their encoding.

A message is a CBOR array: its type, then its fields in the order below. Invariant: a message from `decode` has
the right types, non-negative numbers and consecutive entries, so callers need not check them again.
"""

from __future__ import annotations

import dataclasses
from typing import Any, Final

from raftkafka.adapters.raft.library import COMMAND_NO_OP, COMMAND_REGULAR, COMMAND_VOTERS, ENTRIES_MAX, Entry
from raftkafka.model.encoding import cbor
from raftkafka.model.errors import CorruptionError, ProtocolError
from raftkafka.model.frozen import frozen
from raftkafka.model.lineage import Lineage

COMMAND_MAX_BYTES: Final = 1 << 20
ENTRY_MAX_BYTES: Final = COMMAND_MAX_BYTES + 1
"""A command and the byte for its type."""
_COMMANDS: Final = (COMMAND_REGULAR, COMMAND_NO_OP, COMMAND_VOTERS)
FRAME_MAX_BYTES: Final = 8 << 20
NUMBER_MAX: Final = (1 << 62) - 1


@frozen
class AppendEntries:
    """Entries from the leader, or a heartbeat if empty. `number` counts the leader's messages across all its terms."""

    term: int
    commit_index: int
    number: int
    previous_index: int
    previous_term: int
    entries: tuple[Entry, ...]


@frozen
class SnapshotChunk:
    """A piece of the leader's snapshot of `total` bytes, from byte `position`."""

    term: int
    commit_index: int
    number: int
    position: int
    total: int
    chunk: bytes

    @property
    def is_last(self) -> bool:
        return self.position + len(self.chunk) == self.total


@frozen
class Answer:
    """The answer to the `AppendEntries` or `SnapshotChunk` with this `number`.

    `success` means that all entries below `next_index` match and are durable. `reset` asks the leader to resume from
    `next_index`. With neither, the answer only shows that the follower is alive.
    """

    term: int
    number: int
    next_index: int
    success: bool
    reset: bool


@frozen
class VoteRequest:
    term: int
    last_index: int
    last_term: int


@frozen
class Vote:
    term: int


@frozen
class PreVoteRequest:
    """Asks whether the receiver would vote for the sender in `term`. It changes no term and no vote."""

    round: int
    term: int
    last_index: int
    last_term: int


@frozen
class PreVoteAnswer:
    """A voter's response to a pre-vote. `term` is the answering voter's own."""

    round: int
    term: int
    granted: bool


@frozen
class HigherTerm:
    """Tells a stale leader that a higher term exists."""

    term: int


@frozen
class VotersHint:
    """The newest voter set in the sender's log (`voters.encode`) and the index of its entry. It tells a node that
    missed the entry which nodes to dial, and does not affect any majority.

    With index 0, which no such entry has, `voters` contains only the sender and announces its address (`moves.Moves`).
    Older versions ignore index 0.
    """

    index: int
    voters: bytes


@frozen
class HistoryReport:
    """What the sender knows to be committed, and the spans of its journal. Sent only if `Link.compares_histories`."""

    committed: Lineage
    log: Lineage


Message = (
    AppendEntries
    | SnapshotChunk
    | Answer
    | VoteRequest
    | Vote
    | PreVoteRequest
    | PreVoteAnswer
    | HigherTerm
    | VotersHint
    | HistoryReport
)


_FORMATS: Final[dict[int, tuple[type[Message], list[type]]]] = {
    0: (AppendEntries, [int, int, int, int, int, list]),
    1: (SnapshotChunk, [int, int, int, int, int, bytes]),
    2: (Answer, [int, int, int, bool, bool]),
    3: (VoteRequest, [int, int, int]),
    4: (Vote, [int]),
    5: (PreVoteRequest, [int, int, int, int]),
    6: (PreVoteAnswer, [int, int, bool]),
    7: (HigherTerm, [int]),
    8: (VotersHint, [int, bytes]),
    9: (HistoryReport, [bytes, bytes]),
}
"""By message type: its class, and the types of its encoded fields."""
_TYPES: Final = {kind: number for number, (kind, _) in _FORMATS.items()}
_NAMES: Final = {kind: [each.name for each in dataclasses.fields(kind)] for kind in _TYPES}


def encode(message: Message) -> bytes:
    kind = type(message)
    fields = [getattr(message, name) for name in _NAMES[kind]]
    if isinstance(message, AppendEntries):
        fields[-1] = [[term, command] for command, _, term in message.entries]
    elif isinstance(message, HistoryReport):
        fields = [lineage.encode() for lineage in fields]
    return cbor.encode([_TYPES[kind], *fields])


def decode(frame: bytes) -> Message:
    """Decode a frame of at most FRAME_MAX_BYTES.

    Raises:
        ProtocolError: the frame is not a message, or a field has the wrong type or range.
    """
    value = cbor.decode(frame, size_max=FRAME_MAX_BYTES)
    if type(value) is not list or not value or type(value[0]) is not int:
        raise ProtocolError("not a Raft message")
    if value[0] not in _FORMATS:
        raise ProtocolError(f"unknown Raft message type {value[0]}")
    kind, shape = _FORMATS[value[0]]
    fields = value[1:]
    if [type(field) for field in fields] != shape:
        raise ProtocolError(f"malformed Raft message of type {value[0]}")
    if any(type(field) is int and not 0 <= field <= NUMBER_MAX for field in fields):
        raise ProtocolError(f"a number out of range in a Raft message of type {value[0]}")
    if kind is AppendEntries:
        fields[-1] = _entries(fields)
    elif kind is HistoryReport:
        fields = [_lineage(each) for each in fields]
    message = kind(**dict(zip(_NAMES[kind], fields, strict=True)))
    if isinstance(message, SnapshotChunk) and not 0 < len(message.chunk) <= message.total - message.position:
        raise ProtocolError("a snapshot chunk beyond the snapshot's end")
    if isinstance(message, Answer) and message.next_index < 1:
        raise ProtocolError("an answer below the log's first entry")
    return message


def _entries(fields: list[Any]) -> tuple[Entry, ...]:
    term, _, _, previous_index, previous_term, pairs = fields
    if len(pairs) > ENTRIES_MAX:
        raise ProtocolError(f"{len(pairs)} entries in one message")
    entries = []
    index, at_least = previous_index, previous_term
    for pair in pairs:
        index += 1
        entry = _entry(pair, index)
        # Terms never decrease along a log, and never exceed the sender's term.
        if not at_least <= entry[2] <= term:
            raise ProtocolError(f"entry {index} of term {entry[2]} between terms {at_least} and {term}")
        at_least = entry[2]
        entries.append(entry)
    return tuple(entries)


def _entry(pair: Any, index: int) -> Entry:
    if type(pair) is not list or [type(field) for field in pair] != [int, bytes]:
        raise ProtocolError("malformed entry")
    term, command = pair
    # A membership change or a version switch of the library is not part of this protocol.
    if not 1 <= len(command) <= ENTRY_MAX_BYTES or command[0] not in _COMMANDS:
        raise ProtocolError(f"malformed command in entry {index}")
    return command, index, term


def _lineage(encoded: bytes) -> Lineage:
    try:
        return Lineage.decode(encoded)
    except CorruptionError as error:
        raise ProtocolError(str(error)) from error
