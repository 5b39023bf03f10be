"""The handlers on a state, without a node: rights, lasting answers, foreign records and bounds."""

from __future__ import annotations

import base64
import json
import random
import uuid

import pytest

from raftkafka.model.slices import PAUSE
from raftkafka.schemas import documents
from raftkafka.schemas.errors import RegistryError
from raftkafka.schemas.limits import IMPORTS_MAX
from raftkafka.services.registry.search import RESPELLED_MAX
from tests.unit.services.registry.nodeless import Registry, Rights

INT = {"schema": '"int"'}
LONG = {"schema": '"long"'}


@pytest.fixture
def registry():
    return Registry()


def referring(subject, text='"user"'):
    return {"schema": text, "references": [{"name": subject, "subject": subject, "version": 1}]}


def association(*entries):
    return {"resourceName": "t", "resourceNamespace": "c", "resourceId": "r", "associations": entries}


@pytest.mark.parametrize("subject", ["a", "missing"])
@pytest.mark.parametrize(
    ("line", "right"),
    [
        ("GET /subjects/S/versions", "READ"),
        ("GET /subjects/:.:S/versions/1/schema", "READ"),
        ("GET /contexts/./subjects/S/versions/1/referencedby", "READ"),
        ("GET /subjects/S/metadata", "READ"),
        ("POST /subjects/S", "READ"),
        ("POST /compatibility/subjects/S/versions/7", "READ"),
        ("POST /subjects/S/versions", "WRITE"),
        ("DELETE /subjects/S", "DELETE"),
        ("DELETE /subjects/S/versions/1", "DELETE"),
        ("GET /config/S", "DESCRIBE_CONFIGS"),
        ("GET /mode?subject=S", "DESCRIBE_CONFIGS"),
        ("PUT /config/S", "ALTER_CONFIGS"),
        ("DELETE /config/S", "ALTER_CONFIGS"),
        ("PUT /mode/S", "ALTER_CONFIGS"),
        ("DELETE /mode/S", "ALTER_CONFIGS"),
        ("GET /associations/subjects/S", "DESCRIBE"),
    ],
)
async def test_a_refusal_comes_first_and_is_audited_once(registry, line, right, subject):
    registry.store("a", 1, 1)
    line, rights = line.replace("S/", f"{subject}/").removesuffix("S") + subject * line.endswith("S"), Rights(set())
    with pytest.raises(
        RegistryError, match=f"^User 'ann' is denied operation {right} on subject '{subject}'$"
    ) as caught:
        await registry.decide(line, b"{", rights)
    assert (caught.value.code, rights.refused) == (40301, [f"{right} {subject}"])
    assert await registry(line, INT, {f"{right} {subject}"}) != 40301


async def test_answers_name_only_permitted_subjects(registry):
    for subject in ("a", "b", ":.x:a"):
        guid = (await registry(f"POST /subjects/{subject}/versions", INT))["guid"]
    granted = {"READ b", "DESCRIBE b"}
    assert await registry("GET /subjects", None, granted) == ["b"]
    assert await registry("GET /schemas/ids/1/subjects", None, granted) == ["b"]
    assert [each["subject"] for each in await registry("GET /schemas", None, granted)] == ["b"]
    assert await registry("GET /schemas", None, {"DESCRIBE b"}) == []
    assert await registry("GET /contexts", None, granted) == ["."]
    assert await registry("GET /contexts", None, {"DESCRIBE :.x:a"}) == [".", ".x"]
    for path in ("ids/1", "ids/1?subject=a", f"guids/{guid}"):
        assert (await registry(f"GET /schemas/{path}", None, granted))["subject"] == "b"
        assert await registry(f"GET /schemas/{path}", None, set()) == 40301
        assert "'a'" not in registry.message


async def test_a_writer_checks_and_looks_up_but_sees_no_stored_text(registry):
    registry.store("a", 1, 1, '"odd"')
    assert (await registry("POST /subjects/a", {"schema": '"odd"'}, {"WRITE a"}))["id"] == 1
    for granted in ({"WRITE a"}, {"READ a"}):
        answer = await registry("POST /compatibility/subjects/a/versions?verbose=true", INT, granted)
        assert (answer["is_compatible"], "odd" in str(answer)) == (False, "READ a" in granted)
    assert await registry("POST /subjects/a/versions", {}, {"WRITE a"}) == 40301


async def test_references_need_the_right_to_read(registry):
    registry.store("secret", 1, 1)
    await registry("POST /subjects/a/versions", referring("secret"))
    for target in ("secret", ":.:secret", "missing"):
        assert await registry("POST /subjects/b/versions", referring(target), {"WRITE b"}) == 40301
    assert (await registry("POST /subjects/b/versions", referring("a"), {"WRITE b", "READ a"}))["id"] == 3
    assert await registry("GET /schemas/ids/3?format=RESOLVED", None, {"READ b", "READ a"}) == 40301
    assert "'secret'" in registry.message


async def test_aliases_global_settings_imports_and_cascades_need_their_rights(registry):
    registry.store("a", 1, 1)
    await registry("PUT /config/mine", {"alias": ":.:a"})
    for granted in ({"READ mine"}, {"READ a"}):
        assert await registry("GET /subjects/mine/versions", None, granted) == 40301
    for scope in ("", "/:.:", "/:.__GLOBAL:"):
        assert await registry(f"PUT /mode{scope}", {"mode": "READONLY"}, {"ALTER_CONFIGS :.__GLOBAL:"}) == 40301
    assert await registry("GET /config", None, set()) == {"compatibilityLevel": "BACKWARD"}

    strong = association({"subject": "a", "lifecycle": "STRONG"})
    assert await registry("POST /associations", strong, {"READ a"}) == 40301
    await registry("POST /associations", strong, {"WRITE a"})
    assert await registry("GET /associations/resources/r", None, set()) == []
    assert await registry("DELETE /associations/resources/r?cascadeLifecycle=true", None, {"WRITE a"}) == 40301
    await registry("DELETE /associations/resources/r")

    await registry("DELETE /subjects/a")
    assert await registry("PUT /mode", {"mode": "IMPORT"}, {"ALTER_CONFIGS "}) == 40301
    await registry("PUT /mode?force=true", {"mode": "IMPORT"})
    assert (
        await registry("POST /subjects/a/versions", LONG | {"id": 9, "version": 1}, {"WRITE a", "ALTER_CONFIGS "})
        == 40301
    )
    assert await registry("GET /subjects/a/versions?deleted=true") == [1]


@pytest.mark.parametrize("context", ["", ":.x:"])
async def test_only_who_configures_the_context_may_import_a_new_id(registry, context):
    registry.store(f"{context}a", 1, 1)
    line, own = f"POST /subjects/{context}b/versions", {f"WRITE {context}b", f"ALTER_CONFIGS {context}b"}
    await registry(f"PUT /mode/{context}b", {"mode": "IMPORT"}, own)
    assert await registry(line, LONG | {"id": 2**31 - 1}, own) == 40301
    assert (await registry(line, INT | {"id": 1}, own))["id"] == 1
    assert (await registry(line, LONG | {"id": 7}, own | {f"ALTER_CONFIGS {context}"}))["id"] == 7


@pytest.mark.parametrize("imported", [{}, {"id": 1, "version": 1}])
async def test_an_id_stays_readable_between_the_records_of_its_new_registration(registry, imported):
    registry.store("a", 1, 1, deleted=True)
    if imported:
        await registry("PUT /mode?force=true", {"mode": "IMPORT"})
    for record in (await registry.decide("POST /subjects/a/versions", INT | imported)).records:
        registry.append(*record)
        assert await registry("GET /schemas/ids/1") != 40403
    registry.compact_and_restart()
    assert await registry("GET /subjects/a/versions?deleted=true") == [1 if imported else 2]


async def test_one_request_gives_two_schemas_two_ids(registry):
    entries = {"subject": "k", "associationType": "key", "schema": INT}, {"subject": "v", "schema": LONG}
    answer = await registry("POST /associations", association(*entries))
    assert [each["schema"]["id"] for each in answer["associations"]] == [1, 2]


@pytest.mark.parametrize(
    ("line", "body", "is_lasting"),
    [
        ("GET /", None, True),
        ("GET /schemas/types", None, True),
        ("GET /schemas/ids/1/schema", None, True),
        ("GET /subjects/a/versions/1", None, True),
        ("POST /subjects/a", INT, True),
        ("POST /subjects/a/versions", INT, True),
        ("POST /subjects/a/versions", LONG, False),
        ("POST /subjects/a/versions", INT | {"version": -1}, False),
        ("POST /subjects/a/versions", {}, False),
        ("POST /compatibility/subjects/a/versions", INT, False),
        ("GET /schemas/ids/1?fetchMaxId=true", None, False),
        ("GET /schemas/ids/1/versions", None, False),
        ("GET /subjects/a/versions/latest", None, False),
        ("GET /subjects", None, False),
    ],
)
async def test_lasting_answers(registry, line, body, is_lasting):
    registry.store("a", 1, 1)
    assert (await registry.decide(line, body)).is_lasting is is_lasting


@pytest.mark.parametrize("context", ["", ":.x:"])
@pytest.mark.parametrize(
    "line", ["DELETE /subjects/S?permanent=true", "DELETE /subjects/S/versions/1?permanent=true", "PUT /mode/S"]
)
async def test_an_id_is_not_reused_after_deletion_and_compaction(registry, line, context):
    registry.store(f"{context}a", 1, 7, magic=0)
    await registry(f"DELETE /subjects/{context}a/versions/1")
    await registry(line.replace("/S", f"/{context}a"), {"mode": "IMPORT"})
    registry.compact_and_restart()
    assert await registry("GET /subjects?deleted=true") == []
    assert (await registry(f"POST /subjects/{context}b/versions", LONG))["id"] == 8


async def test_a_linked_registry_reports_that_it_is_read_only(registry):
    registry.state.link = "east"
    assert await registry("GET /mode") == await registry("GET /mode/a") == {"mode": "READONLY"}


async def test_the_records_of_confluents_versions_are_replayed(registry):
    guid = uuid.uuid4()
    nulls = dict.fromkeys(("schemaType", "references", "ruleSet", "schemaTags"))
    metadata = {"tags": None, "properties": {"a": "1", "b": None}, "sensitive": None}
    registry.store("old", 1, 1, magic=0, deleted=False)
    registry.store("twin", 1, 1, metadata=None, **nulls)
    registry.store(
        "new", 1, 2, md5=base64.b64encode(guid.bytes).decode(), ts=1 << 41, offset=1 << 33, metadata=metadata
    )
    registry.store("gone", 1, 3)
    registry.append({"keytype": "NOOP", "subject": "new", "magic": 0}, None)
    registry.append({"keytype": "KEK", "tenant": "default", "name": "k"}, {"kmsType": "local"})
    registry.append({"keytype": "CONTEXT", "tenant": "default", "context": ".x"}, {"tenant": "default"})
    registry.append({"keytype": "CONFIG", "subject": None}, {"compatibilityLevel": "FULL", "alias": None})
    registry.append({"keytype": "DELETE_SUBJECT", "subject": "gone"}, {"subject": "gone", "version": 1})
    assert (await registry("GET /subjects/gone/versions/1?deleted=true"))["deleted"] is True
    registry.append({"keytype": "CLEAR_SUBJECT", "subject": None}, {"subject": None})
    assert await registry("GET /subjects?deleted=true") == ["new", "old", "twin"]
    assert await registry("GET /schemas/ids/1/subjects") == ["old", "twin"]
    assert (await registry(f"GET /schemas/guids/{guid}"))["metadata"] == {"properties": {"a": "1"}}
    assert await registry("GET /config") == {"compatibilityLevel": "FULL"}


@pytest.mark.long
def test_malformed_records_leave_the_indexes_whole(registry):
    chance = random.Random(1)
    odd = [None, -1, 0, 1, 2, 2**31 - 1, 2**70, 1.5, "", "a", ":.x:a", "AAAA", True, [], [{}], {}, {"a": None}]
    kinds = ["SCHEMA"] * 5 + ["NOOP", "DELETE_SUBJECT", "CLEAR_SUBJECT", "CONFIG", "MODE", "CONTEXT", "ASSOC"]
    for _ in range(1_000):
        key = {"keytype": chance.choice(kinds), "subject": chance.choice("ab"), "version": chance.randint(1, 3)}
        value = referring(chance.choice("ab")) | {"id": chance.randint(1, 3), "version": 2, "mode": "IMPORT"}
        name = chance.choice([*key, *value, "md5", "guid", "metadata", "ruleSet", "lastIdOf"])
        chance.choice([key, value])[name] = chance.choice(odd)
        before = repr(vars(registry.state))
        try:
            registry.append(key, chance.choice([value, value, None]))
        except ValueError:
            assert repr(vars(registry.state)) == before
    stored = registry.state.starting_with("")
    assert stored
    for each in stored:
        registry.append({"keytype": "SCHEMA", "subject": each.subject, "version": each.number}, None)
    assert not registry.state._index


@pytest.mark.long
async def test_a_large_subject_is_parsed_once_and_only_in_part(registry):
    for number in range(1, RESPELLED_MAX + 101):
        registry.store("a", number, number, f'"v {number}"')
    assert (await registry("POST /subjects/a", {"schema": '"v 1"'}))["id"] == 1
    assert not registry.parser.asked
    assert (await registry("POST /subjects/a", {"schema": '"v101"'}))["id"] == 101
    assert len(registry.parser.asked) == 1 + RESPELLED_MAX
    assert (await registry("POST /subjects/a/versions", INT))["id"] == RESPELLED_MAX + 101
    assert len(registry.parser.asked) == 2 + RESPELLED_MAX


async def test_a_stored_schema_beyond_the_limits_is_parsed_once(registry):
    registry.store("a", 1, 1)
    registry.store("a", 2, 2, '"huge"')
    assert (await registry("POST /subjects/a/versions", {"schema": '"huge"'}))["id"] == 2
    assert await registry("POST /subjects/a", LONG) == 40403
    assert await registry("POST /subjects/a/versions", LONG) == 409
    assert "Version 2 is invalid here or beyond a limit" in registry.message
    await registry("PUT /config/a", {"compatibility": "NONE"})
    assert (await registry("POST /subjects/a/versions", LONG))["version"] == 3
    assert [each.text for each in registry.parser.asked].count('"huge"') == 1


@pytest.mark.long
async def test_chains_of_references_are_bounded_and_circles_end(registry):
    for number in range(IMPORTS_MAX + 1):
        registry.store(f"s{number}", 1, number, references=referring(f"s{max(number - 1, 0)}")["references"])
    assert (await registry("POST /subjects/a/versions", referring(f"s{IMPORTS_MAX - 1}")))["version"] == 1
    assert len(registry.parser.asked[0].imports) == IMPORTS_MAX
    assert await registry("POST /subjects/b/versions", referring(f"s{IMPORTS_MAX}")) == 42201


async def test_a_refusal_from_a_changing_state_is_decided_again(registry):
    registry.store("a", 1, 1)
    await registry("POST /subjects/a", LONG)
    registry.store("a", 2, 2, '"other"')

    def register_meanwhile():
        if registry.parser.asked[-1].text == '"other"':
            registry.store("a", 3, 3, '"long"')

    registry.parser.meanwhile = register_meanwhile
    assert (await registry("POST /subjects/a/versions", LONG | {"version": 3}))["id"] == 3


def test_a_subject_is_deleted_at_once_although_the_work_pauses(registry):
    for number in range(1, 4):
        registry.store("a", number, number)
    seen = []
    token = PAUSE.set(lambda: seen.append([each.deleted for each in registry.state.versions("a", deleted=True)]))
    registry.append({"keytype": "DELETE_SUBJECT", "subject": "a"}, {"version": 3})
    PAUSE.reset(token)
    assert seen[-1] == [False] * 3
    assert not registry.state.versions("a")


@pytest.mark.long
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
@pytest.mark.parametrize(
    "more",
    [
        {"x": [[]] * 100_000},
        {"x": [10**4_000] * 20},
        {"x": "y" * 4_000_001},
        {"references": referring("a")["references"] * 100_000},
    ],
    ids=["arrays", "digits", "string", "references"],
)
async def test_a_body_that_would_take_long_to_parse_is_refused(registry, more, encoding):
    assert await registry("POST /subjects/a/versions", json.dumps(INT | more).encode(encoding)) == 42209


async def test_long_names_are_refused(registry):
    assert await registry(f"GET /subjects/{'a' * 20_000}/versions") == 400
    assert await registry("POST /subjects/a/versions", referring("a" * 20_000)) == 42208


@pytest.mark.parametrize("piece", [1, 2, 3, 100])
def test_escapes_do_not_confuse_the_measure_of_a_body(monkeypatch, piece):
    monkeypatch.setattr(documents, "_PIECE", piece)
    assert documents.measured(json.dumps(['\\\\"[,', "\\", {'"': 12}], indent=1))[1] == len("[,,{:12}]")
