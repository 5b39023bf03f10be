"""Records as lines: values, positions, JSON."""

from __future__ import annotations

import json
from types import SimpleNamespace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.cli.commands.consume.formats import FORMS, template, values
from raftkafka.client.types import TopicPartition
from raftkafka.operations.terminal.json_text import json_text
from raftkafka.record.iterate import Record

HERE = TopicPartition("t", 2)


def test_a_value_that_is_null_is_an_empty_line() -> None:
    records = [Record(at, 0, None, value, ()) for at, value in enumerate([b"a", None, b"c\td"], 5)]
    assert values([each.value for each in records]) == b"a\n\nc\td\n"
    assert [FORMS["value"](HERE, each) for each in records] == [b"a\n", b"\n", b"c\td\n"]
    assert [FORMS["offset"](HERE, each) for each in records] == [b"2\t5\ta\n", b"2\t6\t\n", b"2\t7\tc\td\n"]


@given(st.binary(max_size=8), st.integers(0, 2**62))
def test_places_and_values_come_back(value: bytes, offset: int) -> None:
    row = FORMS["offset"](HERE, Record(offset, 0, None, value, ())).split(b"\t", 2)
    assert (int(row[0]), int(row[1]), row[2]) == (2, offset, value + b"\n")


@pytest.mark.parametrize(
    ("value", "expected"),
    [(b"a", {"value": "a"}), (None, {"value": None}), (b"\xff", {"value_base64": "/w=="})],
)
def test_json_has_everything(value: bytes | None, expected: dict[str, Any]) -> None:
    record = SimpleNamespace(offset=7, timestamp_ms=9, key=b"k", value=value, headers=[("h", b"\xfe")])
    [document] = [json.loads(text) for text in FORMS["json"](HERE, record).splitlines()]
    assert document == {
        "topic": "t", "partition": 2, "offset": 7, "timestamp": 9, "key": "k",
        "headers": [{"name": "h", "value_base64": "/g=="}],
        **expected,
    }  # fmt: skip


def test_a_line_of_json_has_the_same_escapes_as_other_json() -> None:
    for text in [start + chr(code) for code in [*range(0x100), 0x2028, 0x202E, 0x1F600] for start in ("", "é")]:
        line = FORMS["json"](HERE, Record(0, 0, text.encode(), text.encode(), ((text, text.encode()),))).decode()
        assert line == json_text(json.loads(line)) + "\n"
        assert json.loads(line)["value"] == text


RECORD = Record(offset=7, timestamp_ms=1_700_000_000_123, key=b"k", value=b"v\xff", headers=(("a", b"1"), ("b", None)))


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("{value}", b"v\xff"),
        (r"{key}\t{value}\n", b"k\tv\xff\n"),
        ("{topic}-{partition}@{offset} {timestamp}", b"t-2@7 1700000000123"),
        ("{time} {headers}", b"2023-11-14T22:13:20.123Z a=1,b="),
        (r"{{{key}}} \\n \q\0", b"{k} \\n \\q\x00"),
        ("nothing", b"nothing"),
    ],
)
def test_templates(text: str, line: bytes) -> None:
    assert template(text)(HERE, RECORD) == line


def test_what_is_null_is_empty_and_any_time_can_be_shown() -> None:
    bare = Record(offset=0, timestamp_ms=1 << 62, key=None, value=None, headers=())
    assert template("<{key}|{value}|{headers}|{time}>")(HERE, bare) == b"<|||4611686018427387904>"
    assert template("{time}")(HERE, bare._replace(timestamp_ms=-1)) == b"1969-12-31T23:59:59.999Z"


@pytest.mark.parametrize("text", ["{frob}", "{", "}", "{}", "{0}", "{key!r}", "{key:>5}", "{key.real}", "{key[0]}"])
def test_templates_that_mean_nothing(text: str) -> None:
    with pytest.raises(ValueError):
        template(text)
