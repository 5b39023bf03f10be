"""Pseudonyms hide content, and keep equality and shape."""

from __future__ import annotations

import json
from functools import partial

import pytest

from raftkafka.operations.capture.masking import PARTS, VALUES, Mask

masked = partial(Mask(PARTS, b"one").apply, VALUES)


@pytest.mark.parametrize(
    "content", [b"a", b"7", b"1.5", b"\0\0\0\7", b"\xff" * 99, b'"\\ud800"', b"[" * 5_000, b"9" * 5_000], ids=range(8)
)
def test_a_pseudonym_depends_on_the_input_and_the_secret(content):
    assert masked(content) == Mask(PARTS, b"one").apply("keys", content)
    assert masked(content) not in (content, Mask(PARTS, b"other").apply(VALUES, content))


def test_tombstones_and_empty_values_stay():
    assert (masked(None), masked(b"")) == (None, b"")


def test_short_keys_stay_distinct():
    keys = {*(bytes([n]) for n in range(256)), *(b"%d" % n for n in range(-300, 300))}
    assert len(set(map(masked, keys))) == len(keys)


def test_ids_that_parse_as_the_same_float_stay_distinct():
    assert len({masked(each) for each in (b"12e45678", b"9e123456", b"1.1", b"1.10")}) == 4


def test_a_numeric_key_still_matches_the_same_id_in_a_string():
    assert json.loads(masked(b'{"id":"12345"}'))["id"].encode() == masked(b"12345") != b"12345"


def test_lengths_stay():
    assert [len(masked(each)) for each in (bytes(4), bytes(8), b"x" * 500)] == [4, 8, 500]


def test_json_keeps_its_fields_and_types():
    clear = {"name": "Ann", "age": 41, "id": 1 << 50, "price": 9.5, "ill": True, "tags": ["Ann", None]}
    found = json.loads(masked(json.dumps(clear).encode()))
    assert list(found) == list(clear)
    assert all(type(found[key]) is type(value) and found[key] != value for key, value in clear.items())
    assert found["tags"] == [masked(b"Ann").decode(), None]


@pytest.mark.parametrize("name", ["ann@example.com", "4111111111111111", "Ann Smith", "DE89370400440532013000"])
def test_field_names_that_look_like_data_are_masked(name):
    assert name not in json.loads(masked(json.dumps({name: 1}).encode()))


def test_json_keeps_its_schema_id():
    assert masked(b'\0\0\0\0\xf1{"a":"b"}') == b"\0\0\0\0\xf1" + masked(b'{"a":"b"}')
