"""The bytes of the files `log-state` and `log-state.copy`, and the choice between the two.

Each line is a CRC32C in eight hexadecimal digits, a space, and the JSON object that the checksum covers:

    version    1
    sequence   the number of this line. The numbers are consecutive, and continue when the file is rewritten.
    durable    the lines up to this number were durable when this one was written
    directory  the identity, `clean_epoch` and `journal`, if one of them has changed
    logs       by `<topic>-<partition>`, the fields of `LogState` that have changed, or null for a removed log

Ids are hexadecimal. A file begins with a snapshot, whose last line is the first with `directory`. A bad line ends the
file. It is damage if a later line says that it was durable, and otherwise a torn write.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import asdict
from sys import intern
from typing import Any, Final, NamedTuple

from crc32c import crc32c

from raftkafka.model.errors import CorruptionError, FileError, StartupError
from raftkafka.model.slices import pause
from raftkafka.ports.disk import Disk
from raftkafka.storage.directory.identity import DirectoryIdentity
from raftkafka.storage.directory.state import DirectoryState, ExpectedJournal, LogName, LogState, SegmentState
from raftkafka.storage.journal.voids import Void
from raftkafka.storage.replica.epochs import EpochEntry

STATE_FILES: Final = ("log-state", "log-state.copy")
VERSION: Final = 1
LOGS_PER_LINE: Final = 100
"""A line is encoded without a pause."""

_BLANK: Final = LogState()
_to_json: Final = json.JSONEncoder(separators=(",", ":"), default=bytes.hex).encode
_FROM_JSON: Final[Mapping[str, Callable[[Any], Any]]] = {
    "topic_id": bytes.fromhex,
    "voided_journal": bytes.fromhex,
    "epochs": lambda rows: tuple(map(EpochEntry._make, rows)),
    "segments": lambda rows: tuple(map(SegmentState._make, rows)),
    "voids": lambda rows: tuple(map(Void._make, rows)),
}

Change = tuple[LogName, LogState | None, LogState | None]
"""A log with its state before and after. None stands for a log that is not listed."""


class StoredState(NamedTuple):
    directory: DirectoryState
    logs: dict[LogName, LogState]
    sequence: int
    content: bytes
    """The valid lines."""


def encode_line(sequence: int, durable: int, directory: DirectoryState | None, changes: list[Change]) -> bytes:
    line: dict[str, object] = {"version": VERSION, "sequence": sequence, "durable": durable}
    if directory is not None:
        line["directory"] = directory._asdict() | {"identity": asdict(directory.identity)}
    line["logs"] = {f"{name[0]}-{name[1]}": _difference(before, after) for name, before, after in changes}
    text = _to_json(line).encode("ascii")
    return b"%08x %s\n" % (crc32c(text), text)


def _difference(before: LogState | None, after: LogState | None) -> dict[str, object] | None:
    if after is None:
        return None
    return {field: new for field, old, new in zip(LogState._fields, before or _BLANK, after, strict=True) if new != old}


def encode_snapshot(
    sequence: int, directory: DirectoryState, logs: Mapping[LogName, LogState], *, may_pause: bool = False
) -> bytes:
    """A whole file, whose last line has the number `sequence`."""
    changes: list[Change] = [(name, None, log) for name, log in logs.items()]
    starts = range(0, len(changes), LOGS_PER_LINE)
    lines = []
    for number, start in enumerate(starts, sequence - len(starts)):
        lines.append(encode_line(number, 0, None, changes[start : start + LOGS_PER_LINE]))
        if may_pause:
            pause()
    return b"".join([*lines, encode_line(sequence, sequence, directory, [])])


def decode(content: bytes, path: str) -> StoredState:
    """The state in one file.

    Raises:
        CorruptionError: the file lacks a line that was durable.
        StartupError: a later release wrote it.
    """
    logs: dict[str, dict[str, Any]] = {}
    directory, sequence, size, has_ended = None, 0, 0, False
    for text in content.split(b"\n")[:-1]:
        line = _checked(text, path)
        if line is None:
            has_ended = True
        elif has_ended or (size and line["sequence"] != sequence + 1):
            has_ended = True
            if line["durable"] > sequence:
                raise CorruptionError(f"{path} is damaged at position {size}")
        else:
            directory, sequence = line.get("directory", directory), line["sequence"]
            size += len(text) + 1
            _apply(logs, line["logs"])
    if directory is None:
        raise CorruptionError(f"{path} is damaged at position {size}")
    return StoredState(_directory(directory), dict(map(_log, logs.items())), sequence, content[:size])


def _checked(text: bytes, path: str) -> Any:
    checksum, _, fields = text.partition(b" ")
    if not fields or checksum != b"%08x" % crc32c(fields):
        return None
    line = json.loads(fields)
    if line["version"] != VERSION:
        raise StartupError(f"{path} has version {line['version']}: start the release that wrote it")
    return line


def _apply(logs: dict[str, dict[str, Any]], changes: Mapping[str, dict[str, Any] | None]) -> None:
    for name, fields in changes.items():
        if fields is None:
            logs.pop(name, None)
        else:
            logs.setdefault(name, {}).update(fields)


def _directory(fields: dict[str, Any]) -> DirectoryState:
    identity, journal = fields["identity"], fields["journal"]
    identity["directory_id"] = bytes.fromhex(identity["directory_id"])
    return DirectoryState(
        identity=DirectoryIdentity(**identity),
        clean_epoch=fields["clean_epoch"],
        journal=None if journal is None else ExpectedJournal(bytes.fromhex(journal[0]), *journal[1:]),
    )


def _log(row: tuple[str, dict[str, Any]]) -> tuple[LogName, LogState]:
    name, fields = row
    for field, convert in _FROM_JSON.items():
        if fields.get(field) is not None:
            fields[field] = convert(fields[field])
    topic, _, partition = name.rpartition("-")
    return (intern(topic), int(partition)), LogState(**fields)


def read_state(disk: Disk, directory: str) -> StoredState | None:
    """The newer of the valid copies, or None if the directory has no state file. It changes nothing.

    Raises:
        CorruptionError, FileError: neither copy can be used.
        StartupError: as `decode`.
        StorageError: the device failed.
    """
    valid: list[StoredState] = []
    errors: list[CorruptionError | FileError] = []
    for path in filter(disk.exists, [f"{directory}/{name}" for name in STATE_FILES]):
        try:
            content = disk.read_file(path)
            if not valid or content != valid[0].content:
                valid.append(decode(content, path))
        except (CorruptionError, FileError) as error:
            errors.append(error)
    if errors and not valid:
        raise errors[0]
    return max(valid, key=lambda each: each.sequence, default=None)
