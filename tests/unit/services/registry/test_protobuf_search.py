"""Lookups of a Protobuf schema whose text and descriptor give a nested message different indexes."""

from __future__ import annotations

import pytest

from tests.unit.services.registry.lookups import Formats, found
from tests.unit.services.registry.nodeless import Registry
from tests.unit.services.registry.protobuf_texts import EARLIER, ENTRY_FIRST, KINDS, P3, WITH_MAP, descriptor_of, schema

pytestmark = pytest.mark.long

NORMALIZE = "?normalize=true"
MAP_LAST = f"{P3} message Order {{ {KINDS} map<string, string> labels = 1; }}"
ONE_NESTED = P3 + "message Order { map<string, string> labels = 1; message Paid {} }"
WITH_GROUP = "message Order { optional group Label = 1 {} message Paid {} }"


@pytest.fixture
def registry():
    made = Registry()
    made.parser = Formats()
    return made


def request(text):
    return {"schemaType": "PROTOBUF", "schema": text}


def store(registry, number, text, **more):
    registry.store("a", number, 40 + number, text, schemaType="PROTOBUF", **more)


async def register(registry, text, query=""):
    return (await registry(f"POST /subjects/a/versions{query}", request(text)))["version"]


@pytest.mark.parametrize("query", ["", NORMALIZE])
@pytest.mark.parametrize("text", [WITH_MAP, ONE_NESTED, WITH_GROUP], ids=["map", "one nested message", "group"])
async def test_a_descriptor_with_other_indexes_is_refused_with_the_reason_until_it_is_registered(registry, text, query):
    await register(registry, text, query)
    assert await found(registry, request(descriptor_of(text)), query) == 40403
    assert registry.message.startswith("Schema not found: version 1 of subject 'a' has the same messages")
    assert "gives Order.Paid another index" in registry.message
    assert "auto.register.schemas=true" in registry.message

    assert await register(registry, descriptor_of(text), query) == 2
    assert await found(registry, request(descriptor_of(text)), query) == 2
    assert await found(registry, request(text), query) == 1


@pytest.mark.parametrize(
    ("registered", "sent", "query"),
    [(None, WITH_MAP, ""), (None, WITH_MAP, NORMALIZE), (WITH_MAP, ENTRY_FIRST, "")],
    ids=range(3),
)
async def test_a_text_with_other_indexes_is_refused_with_the_reason(registry, registered, sent, query):
    await register(registry, registered or descriptor_of(WITH_MAP))
    assert await found(registry, request(sent), query) == 40403
    assert "gives Order.Paid another index" in registry.message


async def test_code_with_the_map_moved_last_finds_the_registered_version(registry):
    await register(registry, WITH_MAP)
    assert await found(registry, request(descriptor_of(MAP_LAST))) == await register(registry, MAP_LAST) == 1


async def test_another_schema_or_a_deleted_version_is_not_given_as_the_reason(registry):
    await register(registry, WITH_MAP)
    assert await found(registry, request(descriptor_of(ONE_NESTED))) == 40403
    assert registry.message == "Schema not found"
    store(registry, 2, MAP_LAST.replace("labels", "tags"))
    await registry("DELETE /subjects/a/versions/1")
    assert await found(registry, request(descriptor_of(WITH_MAP))) == 40403
    assert registry.message == "Schema not found"


@pytest.mark.parametrize("query", ["", NORMALIZE])
async def test_a_text_of_another_registry_is_not_found_with_other_indexes(registry, query):
    store(registry, 1, WITH_MAP)
    assert await found(registry, request(descriptor_of(WITH_MAP)), query) == 40403
    assert "another index" in registry.message


@pytest.mark.parametrize("query", ["", NORMALIZE])
async def test_a_descriptor_stays_with_its_own_version_beside_an_earlier_text(registry, query):
    store(registry, 1, EARLIER)
    assert await found(registry, request(descriptor_of(WITH_MAP)), query) == 1
    store(registry, 2, schema(descriptor_of(WITH_MAP)).text(normalize=False))
    assert await found(registry, request(descriptor_of(WITH_MAP)), query) == 2


async def test_a_deleted_earlier_text_does_not_precede_its_successor(registry):
    store(registry, 1, EARLIER, deleted=True)
    assert await found(registry, request(WITH_MAP), "?deleted=true") == 1
    assert await register(registry, WITH_MAP) == 2
    assert await found(registry, request(WITH_MAP), "?deleted=true") == 2


async def test_an_earlier_text_with_the_same_normal_form_precedes_the_text_of_today(registry):
    store(registry, 1, EARLIER.replace("labels = 1;\n", "labels = 2;\n  string name = 1;\n"))
    sent = f"{P3} message Order {{ string name = 1; map<string, string> labels = 2; {KINDS} }}"
    store(registry, 2, schema(sent).text(normalize=True))
    assert await found(registry, request(sent), NORMALIZE) == 1
