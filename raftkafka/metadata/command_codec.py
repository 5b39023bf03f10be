"""The bytes of commands: a Raft entry of the metadata log is a CBOR array of them, a command `[type, version, field, ...]`.

Pure. Types and versions are never given a second meaning. A node that does not know one stops rather than guess, because skipping it
would let its image differ.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from raftkafka.metadata.command_types import TYPES
from raftkafka.metadata.commands import ChangeKafkaNodes, ChangePartition, Command, NoteTime, RegisterBroker
from raftkafka.metadata.znodes import commands as znodes
from raftkafka.model.api.broker_lifecycle import IsrMember
from raftkafka.model.encoding import cbor
from raftkafka.model.encoding.cbor_windows import decode_in_slices
from raftkafka.model.encoding.fields import SessionId
from raftkafka.model.encoding.shape import BOOL, BYTES, INT64, STRING_MAX_CHARS, Field, Shape, array, field_of, nullable
from raftkafka.model.errors import CorruptionError, ProtocolError, RaftKafkaError
from raftkafka.model.ids import TimestampMs
from raftkafka.model.slices import sliced

ENTRY_BYTES_MAX: Final = 1 << 20
"""The maximum size of a Raft entry, see `ports.consensus.Consensus.propose`."""

ENTRY_COMMANDS_MAX: Final = 500
"""Maximum commands per new Raft entry. The listeners of the image take all its changes in one turn."""

COMMAND_BYTES_MAX: Final = ENTRY_BYTES_MAX - 16
"""The rest of an entry is for its header and its time."""

_DECODED_BYTES_MAX: Final = 16 << 20
_MALFORMED: Final = (ProtocolError, ValueError, TypeError, IndexError, KeyError, AttributeError)


class UnstorableError(RaftKafkaError):
    """A command that must not be proposed. The message quotes none of its values."""


class UnknownCommandError(RaftKafkaError):
    """A command that this version does not know: the node has to be upgraded before it may go on."""


def encode(commands: Iterable[Command]) -> bytes:
    """The bytes of one Raft entry, whatever its size; about 50 for a ChangePartition. May pause."""
    return b"".join(cbor.encode_in_pieces([_packed(command) for command in commands]))


def encode_checked(command: Command) -> bytes:
    """The bytes of a command for `entries_of`, once they have been read back. May pause.

    Raises:
        UnstorableError: the command exceeds an entry, or a node of this or an earlier release would not read it as it is.
    """
    name = type(command).__name__
    try:
        item = _encoded(command)
        if len(item) > COMMAND_BYTES_MAX:
            raise UnstorableError(f"{name} takes {len(item)} bytes, and the limit is {COMMAND_BYTES_MAX}")
        read = _unpacked(decode_in_slices(item, size_max=COMMAND_BYTES_MAX))
    except (*_MALFORMED, OverflowError) as error:
        raise UnstorableError(f"{name} has a value that its format cannot hold") from error
    # The bytes decide, because a list and a tuple of the same items are not equal.
    if read != command and _encoded(read) != item:
        raise UnstorableError(
            f"{name} has a number beyond 64 bits or a text of more than {STRING_MAX_CHARS} characters"
        )
    return item


def _encoded(command: Command) -> bytes:
    return b"".join(cbor.encode_in_pieces(_packed(command)))


def entries_of(items: Iterable[bytes], *, time_ms: TimestampMs | None = None) -> Iterator[bytes]:
    """Split encoded commands into Raft entries by ENTRY_BYTES_MAX and ENTRY_COMMANDS_MAX. Each entry starts with the time.

    Each command leaves the image consistent, so the list may be split anywhere.
    """
    front = [] if time_ms is None else [cbor.encode(_packed(NoteTime(time_ms=time_ms)))]
    empty = sum(map(len, front))
    entry, size = [*front], empty
    for item in sliced(items):
        full = size + len(item) + _ARRAY_HEADER_BYTES > ENTRY_BYTES_MAX or len(entry) >= ENTRY_COMMANDS_MAX
        if full and len(entry) > len(front):
            yield _joined(entry)
            entry, size = [*front], empty
        entry.append(item)
        size += len(item)
    if len(entry) > len(front):
        yield _joined(entry)


_ARRAY_HEADER_BYTES: Final = 3


def _joined(items: list[bytes]) -> bytes:
    """A CBOR array of items that are encoded already (RFC 8949, 3: major type 4, a length of two bytes)."""
    return b"\x99" + len(items).to_bytes(2, "big") + b"".join(items)


def _packed(command: Command) -> list[object]:
    number, codec = _NUMBERS[type(command)]
    return [number, VERSION, *codec.encode(command)]


def decode(entry: bytes | memoryview) -> tuple[Command, ...]:
    """The commands of one Raft entry.

    Raises:
        UnknownCommandError: a newer version wrote it.
        CorruptionError: the entry is malformed.
    """
    try:
        items = cbor.decode(entry, size_max=_DECODED_BYTES_MAX)
        return tuple([_unpacked(item) for item in sliced(items)])
    except _MALFORMED as error:
        raise CorruptionError(f"a metadata entry of {len(entry)} bytes is malformed: {error}") from error


def _unpacked(item: Any) -> Command:
    number, version, *fields = item
    if type(number) is not int or type(version) is not int:
        raise TypeError("the type and the version of a command must be integers")
    if number not in COMMANDS or version != VERSION:
        raise UnknownCommandError(
            f"metadata command type {number} version {version} is unknown here: upgrade this node"
        )
    command: Command = COMMANDS[number].decode(fields)
    return command


def _shape_of(command: type[Any], **by_hand: Field) -> Shape[Any]:
    """A shape without range checks: rejecting a value would stop every node that replays the log."""
    return Shape(command, any_number=True, **by_hand)


class _RegisterBroker:
    """The feature levels come last, one field each."""

    _shape: Final = _shape_of(RegisterBroker, directories=array(BYTES))

    def encode(self, command: RegisterBroker) -> list[object]:
        *fields, levels = self._shape.encode(command)
        return [*fields, *levels]  # type: ignore[misc]

    def decode(self, fields: Any) -> RegisterBroker:
        command: RegisterBroker = self._shape.decode([*fields[:-2], fields[-2:]])
        return command


class _ChangeZnodes:
    encode = staticmethod(znodes.pack_change)

    def decode(self, fields: Any) -> znodes.ChangeZnodes:
        return znodes.unpack_change(*fields)


class _ChangeKafkaNodes:
    """The fields of its ChangeZnodes come first."""

    def encode(self, command: ChangeKafkaNodes) -> list[object]:
        effects = [_packed(effect) for effect in command.effects]
        place = (command.stored, command.refused, command.refused_at, command.rendered_at)
        return [*znodes.pack_change(command.change), effects, *place]

    def decode(self, fields: Any) -> ChangeKafkaNodes:
        *change, effects, stored, refused, refused_at, rendered_at = fields
        return ChangeKafkaNodes(
            change=znodes.unpack_change(*change),
            effects=tuple([_unpacked(effect) for effect in effects]),
            stored=BOOL.decode(stored),
            refused=INT64.decode(refused),
            refused_at=INT64.decode(refused_at),
            rendered_at=INT64.decode(rendered_at),
        )


def _flat_isr() -> Field:
    """Members as `[node id, broker epoch, node id, ...]`."""
    member = _shape_of(IsrMember)

    def decode(value: Any) -> tuple[IsrMember, ...]:
        return tuple([member.decode([*each]) for each in zip(value[::2], value[1::2], strict=True)])

    return nullable(Field("isr", lambda isr: [field for each in isr for field in member.encode(each)], decode))


VERSION: Final = 1
"""The version of every command so far."""

_BY_HAND: Final[Mapping[type, Any]] = {
    RegisterBroker: _RegisterBroker(),
    ChangePartition: _shape_of(ChangePartition, isr=_flat_isr()),
    znodes.CreateZkSession: _shape_of(znodes.CreateZkSession, session_id=field_of(SessionId)),
    znodes.MoveZkSession: _shape_of(znodes.MoveZkSession, session_id=field_of(SessionId)),
    znodes.EndZkSession: _shape_of(znodes.EndZkSession, session_id=field_of(SessionId)),
    znodes.ChangeZnodes: _ChangeZnodes(),
    ChangeKafkaNodes: _ChangeKafkaNodes(),
}

COMMANDS: Final[Mapping[int, Any]] = {number: _BY_HAND.get(of) or _shape_of(of) for number, of in TYPES.items()}
"""The codec of each type of command."""

_NUMBERS: Final = {of: (number, COMMANDS[number]) for number, of in TYPES.items()}
