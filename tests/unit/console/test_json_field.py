"""Conditions on a field of a JSON value."""

from __future__ import annotations

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.schemas.json_field import json_field

VALUE = {
    "customer": {"id": 7, "city": "서울", "vip": True, "note": None, "code": "0042"},
    "items": [{"sku": "A-1", "price": 9.5}, {"sku": "B 2", "price": 12}],
    "a.b": {"c": 1},
    "주문": 3,
}


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("customer.id = 7", True),
        ("$.customer.id=7", True),
        ("customer.id == 7.0", True),
        ('customer.id = "7"', False),
        ("customer.id = 70", False),
        ("customer.id", True),
        ("$.customer.id", True),
        ("customer.missing", False),
        ("customer.city = 서울", True),
        ('customer.city = "서울"', True),
        ("customer.vip = true", True),
        ("customer.vip = 1", False),
        ("customer.note = null", True),
        ("customer.note", True),
        ("customer.code = 0042", True),
        ("customer.code = 42", False),
        ("items[1].sku = B 2", True),
        ("items[2].sku", False),
        ("items.sku = A-1", True),
        ("items.price = 12", True),
        ('["a.b"].c = 1', True),
        ("a.b.c = 1", False),
        ("주문 = 3", True),
        ("customer.city =", False),
        ("customer.id.more", False),
    ],
)
def test_fields(text: str, found: bool) -> None:
    assert json_field(text).is_in(json.dumps(VALUE, ensure_ascii=False).encode()) is found
    assert json_field(text).is_in(json.dumps(VALUE).encode()) is found, "letters may be escaped"


@pytest.mark.parametrize("text", ["", " ", "= 7", "customer..id = 7", "customer id = 7", "items[x]", "a > 5", "a."])
def test_what_cannot_be_read_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"customer\.id = 7"):
        json_field(text)


@pytest.mark.parametrize(
    "text",
    [
        *("city = 'Lyon'", "city = \u201cLyon\u201d", 'city = "Lyon', "tags = ['red']", "items.*.sku = 1"),
        *(
            "a = 7 and b = paid",
            "a = x OR b > 1",
            "a=7&&b=8",
            "a=7&b=8",
            "a = 7, b = 8",
            "a = 7 or 8",
            'a = "x" or "y"',
        ),
        *("a != 7", "a!=7", "a>=7", "a<7", "a => 7", "a =~ x", "a === 7"),
    ],
)
def test_other_query_languages_are_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"customer\.id = 7"):
        json_field(text)


@pytest.mark.parametrize("value", ["war and peace", "O'Brien", "aGk=", "/shop?a=1&b=2", "[INFO] up", "1,5"])
def test_a_plain_text_needs_no_quotes(value: str) -> None:
    assert json_field(f"a = {value}").is_in(json.dumps({"a": value}))


@pytest.mark.parametrize("value", ["'Lyon'", "7 and b = paid", "> 7"])
def test_any_text_is_found_in_double_quotes(value: str) -> None:
    assert json_field(f'["a>"] = "{value}"').is_in(json.dumps({"a>": value}))


@pytest.mark.parametrize("value", [None, b"", b"plain", b"\xff\xfe\x00", b"7", b'"text"', b"[" * 100_000, b'{"a": 1'])
def test_values_without_fields(value: bytes | None) -> None:
    assert not json_field("a").is_in(value)


@given(st.text(), st.binary())
def test_any_condition_is_read_or_refused(text: str, value: bytes) -> None:
    try:
        field = json_field(text)
    except ValueError:
        return
    field.is_in(value)


@pytest.mark.parametrize("condition", ["tags = red", "tags[*] = red", 'tags = ["big", "red"]', "$.items[*].n = 2"])
def test_a_list_matches_by_any_element(condition: str) -> None:
    assert json_field(condition).is_in('{"tags": ["big", "red"], "items": [{"n": 1}, {"n": 2}]}')
    assert not json_field(condition).is_in('{"tags": ["big", "reddish"], "items": [{"n": 1}]}')
