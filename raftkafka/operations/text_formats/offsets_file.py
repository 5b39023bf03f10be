"""Reads group offsets from CSV, as written by `--export` or saved by a spreadsheet.

Kafka's format is `topic,partition,offset` without a header. Headers, other separators and byte-order marks are detected
automatically. Invariant: an ambiguous number is refused, never guessed.
"""

from __future__ import annotations

import csv
import io
import re
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

import click

from raftkafka._input_files import CSV_MARKS, parse_list
from raftkafka.client.types import TopicPartition
from raftkafka.model.frozen import frozen
from raftkafka.model.text_files import decode
from raftkafka.model.topics import why_illegal

PARTITION_MAX: Final = (1 << 31) - 1
INT64_MAX: Final = (1 << 63) - 1

_SEPARATORS: Final = "\t;,"
"""In the order of preference: names contain none of them, but numbers may contain commas."""
_SAMPLE_MAX: Final = 8_192
_SEPARATOR_LINE: Final = re.compile(r"\A *sep=([,;\t]) *(?=[\r\n])")
"""The first line of a file that tells Excel its separator."""
_WHOLE: Final = re.compile(r"0*\d{1,19}", re.ASCII)
_DECIMALS: Final = re.compile(r"(?<=\d)[.,]00?")
"""The fraction of an integer written as `5.0`. Three zeros could follow a thousands separator."""
FORMULA: Final = re.compile(r"^[' ]*[=+\-@\t\r\n]")
"""A cell that gets an apostrophe, which makes it text in a spreadsheet. The console's CSV has the same pattern.

It also matches its own result, so that a reader knows which apostrophe to remove.
"""
_OFFSET_NAMES: Final = ("offset", "newoffset", "currentoffset")


@frozen
class _Columns:
    """Where the cells of a row are; `group` is None where rows have no group."""

    topic: int
    partition: int
    offset: int
    group: int | None = None


def whole_number(text: str, most: int) -> int | None:
    """Parse an integer from 0 to `most`, or return None. Plain int() raises for thousands of digits."""
    found = int(text) if len(text) < 100 and _WHOLE.fullmatch(text) else -1
    return found if 0 <= found <= most else None


def read_offsets(file: Path, group_id: str) -> dict[TopicPartition, int]:
    """A CSV file with `topic,partition,offset` lines, or with the group before them, as `--export` writes it.

    A header may name the columns, in any order and among others, as in the output of `rk group describe`.

    Raises:
        BadParameter: a line cannot be read or contradicts another, or the file holds none for this group.
    """
    return parse_list(file, lambda content: _offsets_in(content, file, group_id), marks=CSV_MARKS)


def _offsets_in(content: bytes, file: Path, group_id: str) -> dict[TopicPartition, int]:
    try:
        decoded = decode(content)
    except ValueError as error:
        raise _unreadable(f"{file}: {error}") from error
    found: dict[TopicPartition, int] = {}
    columns: _Columns | None = None
    for line, row in _exported_rows(decoded.text, group_id) or _without_title(list(_rows(file, decoded.text))):
        if columns is None:
            columns = _named(row)
            if columns is not None or _is_foreign_header(row):
                continue
        at = columns or _by_count(row)
        group, topic, partition, offset = _cells(f"{file}:{line}", row, at, group_id)
        if decoded.is_guessed("".join(row)):
            raise _unreadable(f"{file}:{decoded.first_foreign_line()}: this line is not in UTF-8: save as 'CSV UTF-8'")
        if (illegal := why_illegal(topic)) is not None:
            raise _unreadable(f"{file}:{line}: {illegal}")
        if group == group_id and (earlier := found.setdefault(TopicPartition(topic, partition), offset)) != offset:
            raise _unreadable(f"{file}:{line}: {topic}-{partition} has two offsets, {earlier} and {offset}")
    if not found:
        raise _unreadable(f"{file} holds no offsets of group {group_id!r}")
    return found


def write_offsets(group_id: str, offsets: Iterable[tuple[TopicPartition, int]], *, with_group: bool) -> str:
    """The inverse of `read_offsets`."""
    text = io.StringIO()
    # The module does not quote a carriage return, the other separators of spreadsheets, or a byte-order mark.
    is_odd = with_group and any(each in group_id for each in "\r;\t\ufeff")
    writer = csv.writer(text, lineterminator="\n", quoting=csv.QUOTE_NONNUMERIC if is_odd else csv.QUOTE_MINIMAL)
    for each, offset in offsets:
        names = [group_id, each.topic] if with_group else [each.topic]
        writer.writerow([*map(_as_text, names), each.partition, offset])
    return text.getvalue()


def print_offsets(group_id: str, offsets: Mapping[TopicPartition, int], *, with_group: bool) -> None:
    """Print UTF-8 in every locale, because an escape would be read as part of the name."""
    sys.stdout.flush()
    sys.stdout.buffer.write(write_offsets(group_id, sorted(offsets.items()), with_group=with_group).encode())


def _as_text(name: str) -> str:
    return f"'{name}" if FORMULA.match(name) else name


def _name_in(cell: str) -> str:
    return cell.removeprefix("'") if FORMULA.match(cell) else cell


def _exported_rows(text: str, group_id: str) -> list[tuple[int, list[str]]]:
    """The rows of a file that has exactly the form of an export with groups; otherwise none.

    A group's id may hold any character, so nothing is guessed here. Ids keep their spaces if one is `group_id` with them.
    """
    reader = csv.reader(io.StringIO(text, newline=""), strict=True)
    rows = []
    try:
        for cells in filter(None, reader):
            row = [*map(_name_in, cells)]
            if len(row) != 4 or why_illegal(row[1]) is not None or not all(map(_WHOLE.fullmatch, row[2:])):
                return []
            rows.append((reader.line_num, row))
    except csv.Error:
        return []
    if any(row[0] == group_id for _, row in rows):
        return rows
    return [(line, [row[0].strip() or row[0], *row[1:]]) for line, row in rows]


def _rows(file: Path, text: str) -> Iterator[tuple[int, list[str]]]:
    """Rows with a cell that is not empty, and the lines on which they end."""
    lines = io.StringIO(_SEPARATOR_LINE.sub("", text), newline="")
    reader = csv.reader(lines, delimiter=_separator(text), strict=True, skipinitialspace=True)
    try:
        for row in reader:
            cells = [_name_in(cell.strip()) for cell in row]
            if any(cells):
                yield reader.line_num, cells
    except csv.Error as error:
        raise _unreadable(f"{file}:{reader.line_num}: {error}") from error


def _separator(text: str) -> str:
    """Unless the file tells it, sniff the header or else the first row: titles and notes defeat the sniffer."""
    if told := _SEPARATOR_LINE.match(text):
        return told[1]
    rows = [line for line in text[:_SAMPLE_MAX].splitlines() if sum(map(line.count, _SEPARATORS)) > 1]
    headers = [row for row in rows if _named(re.split(f"[{_SEPARATORS}]", row))]
    sniffer = csv.Sniffer()
    sniffer.preferred = list(_SEPARATORS)
    return sniffer.sniff([*headers, *rows, ",,"][0], _SEPARATORS).delimiter


def _without_title(rows: Sequence[tuple[int, list[str]]]) -> Sequence[tuple[int, list[str]]]:
    """Rows from the header on, if there is one that names the columns."""
    for at, (_, row) in enumerate(rows):
        if _named(row) is not None:
            return rows[at:]
        if sum(map(bool, row)) > 1:
            break
    return rows


def _named(row: Sequence[str]) -> _Columns | None:
    """The columns that a header names; None for another row."""
    names = [re.sub(r"[^a-z]", "", cell.lower()) for cell in row]
    offsets = [name for name in _OFFSET_NAMES if name in names]
    if not ("topic" in names and "partition" in names and offsets):
        return None
    return _Columns(
        topic=names.index("topic"),
        partition=names.index("partition"),
        offset=names.index(offsets[0]),
        group=names.index("group") if "group" in names else None,
    )


def _is_foreign_header(row: Sequence[str]) -> bool:
    """Detect a header in another language: it has no digits in the numeric columns."""
    return len(row) in (3, 4) and all(row) and not any(char.isdigit() for cell in row[-2:] for char in cell)


def _by_count(row: Sequence[str]) -> _Columns:
    used = max([at + 1 for at, cell in enumerate(row) if cell])
    return _Columns(topic=1, partition=2, offset=3, group=0) if used == 4 else _Columns(topic=0, partition=1, offset=2)


def _cells(place: str, row: Sequence[str], at: _Columns, group_id: str) -> tuple[str, str, int, int]:
    """Group, topic, partition and offset of a row; raises BadParameter."""
    used = [each for each in (at.group, at.topic, at.partition, at.offset) if each is not None]
    if len(row) <= max(used) or not all(row[each] for each in used):
        raise _unreadable(f"{place}: not topic,partition,offset: {','.join(row)[:80]!r}")
    return (
        group_id if at.group is None else row[at.group],
        row[at.topic],
        _number(place, "partition", row[at.partition], PARTITION_MAX),
        _number(place, "offset", row[at.offset], INT64_MAX),
    )


def _number(place: str, name: str, cell: str, most: int) -> int:
    decimals = _DECIMALS.search(cell)
    found = whole_number(cell[: decimals.start()] if decimals and decimals.end() == len(cell) else cell, most)
    if found is None:
        raise _unreadable(
            f"{place}: not topic,partition,offset: the {name} {cell[:40]!r} is not a whole number in plain digits; in a spreadsheet, "
            "format the column as a number without decimals and separators"
        )
    return found


def _unreadable(reason: str) -> click.BadParameter:
    return click.BadParameter(reason, param_hint="--from-file")
