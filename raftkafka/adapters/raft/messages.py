"""Raft messages and their encoding.

Layer 4. A message is a CBOR array: its type, then its fields in the order below. Invariant: a message from `decode` has
the right types, non-negative numbers and consecutive entries, so callers need not check them again.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from raftkafka.adapters.raft.library import COMMAND_NO_OP, COMMAND_REGULAR, COMMAND_VOTERS, ENTRIES_MAX, Entry
from raftkafka.model import cbor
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


def encode(message: Message) -> bytes:
    match message:
        case AppendEntries():
            entries = [[entry[2], entry[0]] for entry in message.entries]
            fields = [0, message.term, message.commit_index, message.number, message.previous_index]
            return cbor.encode([*fields, message.previous_term, entries])
        case SnapshotChunk():
            fields = [1, message.term, message.commit_index, message.number, message.position]
            return cbor.encode([*fields, message.total, message.chunk])
        case Answer():
            fields = [2, message.term, message.number, message.next_index]
            return cbor.encode([*fields, message.success, message.reset])
        case VoteRequest():
            return cbor.encode([3, message.term, message.last_index, message.last_term])
        case Vote():
            return cbor.encode([4, message.term])
        case PreVoteRequest():
            return cbor.encode([5, message.round, message.term, message.last_index, message.last_term])
        case PreVoteAnswer():
            return cbor.encode([6, message.round, message.term, message.granted])
        case HigherTerm():
            return cbor.encode([7, message.term])
        case VotersHint():
            return cbor.encode([8, message.index, message.voters])
        case HistoryReport():
            return cbor.encode([9, message.committed.encode(), message.log.encode()])


def decode(frame: bytes) -> Message:
    """Decode a frame of at most FRAME_MAX_BYTES.

    Raises:
        ProtocolError: the frame is not a message, or a field has the wrong type or range.
    """
    value = cbor.decode(frame, size_max=FRAME_MAX_BYTES)
    if type(value) is not list or not value or type(value[0]) is not int:
        raise ProtocolError("not a Raft message")
    decoder = _DECODERS.get(value[0])
    if decoder is None:
        raise ProtocolError(f"unknown Raft message type {value[0]}")
    shape, build = decoder
    fields = value[1:]
    if [type(field) for field in fields] != shape:
        raise ProtocolError(f"malformed Raft message of type {value[0]}")
    if any(type(field) is int and not 0 <= field <= NUMBER_MAX for field in fields):
        raise ProtocolError(f"a number out of range in a Raft message of type {value[0]}")
    return build(fields)


def _append_entries(fields: list[Any]) -> Message:
    term, commit_index, number, previous_index, previous_term, pairs = fields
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
    return AppendEntries(
        term=term,
        commit_index=commit_index,
        number=number,
        previous_index=previous_index,
        previous_term=previous_term,
        entries=tuple(entries),
    )


def _entry(pair: Any, index: int) -> Entry:
    if type(pair) is not list or [type(field) for field in pair] != [int, bytes]:
        raise ProtocolError("malformed entry")
    term, command = pair
    # A membership change or a version switch of the library is not part of this protocol.
    if not 1 <= len(command) <= ENTRY_MAX_BYTES or command[0] not in _COMMANDS:
        raise ProtocolError(f"malformed command in entry {index}")
    return command, index, term


def _snapshot_chunk(fields: list[Any]) -> Message:
    term, commit_index, number, position, total, chunk = fields
    if position + len(chunk) > total or not chunk:
        raise ProtocolError("a snapshot chunk beyond the snapshot's end")
    return SnapshotChunk(
        term=term, commit_index=commit_index, number=number, position=position, total=total, chunk=chunk
    )


def _answer(fields: list[Any]) -> Message:
    term, number, next_index, success, reset = fields
    if next_index < 1:
        raise ProtocolError("an answer below the log's first entry")
    return Answer(term=term, number=number, next_index=next_index, success=success, reset=reset)


def _history_report(fields: list[Any]) -> Message:
    try:
        return HistoryReport(committed=Lineage.decode(fields[0]), log=Lineage.decode(fields[1]))
    except CorruptionError as error:
        raise ProtocolError(str(error)) from error


_DECODERS: Final[dict[int, tuple[list[type], Callable[[list[Any]], Message]]]] = {
    0: ([int, int, int, int, int, list], _append_entries),
    1: ([int, int, int, int, int, bytes], _snapshot_chunk),
    2: ([int, int, int, bool, bool], _answer),
    3: ([int, int, int], lambda fields: VoteRequest(term=fields[0], last_index=fields[1], last_term=fields[2])),
    4: ([int], lambda fields: Vote(term=fields[0])),
    5: (
        [int, int, int, int],
        lambda fields: PreVoteRequest(round=fields[0], term=fields[1], last_index=fields[2], last_term=fields[3]),
    ),
    6: ([int, int, bool], lambda fields: PreVoteAnswer(round=fields[0], term=fields[1], granted=fields[2])),
    7: ([int], lambda fields: HigherTerm(term=fields[0])),
    8: ([int, bytes], lambda fields: VotersHint(index=fields[0], voters=fields[1])),
    9: ([bytes, bytes], _history_report),
}
