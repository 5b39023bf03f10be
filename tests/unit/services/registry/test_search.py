"""The search for a schema by another spelling, with the real formats in this process."""

from __future__ import annotations

import json

import pytest

from raftkafka.services.registry import search
from tests.unit.services.registry.lookups import Formats, found
from tests.unit.services.registry.nodeless import Registry

STORED = '{"type":"number","title":"ü","maximum":10.0}'
PRINTED = '{"maximum": 1E+1, "title": "\\u00fc", "type": "number"}'


@pytest.fixture
def registry():
    made = Registry()
    made.parser = Formats()
    return made


def request(text, **more):
    return {"schemaType": "JSON", "schema": text, **more}


def store(registry, number, text=STORED, subject="a", **more):
    registry.store(subject, number, 40 + number, text, schemaType="JSON", **more)


@pytest.mark.parametrize("query", ["", "?normalize=true"])
async def test_another_spelling_finds_the_version_and_adds_none(registry, query):
    store(registry, 1)
    store(registry, 2, "{}")
    assert await found(registry, request(PRINTED), query) == 1
    assert (await registry(f"POST /subjects/a/versions{query}", request(PRINTED)))["id"] == 41
    assert await registry("GET /subjects/a/versions") == [1, 2]
    assert await found(registry, request(PRINTED.replace("1E+1", "11")), query) == 40403


async def test_among_equal_versions_the_text_decides_and_then_the_number(registry):
    for number, text in enumerate((STORED, PRINTED, '{"title":"ü","type":"number","maximum":10}'), 1):
        store(registry, number, text)
    assert await found(registry, request(STORED)) == 1
    assert await found(registry, request(f" {STORED}")) == 1
    assert await found(registry, request(PRINTED)) == 2
    assert await found(registry, request(f" {PRINTED}")) == 2
    assert await found(registry, request(STORED.replace("10.0", "10"))) == 3


async def test_references_count_but_not_their_order_or_qualification(registry):
    for subject in "xy":
        store(registry, 1, "{}", subject)
    store(registry, 2, "true", "y")
    x, y = ({"name": each, "subject": each, "version": 1} for each in "xy")
    store(registry, 1, references=[x, y])
    assert await found(registry, request(PRINTED, references=[y, x | {"subject": ":.:x"}])) == 1
    for references in ([], [x], [x, y | {"version": 2}]):
        assert await found(registry, request(PRINTED, references=references)) == 40403
    assert await registry("POST /subjects/a", request(PRINTED, references=[x, y]), {"READ a", "READ x"}) == 40301


async def test_metadata_counts(registry):
    for number in (1, 2):
        store(registry, number, metadata={"properties": {"n": str(number)}})
    assert await found(registry, request(PRINTED, metadata={"properties": {"n": "1"}})) == 1
    assert await found(registry, request(PRINTED, metadata={"properties": {"n": "3"}})) == 40403
    assert await found(registry, request(PRINTED)) == 2


async def test_a_spelling_finds_nothing_in_other_subjects_formats_or_deleted_versions(registry):
    store(registry, 1, subject="b")
    assert (await registry("POST /subjects/b", request(PRINTED)))["version"] == 1
    registry.store("a", 1, 1, '{"type":"string"}')
    assert await found(registry, request(PRINTED)) == 40403
    assert await found(registry, request('{ "type":"string"}')) == 40403
    store(registry, 2)
    assert await found(registry, request(PRINTED)) == 2
    await registry("DELETE /subjects/a/versions/2")
    assert await found(registry, request(PRINTED)) == 40403
    assert await found(registry, request(PRINTED), "?deleted=true") == 2
    await registry("DELETE /subjects/a/versions/2?permanent=true")
    assert await found(registry, request(PRINTED), "?deleted=true") == 40403


async def test_a_replaced_version_loses_its_meaning(registry):
    store(registry, 1)
    assert await found(registry, request(PRINTED)) == 1
    store(registry, 1, "{}")
    assert await found(registry, request(PRINTED)) == 40403

    def replace_while_it_is_parsed(task, source):
        if (task, source.text) == ("spellings", STORED):
            store(registry, 2, "true")

    store(registry, 2)
    registry.parser.meanwhile = replace_while_it_is_parsed
    assert await found(registry, request(PRINTED)) == 40403


async def test_a_lookup_reaches_old_versions_and_parses_each_once(registry, monkeypatch):
    monkeypatch.setattr(search, "RESPELLED_MAX", 2)
    for number in range(1, 7):
        store(registry, number, json.dumps({"title": str(number), "minimum": 0}))
    for number, parsed in ((3, 4), (1, 2), (2, 0)):
        registry.parser.asked.clear()
        assert await found(registry, request(json.dumps({"minimum": 0, "title": str(number)}))) == number
        assert registry.parser.asked.count("text") == 1 + parsed


@pytest.mark.parametrize("query", ["", "?normalize=true"])
async def test_a_version_that_does_not_parse_is_found_by_its_text(registry, query):
    store(registry, 1, '{"type":"secret"}')
    assert await found(registry, request('{"type":"secret"}'), query) == 1
    assert (await registry(f"POST /subjects/a/versions{query}", request('{"type":"secret"}')))["id"] == 41
    assert await found(registry, request('{"type":"other"}'), query) == 42201


async def test_a_version_that_does_not_parse_names_the_way_out_and_tells_only_readers_why(registry):
    store(registry, 1, '{"type":"secret"}')
    for granted in ({"WRITE a"}, {"WRITE a", "READ a"}):
        assert await registry("POST /subjects/a/versions", request("{}"), granted) == 409
        assert "set the compatibility level of the subject to NONE" in registry.message
        assert ("secret" in registry.message) == ("READ a" in granted)
    await registry("PUT /config/a", {"compatibility": "NONE"})
    assert (await registry("POST /subjects/a/versions", request("{}")))["version"] == 2


async def test_a_schema_without_a_normal_form_is_found_when_normalizing(registry):
    text = '{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":null}]}'
    registry.store("a", 1, 1, text)
    assert await found(registry, {"schema": f" {text}"}, "?normalize=true") == 1
    assert await found(registry, {"schema": text.replace('"R"', '"S"')}, "?normalize=true") == 42201


async def test_the_text_of_an_earlier_release_is_tried_last(registry):
    exact = '{"type":"number","maximum":99999999999999999.99}'
    store(registry, 1, '{"maximum":99999999999999999.99,"type":"number"}', deleted=True)
    store(registry, 2, '{"type":"number","maximum":1e+17}')
    assert await found(registry, request(exact)) == 2
    assert await found(registry, request(exact), "?deleted=true") == 1


async def test_a_fault_of_the_latest_version_may_stay_in_the_next(registry):
    store(registry, 1, '{"maxLength":-1}')
    assert (await registry("POST /subjects/a/versions", request('{"maxLength":-1,"title":"t"}')))["version"] == 2
    assert await registry("POST /subjects/a/versions", request('{"maxLength":-1,"title":5}')) == 42201
    assert await registry("POST /subjects/b/versions", request('{"maxLength":-1}')) == 42201


async def test_head_needs_the_rights_of_get_and_changes_nothing(registry):
    store(registry, 1)
    assert await registry("HEAD /subjects/a/versions", None, set()) == 40301
    assert await registry("HEAD /subjects/a/versions", request("{}"), {"READ a"}) == [1]
    assert await registry("HEAD /subjects/a") == 405
