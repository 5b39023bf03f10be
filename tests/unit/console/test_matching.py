"""A filter finds what the page shows."""

from __future__ import annotations

import asyncio
import contextvars
import json
from unicodedata import normalize

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.console.matching import Filter
from raftkafka.model.slices import PAUSE
from raftkafka.record.iterate import Record
from raftkafka.schemas.decoder import Decoded, DecodedRecord
from raftkafka.schemas.json_field import json_field
from raftkafka.schemas.sandbox import Sandbox

FRAMED = b"\0\0\0\0\7\xff"
FAILED = Decoded(format="bytes", text=None, schema_id=7, problem="unknown")
JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.text(), inner, max_size=4),
)


def verdict(wanted: Filter, pair: tuple[Record, DecodedRecord]) -> bool | None:
    async def judge() -> bool | None:
        sandbox = Sandbox()
        try:
            return await wanted.verdict(*pair, sandbox)
        finally:
            await sandbox.stop()

    return asyncio.run(judge())


def avro(text: str) -> Decoded:
    return Decoded(format="avro", text=text, schema_id=7)


def in_value(decoded: Decoded, raw: bytes = FRAMED) -> tuple[Record, DecodedRecord]:
    return Record(0, 0, None, raw, ()), DecodedRecord(key=None, value=decoded, headers=())


def in_key(decoded: Decoded, raw: bytes = FRAMED) -> tuple[Record, DecodedRecord]:
    return Record(0, 0, raw, None, ()), DecodedRecord(key=decoded, value=None, headers=())


@pytest.mark.parametrize("form", ["NFC", "NFD"])
@pytest.mark.parametrize(
    ("search", "text", "found"),
    [
        ("MÜLLER", '{"name":"Müller"}', True),
        ("Mu\u0308ller", '{"name":"Müller"}', True),
        ("Mu", '{"name":"Müller"}', False),
        ("STRASSE", '"Straße"', True),
        ("istanbul", '"İSTANBUL"', True),
        ("서울", '"서울"', True),
        ('"name": "Müller"', '{"name":"Müller"}', True),
        ('"name":"Müller"', '{\n  "name" : "Müller"\n}', True),
        ("1,   2", "[1,2]", True),
        ('"John Smith"', '"JohnSmith"', False),
        ("well, then", '"well,then"', False),
        ('O"Brien', '"O\\"Brien"', True),
    ],
)
def test_search(search: str, text: str, found: bool, form: str) -> None:
    decoded = avro(normalize(form, text))
    assert verdict(Filter(search=search), in_value(decoded)) is found
    assert verdict(Filter(search=search), in_key(decoded)) is found
    assert verdict(Filter(search=search, in_value=False), in_value(decoded)) is False
    header = Record(0, 0, None, None, (("h", FRAMED),)), DecodedRecord(key=None, value=None, headers=(("h", decoded),))
    assert verdict(Filter(search=search), header) is found


def test_the_bytes_are_searched_too() -> None:
    assert verdict(Filter(search="\\U00FC"), in_value(Decoded(format="json", text='"ü"'), b'"\\u00fc"'))
    assert verdict(Filter(search="MÜLLER"), in_value(FAILED, FRAMED + "Müller".encode()))


def test_a_match_is_found_wherever_a_long_text_is_divided() -> None:
    for length in range(1_975, 2_005):
        text = normalize("NFD", f'["{"x" * length}" ,  "Ü서울"]')
        assert verdict(Filter(search='x","ü서울"'), in_value(avro(text))), length


@given(JSON, st.data())
def test_any_lines_of_the_page_are_found(value: object, draws: st.DataObject) -> None:
    lines = json.dumps(value, indent=2, ensure_ascii=False).split("\n")
    first = draws.draw(st.integers(0, len(lines) - 1))
    copied = " ".join(lines[first : first + 3]).strip()
    assert verdict(Filter(search=copied), in_value(avro(json.dumps(value, separators=(",", ":"), ensure_ascii=False))))


@pytest.mark.parametrize(
    ("key", "text", "found"),
    [
        ("ü-7", '"u\u0308-7"', True),
        ('"ü-7"', '"ü-7"', True),
        ("ü", '"ü-7"', False),
        ("Ü-7", '"ü-7"', False),
        ("7", "7", True),
        ('{ "id": 7 }', '{"id":7}', True),
        ('{"id": 7}', '{"id":70}', False),
    ],
)
def test_whole_keys(key: str, text: str, found: bool) -> None:
    assert verdict(Filter(key=key), in_key(avro(text))) is found


@pytest.mark.parametrize(
    ("condition", "text", "found"),
    [
        ("a = 9007199254740993", '{"a":9007199254740993.0}', True),
        ("a = 9007199254740992.0", '{"a":9007199254740993}', False),
        ("a = 0.1", '{"a":0.10000000000000000001}', False),
        ("a = 12.5", '{"a":12.50}', True),
        ("a = 1e400", '{"a":1e401}', False),
        ('ü = "ü"', '{"u\u0308":"u\u0308"}', True),
        pytest.param("a = 1", '{"b":' + "9" * 5_000 + ',"a":1}', True, id="digits"),
        pytest.param("a = 1", "[" * 20_000 + '{"a":1}' + "]" * 20_000, None, id="deep"),
    ],
)
def test_fields(condition: str, text: str, found: bool) -> None:
    assert verdict(Filter(field=json_field(condition)), in_value(avro(text))) is found


@pytest.mark.parametrize(
    ("wanted", "found"),
    [
        (Filter(search='"a": "ÜBER"'), True),
        (Filter(field=json_field("a = über")), True),
        (Filter(field=json_field("c")), False),
    ],
)
def test_large_values(wanted: Filter, found: bool) -> None:
    assert verdict(wanted, in_value(avro('{"b":[' + "[]," * 100_000 + '0],"a":"über"}'))) is found


def test_a_long_text_is_searched_with_pauses() -> None:
    pauses, context = [], contextvars.copy_context()
    context.run(PAUSE.set, lambda: pauses.append(None))
    assert context.run(Filter(search="ÜBER")._has_texts, *in_value(avro('"' + "x" * 300_000 + 'über"')))
    assert len(pauses) > 100


def test_a_record_counts_as_undecoded_only_if_that_could_hide_a_match() -> None:
    assert verdict(Filter(search="a"), in_value(FAILED)) is None
    assert verdict(Filter(field=json_field("a")), in_value(FAILED)) is None
    assert verdict(Filter(key="a"), in_key(FAILED)) is None
    assert verdict(Filter(search="a", in_value=False), in_value(FAILED)) is False
    assert verdict(Filter(search="a", key="other"), in_value(FAILED)) is False
    assert verdict(Filter(search="a"), in_value(Decoded(format="bytes", text=None))) is False


@pytest.mark.parametrize("before", [1_995, 65_530, 65_535])
def test_a_match_may_span_the_pieces_of_a_large_value(before: int) -> None:
    text = "x" * before + "ÜberMüller"
    unreadable = Decoded(format="bytes", text=None)
    for pair in (in_value(avro(f'"{text}"')), in_value(unreadable, text.encode() + b"\xff")):
        assert verdict(Filter(search="übermüller"), pair)
        assert verdict(Filter(search="ÜberMüller"), pair)
        assert verdict(Filter(search="übermüllerx"), pair) is False
