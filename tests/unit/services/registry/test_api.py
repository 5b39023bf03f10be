"""The REST API, through confluent-kafka's client."""

from __future__ import annotations

import asyncio
import json
from contextlib import contextmanager

import pytest
from confluent_kafka.schema_registry import (
    AsyncSchemaRegistryClient,
    Schema,
    SchemaReference,
    SchemaRegistryError,
    ServerConfig,
)
from confluent_kafka.schema_registry.common.schema_registry_client import AssociationCreateOrUpdateRequest

INT, LONG, STRING = Schema('"int"'), Schema('"long"'), Schema('"string"')
RULES = {"domainRules": [{"name": "r", "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "expr": "true"}]}


def named(name):
    return Schema(json.dumps({"type": "fixed", "name": name, "size": 1}))


@contextmanager
def refused(code):
    with pytest.raises(SchemaRegistryError) as caught:
        yield
    assert (caught.value.error_code, caught.value.http_status_code) == (code, int(str(code)[:3]))


def test_equal_schemas_share_an_id_and_a_guid(client, subject):
    other = f"{subject}/a b%ü"
    first = client.register_schema_full_response(subject, named(subject))
    reordered = Schema(json.dumps({"size": 1, "name": subject, "type": "fixed"}, indent=2))
    assert client.register_schema(subject, reordered) == client.register_schema(other, reordered) == first.schema_id
    client.clear_caches()
    assert client.get_schema_by_guid(first.guid) == client.get_schema(first.schema_id) == first.schema
    assert client.lookup_schema(other, named(subject)).guid == first.guid
    assert client.get_subjects(subject) == client.get_subjects_by_schema_id(first.schema_id) == [subject, other]
    assert client.get_subjects(subject, offset=1, limit=1) == [other]
    assert [(each.subject, each.version) for each in client.get_schema_versions(first.schema_id)] == [
        (subject, 1),
        (other, 1),
    ]
    assert sorted(client.get_schema_types()) == ["AVRO", "JSON", "PROTOBUF"]
    with refused(40403):
        client.lookup_schema(subject, INT)
    with refused(40402):
        client.get_version(subject, 2)


async def test_concurrent_registrations_get_distinct_ids_and_versions(running, subject):
    async with AsyncSchemaRegistryClient({"url": running.url}) as client:
        await client.set_compatibility(subject, "none")
        ids = await asyncio.gather(*(client.register_schema(subject, named(f"N{n % 5}")) for n in range(10)))
        assert ids[:5] == ids[5:]
        assert len(set(ids)) == 5
        assert await client.get_versions(subject) == [1, 2, 3, 4, 5]


def test_the_order_of_keys_does_not_matter(client, subject):
    one, other = Schema('{"type":"string","title":"t"}', "JSON"), Schema('{"title":"t","type":"string"}', "JSON")
    schema_id = client.register_schema(subject, one)
    assert client.lookup_schema(subject, other).schema_id == schema_id
    client.clear_caches()
    assert client.register_schema(subject, other, normalize_schemas=True) == schema_id


def test_head_has_the_status_and_headers_of_get(http):
    for path in ("/schemas/types", "/schemas/ids/0"):
        head, get = http.head(path), http.get(path)
        assert (head.status_code, head.headers, head.content) == (get.status_code, get.headers, b"")


def test_a_version_is_deleted_in_two_steps(client, subject):
    client.register_schema(subject, INT)
    client.register_schema(subject, LONG)
    with refused(40407):
        client.delete_version(subject, 2, permanent=True)
    assert client.delete_version(subject, 2) == 2
    with refused(40406):
        client.delete_version(subject, 2)
    assert client.get_latest_version(subject).version == 1
    assert client.get_versions(subject, deleted_only=True) == [2]
    assert client.lookup_schema(subject, LONG, deleted=True).version == 2
    client.delete_version(subject, 2, permanent=True)
    assert client.get_versions(subject, deleted=True) == [1]


def test_a_subject_is_deleted_in_two_steps(client, subject):
    schema_id = client.register_schema(subject, named(subject))
    with refused(40405):
        client.delete_subject(subject, permanent=True)
    assert client.delete_subject(subject) == [1]
    with refused(40404):
        client.delete_subject(subject)
    assert (client.get_subjects(subject), client.get_subjects(subject, deleted=True)) == ([], [subject])
    client.clear_caches()
    assert subject in client.get_schema(schema_id).schema_str
    assert client.register_schema(subject, named(subject)) == schema_id
    assert client.delete_subject(subject) == client.delete_subject(subject, permanent=True) == [2]
    client.clear_caches()
    with refused(40403):
        client.get_schema(schema_id)
    assert client.register_schema(subject, named(subject)) > schema_id


@pytest.mark.long
@pytest.mark.parametrize(
    ("level", "accepted"),
    [
        ("NONE", "a b ab abc x"),
        ("BACKWARD", "ab abc"),
        ("FORWARD", "a b ab"),
        ("FULL", "ab"),
        ("BACKWARD_TRANSITIVE", "abc"),
        ("FORWARD_TRANSITIVE", "a"),
        ("FULL_TRANSITIVE", ""),
    ],
)
def test_levels(client, subject, level, accepted):
    def enum(symbols):
        return Schema(json.dumps({"type": "enum", "name": "E", "symbols": list(symbols)}))

    client.set_compatibility(subject, "NONE")
    client.register_schema(subject, enum("ac"))
    client.register_schema(subject, enum("ab"))
    client.set_compatibility(subject, level)
    candidates = ("a", "b", "ab", "abc", "x")
    assert [
        each for each in candidates if client.test_compatibility_all_versions(subject, enum(each))
    ] == accepted.split()
    assert client.test_compatibility(subject, enum("ac"), version=1)


def test_an_incompatible_schema_is_refused_with_reasons(client, http, subject):
    assert client.test_compatibility(subject, INT)
    client.register_schema(subject, LONG)
    for schema in (INT, Schema("{}", "JSON")):
        with refused(409):
            client.register_schema(subject, schema)
    answer = http.post(f"/compatibility/subjects/{subject}/versions/latest?verbose=true", json=INT.to_dict()).json()
    assert answer["is_compatible"] is False
    assert "TYPE_MISMATCH" in answer["messages"][0]
    assert answer["messages"][1] == "{oldSchemaVersion: 1}"


def test_a_referenced_version_cannot_be_deleted(client, subject):
    client.register_schema(subject, named("a.Id"))
    user = client.register_schema(
        f"{subject}-user", Schema('["null","a.Id"]', references=[SchemaReference("a.Id", subject, -1)])
    )
    assert client.get_referenced_by(subject) == [user]
    resolved = client.get_latest_version(f"{subject}-user", fmt="resolved").schema
    assert resolved.references[0].version == 1
    assert client.lookup_schema(f"{subject}-user", Schema(resolved.schema_str)).schema_id == user
    with refused(42206):
        client.delete_version(subject, 1)
    client.delete_subject(f"{subject}-user")
    client.delete_subject(subject)
    with refused(42206):
        client.delete_subject(subject, permanent=True)


def test_the_config_of_a_subject_overrides_the_global_one(client, subject):
    client.register_schema(subject, LONG)
    client.set_compatibility(level="FORWARD")
    try:
        assert client.test_compatibility(subject, INT)
        client.set_compatibility(subject, "FULL")
        assert not client.test_compatibility(subject, INT)
        assert client.delete_config(subject).compatibility_level.value == "FULL"
        with refused(40408):
            client.get_config(subject)
    finally:
        client.delete_config()
    assert client.get_compatibility() == "BACKWARD"


def test_modes(client, http, subject):
    client.register_schema(subject, INT)
    client.update_global_mode("READONLY")
    try:
        assert client.get_global_mode() == "READONLY"
        with refused(42205):
            client.register_schema(subject, LONG)
        with refused(42205):
            client.update_mode(subject, "IMPORT")
        assert client.update_mode(subject, "IMPORT", force=True) == client.get_mode(subject) == "IMPORT"
        path = f"/subjects/{subject}/versions"
        assert http.post(path, json=named(subject).to_dict() | {"id": 9000, "version": 7}).json()["id"] == 9000
        assert http.post(path, json=LONG.to_dict() | {"id": 9000}).json()["error_code"] == 42205
        assert client.get_versions(subject) == [1, 7]
        assert client.delete_mode(subject) == "IMPORT"
        with refused(42205):
            client.delete_subject(subject)
    finally:
        client.update_global_mode("READWRITE")


def test_metadata_and_rules_are_merged_and_inherited(client, subject):
    config = {"compatibilityGroup": "major", "defaultMetadata": {"properties": {"owner": "team a"}}}
    client.set_config(subject, ServerConfig.from_dict(config))
    client.register_schema(
        subject, Schema.from_dict({"schema": '"int"', "metadata": {"properties": {"major": "1"}}, "ruleSet": RULES})
    )
    client.register_schema(subject, LONG)
    with refused(409):
        client.register_schema(subject, STRING)
    client.register_schema(
        subject, Schema.from_dict({"schema": '"string"', "metadata": {"properties": {"major": "2"}}})
    )
    found = client.get_latest_with_metadata(subject, {"major": "1", "owner": "team a"})
    assert (found.version, found.schema.rule_set.domain_rules[0].expr) == (2, "true")


def test_a_context_has_its_own_ids(client, http, subject):
    assert client.register_schema(f":.{subject}:a", named(subject)) == 1
    assert f".{subject}" in client.get_contexts()
    assert http.get(f"/contexts/.{subject}/schemas/ids/1/schema").json()["name"] == subject
    assert http.get(f"/contexts/.{subject}/subjects").json() == [f":.{subject}:a"]


def test_an_alias_leads_to_its_subject(client, http, subject):
    client.register_schema(subject, INT)
    http.put(f"/config/alias-{subject}", json={"alias": subject})
    assert client.get_latest_version(f"alias-{subject}").subject == subject


def test_a_strong_association_owns_its_subject(client, subject):
    def request(resource):
        entry = {"subject": subject, "lifecycle": "STRONG", "frozen": True, "schema": INT.to_dict()}
        names = {"resourceName": resource, "resourceNamespace": "c", "resourceId": resource}
        return AssociationCreateOrUpdateRequest.from_dict(names | {"associations": [entry]})

    client.create_association(request("orders"))
    assert [each.subject for each in client.get_associations_by_resource_name("orders", "-", "topic", ["value"])] == [
        subject
    ]
    assert client.get_associations_by_resource_name("orders", "c", "topic", ["key"]) == []
    with refused(40904):
        client.create_association(request("bills"))
    with refused(40908):
        client.register_schema(subject, LONG)
    client.delete_associations("orders", cascade_lifecycle=True)
    assert client.get_subjects(subject, deleted=True) == []


REGISTER = "POST /subjects/none/versions"


@pytest.mark.long
@pytest.mark.parametrize(
    ("line", "body", "code"),
    [
        ("GET /nowhere", "", 404),
        ("PUT /subjects", "", 405),
        ("GET /subjects?limit=x", "", 400),
        ("GET /subjects/none/versions", "", 40401),
        ("GET /subjects/none/versions/0", "", 42202),
        ("GET /schemas/ids/x", "", 40403),
        ("GET /schemas/guids/x", "", 40403),
        ("GET /mode/none", "", 40409),
        ("PUT /mode", '{"mode":"x"}', 42204),
        ("PUT /config", '{"compatibility":"x"}', 42203),
        ("POST /associations", "{}", 42212),
        ("POST /subjects/%00/versions", '{"schema":"[]"}', 42208),
        (REGISTER, "", 422),
        (REGISTER, "{", 400),
        (REGISTER, "[" * 100_000, 400),
        (REGISTER, '{"schema":{}}', 400),
        (REGISTER, '{"schema":"\\ud800"}', 400),
        (REGISTER, "{}", 42201),
        (REGISTER, '{"schema":"[]","schemaType":"XML"}', 42201),
        (REGISTER, '{"schema":"[]","references":[{"name":"a","subject":"none","version":1}]}', 42201),
        (REGISTER, '{"schema":"[]","id":5}', 42205),
        (REGISTER, '{"schema":"[]","ruleSet":{"domainRules":[{}]}}', 42210),
        (REGISTER, json.dumps({"schema": json.dumps({"type": "int", "doc": "x" * 1_000_000})}), 42209),
    ],
    ids=lambda value: str(value)[:40],
)
def test_bad_requests(http, line, body, code):
    answer = http.request(*line.split(), content=body)
    assert (answer.json()["error_code"], answer.status_code) == (code, int(str(code)[:3]))
    assert len(answer.json()["message"].splitlines()) == 1
    assert "none" not in http.get("/subjects").json()


def test_validate_new_schemas_decides_about_avro_namespaces_and_defaults(client, http, subject):
    def record(*fields, name="Value", namespace="db-main.1shop.orders"):
        return Schema(json.dumps({"type": "record", "name": name, "namespace": namespace, "fields": fields}))

    def validate(wanted):
        http.put(f"/config/{subject}", json={"validateNewSchemas": wanted}).raise_for_status()

    kind = {"type": "enum", "name": "Größe", "symbols": ["groß"]}
    first = record({"name": "a", "type": kind}, {"name": "b", "type": ["null", "Value", "Größe"]})
    with refused(42201):
        client.register_schema(subject, first)
    validate(False)
    schema_id = client.register_schema(subject, first)
    assert client.test_compatibility(subject, record())
    assert not client.test_compatibility(subject, record({"name": "c", "type": "int"}))
    for wrong in (record(name="a-b"), record({"name": "a", "type": kind | {"symbols": ["a b"]}})):
        with refused(42201):
            client.register_schema(subject, wrong)

    validate(True)
    client.clear_caches()
    assert client.lookup_schema(subject, first).schema_id == schema_id
    for wrong in (record(), record({"name": "c", "type": "int", "default": "x"}, namespace="shop")):
        with refused(42201):
            client.register_schema(subject, wrong)
        with refused(42201):
            client.test_compatibility(subject, wrong)
