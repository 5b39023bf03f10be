"""The records of `_schemas`: Confluent's layout when written, and their effect when read."""

from __future__ import annotations

import json
import uuid
from hashlib import md5

import pytest

from raftkafka.services.registry import records
from tests.unit.services.registry.handlers.letters import properties, to


async def written(registry, line, body=None):
    """Compaction compares keys as bytes, so a key is given as it is stored."""
    start = len(registry.log)
    await registry(line, body)
    return [(key.decode().replace('"', "'"), value and json.loads(value)) for key, value in registry.log[start:]]


def key_of(subject, number, magic=1):
    return f"{{'keytype':'SCHEMA','subject':'{subject}','version':{number},'magic':{magic}}}"


async def test_a_version_is_stored_and_deleted_with_confluents_records(registry):
    value = {"subject": "s", "version": 1, "id": 1, "schema": "a", "deleted": False}
    assert await written(registry, "POST /subjects/s/versions", {"schema": "a"}) == [(key_of("s", 1), value)]
    assert await written(registry, "DELETE /subjects/s/versions/1") == [(key_of("s", 1), value | {"deleted": True})]
    assert await written(registry, "DELETE /subjects/s?permanent=true") == [
        ("{'keytype':'NOOP','magic':0,'lastIdOf':''}", {"id": 1}),
        (key_of("s", 1), None),
    ]
    assert await written(registry, "POST /subjects/:.x:s/versions", {"schema": "a", "schemaType": "JSON"}) == [
        ("{'keytype':'CONTEXT','tenant':'default','context':'.x','magic':0}", {"tenant": "default", "context": ".x"}),
        (key_of(":.x:s", 1), value | {"subject": ":.x:s", "schemaType": "JSON"}),
    ]
    assert await written(registry, "DELETE /subjects/:.x:s") == [
        ("{'keytype':'DELETE_SUBJECT','subject':':.x:s','magic':0}", {"subject": ":.x:s", "version": 1})
    ]


async def test_settings_and_associations_are_stored_with_confluents_records(registry):
    level = {"compatibilityLevel": "FULL"}
    for line, body, key, value in [
        ("PUT /config", {"compatibility": "FULL"}, "'CONFIG','subject':null", level),
        ("PUT /config/s", {"compatibility": "FULL"}, "'CONFIG','subject':'s'", level | {"subject": "s"}),
        ("DELETE /config/s", None, "'CONFIG','subject':'s'", None),
        ("PUT /mode", {"mode": "READWRITE"}, "'MODE','subject':null", {"mode": "READWRITE"}),
    ]:
        assert await written(registry, line, body) == [(f"{{'keytype':{key},'magic':0}}", value)], line
    registry.store("s", 1, 1)
    resource = {"resourceName": "t", "resourceNamespace": "c", "resourceId": "r"}
    [(key, value)] = await written(registry, "POST /associations", resource | {"associations": [{"subject": "s"}]})
    assert key == (
        "{'keytype':'ASSOC','tenant':'default','resourceName':'t','resourceNamespace':'c','resourceType':'topic',"
        "'associationType':'value','subject':'s','magic':0}"
    )
    assert await written(registry, "DELETE /associations/resources/r") == [(key, None)]
    assert value["tenant"] == "default"


async def test_the_guid_of_another_registry_outlasts_a_soft_delete(registry):
    guid = str(uuid.UUID(int=7))
    registry.store("s", 1, 1, "a", guid=guid)
    await registry("DELETE /subjects/s/versions/1")
    registry.compact_and_restart()
    assert await registry.field("schema", f"/schemas/guids/{guid}") == "a"
    assert await registry.register("t", "a") == (1, 1)


async def test_a_guid_is_the_md5_of_the_content(registry):
    """Records carry guids in their headers, and `_schemas` does not store them, so they must never change."""
    metadata = {"tags": {"f": ["x", "y"]}, **properties(k="v"), "sensitive": ["k"]}
    for number, (more, content) in enumerate(
        [
            ({}, b"a"),
            ({"references": [to("base", 258, "n"), to("b", -1)]}, b"anbase\0\0\1\2bb\xff\xff\xff\xff"),
            ({"metadata": {}}, b"a\1"),
            ({"metadata": metadata}, b"a\1fxykvk"),
            ({"ruleSet": {"domainRules": [{"name": "r", "doc": "d"}]}}, b'a\1{"domainRules":[{"doc":"d","name":"r"}]}'),
        ],
        1,
    ):
        registry.store("s", number, number, "a", **more)
        expected = str(uuid.UUID(bytes=md5(content, usedforsecurity=False).digest()))
        assert await registry.field("guid", f"/schemas/ids/{number}") == expected, more


async def test_a_marker_of_deletion_covers_its_own_subject_up_to_its_version(registry):
    for subject in ("s", "s2", ":.x:s"):
        for number in (1, 2, 3):
            registry.store(subject, number, number)
        registry.append({"keytype": "DELETE_SUBJECT", "subject": subject}, {"version": 1 + (subject == "s")})
    registry.append({"keytype": "DELETE_SUBJECT", "subject": "s"}, None)
    registry.append({"keytype": "CLEAR_SUBJECT", "subject": "s"}, None)
    await registry.expect(("GET /subjects/s/versions", [3]), ("GET /subjects/s/versions?deletedOnly=true", [1, 2]))
    for scope, left in (("s", [":.x:s", "s2"]), (None, [":.x:s"]), (":.x:", [])):
        registry.append({"keytype": "CLEAR_SUBJECT", "subject": scope}, {})
        assert await registry.field("subject", "/schemas?deletedOnly=true") == left, scope
    assert await registry.field("version", "/schemas") == [2, 3, 3, 2, 3]


async def test_the_last_id_of_a_context_never_falls(registry):
    for value in ({"id": 7}, {"id": 3}, None):
        registry.append({"keytype": "NOOP", "lastIdOf": ":.x:"}, value)
    registry.append({"keytype": "NOOP"}, "any value")
    registry.store(":.x:old", 1, 2)
    assert (await registry.register(":.x:s", "a"), await registry.register("s", "a")) == ((1, 8), (1, 1))


def test_a_record_that_lacks_a_required_part_is_malformed(registry):
    for key, value in [
        ({}, {}),
        ({"keytype": "SCHEMA", "subject": "s", "version": 0}, {"id": 1, "schema": "a"}),
        ({"keytype": "SCHEMA", "subject": "s", "version": 1}, {"schema": "a"}),
        ({"keytype": "SCHEMA", "version": 1}, None),
        ({"keytype": "MODE"}, {}),
        ({"keytype": "DELETE_SUBJECT", "subject": "s"}, {}),
    ]:
        with pytest.raises(ValueError, match="must be"):
            registry.append(key, value)
    with pytest.raises(ValueError, match="malformed JSON"):
        records.decode(None, b"{}")
