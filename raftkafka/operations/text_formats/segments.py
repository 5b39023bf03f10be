"""Finds, reads, dumps and verifies segment files for `rk log` and `kafka-dump-log.sh`.

The checks are in `storage.segment.inspection`.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from raftkafka._input_files import BULK, mapped, read_bounded
from raftkafka.model.errors import ApiError, ConfigurationError, CorruptionError
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from raftkafka.operations.offline.journal_gaps import journal_gaps
from raftkafka.operations.terminal.output import as_json, line, say
from raftkafka.operations.text_formats.transactions import aborted_rows, marker, producer_rows, state_texts
from raftkafka.record.compression import CODECS
from raftkafka.record.header import BatchHeader
from raftkafka.record.iterate import Record, decode_records
from raftkafka.storage.segment import inspection
from raftkafka.storage.segment.inspection import Damage, Seen

_NAMES: Final = {code: name for name, code in CODECS.items()}
_ROWS: Final = {".txnindex": aborted_rows, ".snapshot": producer_rows}
_SUFFIXES: Final = (".log", ".index", ".timeindex", *_ROWS)
INT32_MAX: Final = (1 << 31) - 1
"""Sequences wrap to 0 after this value."""

PROBLEMS_MAX: Final = 100
"""Per segment, to limit the output for a badly damaged file."""


@dataclass(slots=True)
class Checked:
    path: str
    batches: int = 0
    records: int = 0
    bytes: int = 0
    problems: list[tuple[str, int | None, str]] = field(default_factory=list)
    undecodable: list[tuple[int, str]] = field(default_factory=list)
    """Position and defect of the batches whose checksum is right, so that their producer sent them this way."""


def segments_of(path: str) -> list[str]:
    """The segment that a path names, or those in a directory, in order."""
    if not os.path.isdir(path):
        base_offset_of(path, wanted=(".log",))
        return [path]
    found = sorted(each.path for each in os.scandir(path) if each.name.endswith(".log") and each.name[:-4].isdecimal())
    if not found:
        raise ConfigurationError(f"{path}: there is no segment in this directory")
    return found


def base_offset_of(path: str, *, wanted: tuple[str, ...] = _SUFFIXES) -> int:
    """The offset in a segment's file name. Raises ConfigurationError for other names."""
    name, suffix = os.path.splitext(os.path.basename(path))
    if suffix not in wanted or not name.isdecimal() or len(name) > 20:
        raise ConfigurationError(f"{path}: the name of a segment is an offset and {' or '.join(wanted)}")
    return int(name)


def told_gaps(paths: Iterable[str]) -> dict[str, int]:
    """Print on stderr what the write journal says about these files. Return the `gap_at` of those that have one."""
    gaps = journal_gaps(paths)
    for each in gaps:
        say(f"{each.file}: {each.text}")
    return {each.file: each.position for each in gaps if each.position is not None}


def _is_damage(each: Seen | Damage, gap_at: int | None) -> bool:
    return each.problem is not None and (gap_at is None or each.position < gap_at)


def verified(path: str, *, deep: bool, gap_at: int | None = None) -> Checked:
    """Check a segment and the indexes beside it.

    `gap_at` is the position from which a replay of the journal would change the segment. The bytes from there on and
    the indexes can be judged only after that replay.
    """
    base_offset = base_offset_of(path, wanted=(".log",))
    checked, seen = Checked(path), list[Seen]()
    with mapped(path) as content:
        checked.bytes = len(content)
        for each in inspection.batches(content, base_offset=base_offset):
            problem = each.problem
            if isinstance(each, Seen):
                seen.append(each)
                checked.batches += 1
                checked.records += each.header.records_count
                defect = inspection.records_problem(content, each) if problem is None and deep else None
                if defect is not None and len(checked.undecodable) < PROBLEMS_MAX:
                    checked.undecodable.append((each.position, defect))
            if problem is not None and _is_damage(each, gap_at) and len(checked.problems) < PROBLEMS_MAX:
                checked.problems.append((path, each.position, problem))
    for suffix, problems_of in (
        (".index", inspection.offset_index_problems),
        (".timeindex", inspection.time_index_problems),
    ):
        index = path.removesuffix(".log") + suffix
        if gap_at is None and os.path.exists(index):
            for text in problems_of(read_bounded(index, BULK), seen, base_offset=base_offset):
                if len(checked.problems) < PROBLEMS_MAX:
                    checked.problems.append((index, None, text))
    return checked


@dataclass(frozen=True, slots=True)
class Dump:
    """One file as text or JSON. `offset` and `most` choose batches of a `.log`. `gap_at` is as in `verified`."""

    path: str
    deep: bool
    offset: int | None
    most: int | None
    json: bool
    gap_at: int | None = None

    def show(self) -> bool:
        """Print the file. Return False if it is damaged."""
        base_offset = base_offset_of(self.path)
        if not self.json:
            line(f"Dumping {self.path}")
            line(f"Starting offset: {base_offset}")
        if (rows_of := _ROWS.get(os.path.splitext(self.path)[1])) is not None:
            return self._show_rows(rows_of(self.path, read_bounded(self.path, BULK)))
        if not self.path.endswith(".log"):
            self._show_index(base_offset)
            return True
        with mapped(self.path) as content:
            return self._show_batches(content, base_offset)

    def _show_rows(self, rows: Iterator[dict[str, Any]]) -> bool:
        try:
            for row in rows:
                if self.json:
                    as_json(row)
                else:
                    line(text_of(row))
        except CorruptionError as error:
            self._entry({"problem": str(error)})
            return False
        return True

    def _show_index(self, base_offset: int) -> None:
        content = read_bounded(self.path, BULK)
        if self.path.endswith(".timeindex"):
            for timestamp, relative in inspection.time_entries(content):
                self._entry({"timestamp": timestamp, "offset": base_offset + relative})
        else:
            for relative, position in inspection.offset_entries(content):
                self._entry({"offset": base_offset + relative, "position": position})

    def _entry(self, values: dict[str, Any]) -> None:
        if self.json:
            as_json(values)
        else:
            line(" ".join(f"{name}: {value}" for name, value in values.items()))

    def _show_batches(self, content: memoryview, base_offset: int) -> bool:
        shown, sound = 0, True
        for each in inspection.batches(content, base_offset=base_offset):
            if isinstance(each, Damage):
                sound = sound and not _is_damage(each, self.gap_at)
                self._entry({"position": each.position, "problem": each.problem})
                continue
            if self.offset is not None and each.header.last_offset < self.offset:
                continue
            if shown == self.most:
                break
            shown += 1
            sound = sound and not _is_damage(each, self.gap_at)
            self._show_batch(content, each)
        return sound

    def _show_batch(self, content: memoryview, seen: Seen) -> None:
        records: list[Record] = []
        problem = seen.problem
        values = batch_fields(seen, valid=problem is None)
        if self.deep and problem is None:
            try:
                records = decode_records(content, seen.position)
            except (CorruptionError, ApiError) as error:
                values["undecodable"] = str(error)  # not damage: the checksum is right
        if problem is not None:
            values["problem"] = problem
        shown = [self._record(each, seen.header) for each in records]
        if self.json:
            as_json({**values, "records": shown} if self.deep else values)
            return
        line(java_text(values))
        for record in shown:
            line(f"| {java_text(record)}")

    def _record(self, record: Record, header: BatchHeader) -> dict[str, Any]:
        told = record_fields(record, header)
        if header.is_control:
            return told | ({"key": None, "payload": None} if self.json else {}) | marker(record)
        told["key"] = None if record.key is None else record.key.decode(errors="replace")
        told["payload"] = None if record.value is None else record.value.decode(errors="replace")
        topic = os.path.basename(os.path.dirname(os.path.abspath(self.path))).rpartition("-")[0]
        return told | state_texts(record) if topic == TRANSACTIONS_TOPIC else told


def batch_fields(seen: Seen, *, valid: bool) -> dict[str, Any]:
    """Uses the field names of Kafka's DumpLogSegments."""
    header = seen.header
    numbered = header.producer_id >= 0 and header.base_sequence >= 0
    return {
        "baseOffset": header.base_offset,
        "lastOffset": header.last_offset,
        "count": header.records_count,
        "baseSequence": header.base_sequence,
        "lastSequence": (header.base_sequence + header.last_offset_delta) & INT32_MAX if numbered else -1,
        "producerId": header.producer_id,
        "producerEpoch": header.producer_epoch,
        "partitionLeaderEpoch": header.partition_leader_epoch,
        "isTransactional": header.is_transactional,
        "isControl": header.is_control,
        "position": seen.position,
        _time(header): header.max_timestamp,
        "size": header.batch_size,
        "magic": header.magic,
        "compresscodec": _NAMES.get(header.compression, f"unknown ({header.compression})"),
        "crc": header.crc,
        "isvalid": valid,
    }


def record_fields(record: Record, header: BatchHeader) -> dict[str, Any]:
    numbered = header.base_sequence >= 0
    return {
        "offset": record.offset,
        _time(header): record.timestamp_ms,
        "keySize": -1 if record.key is None else len(record.key),
        "valueSize": -1 if record.value is None else len(record.value),
        "sequence": (header.base_sequence + record.offset - header.base_offset) & INT32_MAX if numbered else -1,
        "headerKeys": [name for name, _ in record.headers],
    }


def _time(header: BatchHeader) -> str:
    return "LogAppendTime" if header.has_log_append_time else "CreateTime"


def text_of(row: Mapping[str, Any]) -> str:
    """A row of a `.txnindex` or `.snapshot` as Kafka's tool prints it."""
    optional = "currentTxnFirstOffset"
    if optional in row:
        offset = row[optional]
        row = {**row, optional: "OptionalLong.empty" if offset is None else f"OptionalLong[{offset}]"}
    return " ".join([f"{name}: {value}" for name, value in row.items()])


def java_text(fields: Mapping[str, Any]) -> str:
    """The fields of a batch or a record as Kafka's tool prints them."""
    return " ".join([f"{name}: {_java(value)}" for name, value in fields.items()])


def _java(value: object) -> object:
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, list):
        return f"[{','.join(map(str, value))}]"
    return "null" if value is None else value
