"""Files that the command line reads: any content either parses correctly or gives a clear one-line error."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click
import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.client.types import TopicPartition
from raftkafka.operations.text_formats.offsets_file import read_offsets
from raftkafka.operations.text_formats.reassignments import (
    FormatError,
    as_file,
    parse_moves,
    parse_offsets,
    parse_partitions,
    parse_topics,
)
from raftkafka.operations.text_formats.reset_scope import datetime_ms, duration_ms, scope_of

ID_MAX = (1 << 31) - 1
OFFSET_MAX = (1 << 63) - 1
TEXTS = st.sampled_from(["t", "t", "u", "", "any", "0", "\ud800", "\0", "a b", "\u0661"])
NUMBERS = st.sampled_from([0, 0, 1, 2, -1, -2, ID_MAX, 1 << 31, OFFSET_MAX, 1 << 63, 1.0, True])
ANYTHING: st.SearchStrategy[Any] = st.recursive(
    st.none() | NUMBERS | TEXTS,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(TEXTS, inner, max_size=2),
    max_leaves=5,
)


def some(fields: dict[str, st.SearchStrategy[Any]]) -> st.SearchStrategy[Any]:
    return st.fixed_dictionaries(fields) | st.fixed_dictionaries({}, optional=fields) | ANYTHING


ENTRIES = some(
    {
        "topic": TEXTS | ANYTHING,
        "partition": NUMBERS | ANYTHING,
        "replicas": st.lists(NUMBERS, max_size=3) | ANYTHING,
        "offset": NUMBERS | ANYTHING,
    }
)
LISTS = st.lists(ENTRIES, max_size=3) | ANYTHING
DOCUMENTS = some({"version": st.sampled_from([1, 1, 1, 2, "1", None]), "partitions": LISTS, "topics": LISTS})
FILES = (
    DOCUMENTS.map(json.dumps) | st.text(max_size=8) | st.sampled_from(["[" * 10_000, "9" * 5_000, "\ufeff{}", "NaN"])
)


def is_partition(value: object) -> bool:
    return isinstance(value, TopicPartition) and _is_name(value.topic) and 0 <= value.partition <= ID_MAX


def _is_name(topic: str) -> bool:
    return topic.encode() is not None  # it goes to the cluster as UTF-8


@given(FILES)
def test_json_files_are_what_was_meant_or_refused(text: str) -> None:
    checks: dict[Callable[[str], Any], Callable[[Any], bool]] = {
        parse_moves: lambda found: all(map(is_partition, found)) and parse_moves(as_file(found)) == found,
        parse_partitions: lambda found: all(map(is_partition, found)) and len(set(found)) == len(found),
        parse_offsets: lambda found: all(is_partition(at) and -1 <= to <= OFFSET_MAX for at, to in found.items()),
        parse_topics: lambda found: all(map(_is_name, found)) and len(set(found)) == len(found),
    }
    for parse, is_right in checks.items():
        try:
            found = parse(text)
        except FormatError:
            continue
        assert found
        assert is_right(found), parse


CELLS = st.sampled_from(
    [
        "t",
        "t",
        "g",
        "0",
        "1",
        "7",
        " 7",
        "-1",
        "1_0",
        "\u0661",
        "",
        str(1 << 31),
        str(1 << 63),
        "9" * 5_000,
        '"',
        "\0",
        "\u00b2",
    ]
)
ROWS = st.lists(st.lists(CELLS, min_size=1, max_size=5).map(",".join), max_size=4)


@given(ROWS.map("\n".join).map(str.encode) | st.binary(max_size=12), st.sampled_from([b"", b"\xef\xbb\xbf"]))
def test_offsets_are_what_was_meant_or_refused(
    tmp_path_factory: pytest.TempPathFactory, content: bytes, mark: bytes
) -> None:
    file = tmp_path_factory.getbasetemp() / "offsets.csv"
    file.write_bytes(mark + content)
    try:
        found = read_offsets(file, "g")
    except click.BadParameter:
        return
    assert found
    assert all(is_partition(at) and 0 <= to <= OFFSET_MAX for at, to in found.items())


def test_a_byte_order_mark_is_no_part_of_the_first_name(tmp_path: Path) -> None:
    file = tmp_path / "offsets.csv"
    file.write_bytes(b"\xef\xbb\xbft,0,7\n")
    assert read_offsets(file, "g") == {TopicPartition("t", 0): 7}


DIGITS = st.sampled_from(["0", "1", "15", "1.5", "9" * 400, "9" * 5_000, "\u0661", ""])


@given(
    st.lists(st.sampled_from(["P", "T", "D", "H", "M", "S", ":", ",", "t", "-", "Z", "+"]) | DIGITS, max_size=8).map(
        "".join
    )
    | st.tuples(DIGITS, DIGITS).map(lambda pair: f"P{pair[0]}DT{pair[1]}S")
    | st.datetimes().map(lambda moment: moment.isoformat())
    | DIGITS.map(lambda number: f"t:0,{number}")
)
def test_arguments_are_what_was_meant_or_refused(text: str) -> None:
    for parse in (duration_ms, datetime_ms, lambda given: scope_of([given])):
        try:
            found = parse(text)
        except click.BadParameter:
            continue
        numbers = [found] if isinstance(found, int) else [each for _, parts in found for each in parts or ()]
        assert all(0 <= each <= OFFSET_MAX for each in numbers)
