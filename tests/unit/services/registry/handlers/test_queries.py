"""What the lists contain, which version an id or a guid stands for, and how a request is read."""

from __future__ import annotations

import json

import pytest

from raftkafka.services.registry import call
from tests.unit.services.registry.handlers.letters import properties, to


@pytest.fixture(autouse=True)
def versions(registry):
    registry.store("gone", 1, 1, "a", deleted=True)
    registry.store("s", 1, 2, "b", deleted=True)
    registry.store("s", 2, 1, "a")
    registry.store("s", 3, 3, "c")
    registry.store("s", 4, 4, "d", deleted=True)
    registry.store("st", 1, 1, "a")
    registry.store(":.x:s", 1, 7, "a")
    registry.store(":.x:u", 1, 1, "u", references=[to("s")])


async def test_lists_show_active_all_or_only_deleted_entries(registry):
    for name, path, *expected in [
        (None, "/subjects?subjectPrefix=&", ["s", "st"], ["gone", "s", "st"], ["gone"]),
        (None, "/subjects/s/versions?", [2, 3], [1, 2, 3, 4], [1, 4]),
        (None, "/subjects/gone/versions?", 40401, [1], [1]),
        (None, "/schemas/ids/1/subjects?", ["s", "st"], ["gone", "s", "st"], ["gone"]),
        ("version", "/schemas/ids/1/versions?", [2, 1], [1, 2, 1], [1]),
        ("id", "/schemas?subjectPrefix=s&", [1, 3, 1], [2, 1, 3, 4, 1], [2, 4]),
        ("id", "/schemas?subjectPrefix=s&latestOnly=true&", [3, 1], [4, 1], [4]),
    ]:
        queries = {"deleted=false": 0, "deleted=TRUE": 1, "deletedOnly=true": 2, "deleted=true&deleted_only=true": 2}
        for query, at in queries.items():
            answer = await (registry.field(name, path + query) if name else registry(f"GET {path}{query}"))
            assert answer == expected[at], path + query


async def test_a_prefix_selects_subjects_of_one_context_or_of_all(registry):
    await registry.expect(
        ("GET /subjects", [":.x:s", ":.x:u", "s", "st"]),
        ("GET /subjects?subjectPrefix=:*:s", [":.x:s", "s", "st"]),
        ("GET /subjects?subjectPrefix=st", ["st"]),
        ("GET /subjects?subjectPrefix=:.:", ["s", "st"]),
        ("GET /subjects?subjectPrefix=:.x:", [":.x:s", ":.x:u"]),
        ("GET /contexts/.x/subjects", [":.x:s", ":.x:u"]),
        ("GET /contexts/x/subjects?subjectPrefix=u", [":.x:u"]),
        ("GET /contexts/:.x:/subjects?subjectPrefix=:.:st", ["st"]),
        ("GET /contexts/./subjects", ["s", "st"]),
    )


async def test_contexts_appear_with_their_first_schema(registry):
    for name in ("b", "ab", "a"):
        await registry.register(f":.{name}:s", "a")
    await registry.expect(
        ("GET /contexts", [".", ".a", ".ab", ".b"]), ("GET /contexts?contextPrefix=.a", [".a", ".ab"])
    )
    assert len((await registry.decide("POST /subjects/:.a:t/versions", {"schema": "b"})).records) == 1


async def test_offset_and_limit_select_a_page(registry):
    for query, expected in {
        "offset=1": [2, 3, 4],
        "offset=1&limit=2": [2, 3],
        "limit=1": [1],
        "limit=0": [1, 2, 3, 4],
        "offset=-1&limit=-1": [1, 2, 3, 4],
        "offset=4": [],
        "offset=x": 400,
    }.items():
        assert await registry(f"GET /subjects/s/versions?deleted=true&{query}") == expected, query


async def test_a_version_is_a_positive_number_or_the_latest(registry):
    for text, expected in {
        "2": 2,
        "latest": 3,
        "LATEST": 3,
        "-1": 3,
        "latest?deleted=true": 4,
        "1?deleted=true": 1,
        "1": 40402,
        "2147483647": 40402,
        **dict.fromkeys(("0", "-2", "2147483648", "1.0", "%D9%A2", "x"), 42202),
    }.items():
        assert await registry.field("version", f"/subjects/s/versions/{text}") == expected, text
    await registry.expect(
        ("GET /subjects/gone/versions/2", 40401), ("GET /subjects/gone/versions/2?deleted=true", 40402)
    )


async def test_an_id_is_answered_with_the_named_subject_or_else_an_active_version(registry):
    registry.store("twice", 1, 1, "a", deleted=True)
    registry.store("twice", 2, 1, "a")
    for path, expected in {
        "1": ("s", 2),
        "1?subject=st": ("st", 1),
        "1?subject=gone": ("gone", 1),
        "1?subject=twice": ("twice", 2),
        "1?subject=other": ("s", 2),
        "2": ("s", 1),
        "1?subject=:.x:": (":.x:u", 1),
        "7?subject=s": (":.x:s", 1),  # The default context lacks the id, and a subject of this name has it.
    }.items():
        answer = await registry(f"GET /schemas/ids/{path}")
        assert (answer["subject"], answer["version"]) == expected, path
    await registry.expect(("GET /schemas/ids/7", 40403), ("GET /schemas/ids/7?subject=st", 40403))
    for path, expected in {"1": None, "1?fetchMaxId=true": 4, "7?subject=s&fetchMaxId=true": 7}.items():
        assert await registry.field("maxId", f"/schemas/ids/{path}") == expected, path


async def test_the_right_to_see_a_subject_shows_no_schema_by_its_id(registry):
    for path in ("3", "3?subject=s"):
        assert await registry(f"GET /schemas/ids/{path}", None, {"DESCRIBE s"}) == 40301, path
    assert (await registry("GET /schemas/ids/1?subject=st", None, {"READ s", "READ st"}))["subject"] == "st"


async def test_the_refusal_of_an_id_names_the_missing_right_but_no_subject(registry):
    assert await registry("GET /schemas/ids/3", None, {"DESCRIBE s"}) == 40301
    assert registry.message.endswith("is denied operation READ on every subject of schema 3")


async def test_a_guid_names_a_schema_in_all_contexts_and_gives_no_id(registry):
    guid = await registry.field("guid", "/schemas/ids/1")
    answer = await registry(f"GET /schemas/guids/{guid.upper()}")
    assert (answer["schema"], "id" in answer) == ("a", False)
    assert await registry(f"GET /schemas/guids/{guid}/ids") == [{"context": ".x", "id": 7}, {"context": ".", "id": 1}]
    assert await registry("GET /schemas/guids/none/ids") == 40403


async def test_a_version_omits_its_empty_fields(registry):
    answer = await registry("GET /subjects/s/versions/3")
    assert answer == {
        "subject": "s",
        "version": 3,
        "id": 3,
        "guid": answer["guid"],
        "schemaType": "AVRO",
        "schema": "c",
    }
    assert (await registry.decide("GET /subjects/s/versions/3/schema")).body == b"c"


async def test_referenced_by_lists_the_ids_of_active_schemas_once(registry):
    for subject, schema_id in (("p", 9), ("q", 8), ("r", 8)):
        registry.store(subject, 1, schema_id, references=[to("s")])
    registry.store("p", 2, 10, references=[to("s"), to("s", 2)], deleted=True)
    await registry.expect(
        ("GET /subjects/s/versions/1/referencedby", [8, 9]),
        ("GET /subjects/s/versions/2/referencedby", []),
        ("GET /subjects/s/versions/5/referencedby", 40402),
    )


async def test_the_newest_version_with_all_named_properties_is_found(registry):
    for number, values in enumerate(({"a": "1", "b": "x y"}, {"a": "1"}, {"a": "%41"}, {"a": "1", "b": "2"}), 1):
        registry.store("m", number, 10 + number, metadata=properties(**values), deleted=number == 4)
    for query, expected in {
        "key=a&value=1": 2,
        "key=a&value=1&deleted=true": 4,
        "key=a&value=1&key=b&value=x%20y": 1,
        "key=b&value=x%2520y": 1,
        "key=a&value=%2541": 3,
        "key=a&value=1&key=b": 2,
        "key=b&value=1": 40403,
    }.items():
        assert await registry.field("version", f"/subjects/m/metadata?{query}") == expected, query


async def test_the_query_chooses_the_format_of_the_schema_and_its_references(registry):
    for query, text, subject in [
        ("", "u", "s"),
        ("format=resolved", "au", "s"),
        ("format=unknown", "u", "s"),
        ("referenceFormat=qualified", "u", ":.x:s"),
        ("reference_format=qualified", "u", ":.x:s"),
    ]:
        answer = await registry(f"GET /subjects/:.x:u/versions/1?{query}")
        assert (answer["schema"], answer["references"]) == (text, [to(subject, name="s")]), query
    # Only the resolved form shows another subject.
    assert await registry("GET /subjects/:.x:u/versions/1?format=serialized", None, {"READ :.x:u"}) != 40301


async def test_a_schema_that_does_not_parse_is_served_as_it_is_stored(registry):
    registry.store("foreign", 1, 9, "a!", references=[to("missing")])
    assert await registry.field("schema", "/schemas/ids/9") == "a!"


async def test_unknown_paths_and_methods_and_malformed_bodies_are_refused(registry):
    await registry.expect(
        ("GET /", {}),
        ("GET /subjects/s/versions/", [2, 3]),
        ("GET /subjects//versions", 404),
        ("GET /subjects/s/other", 404),
        ("GET /contexts/.x/other", 404),
        ("GET /contexts/.x", 405),
        ("PUT /subjects", 405),
        ("PUT /config", b"", 422),
        ("PUT /config", b"{", 400),
        ("PUT /config", b"\xff{}", 400),
        ("PUT /config", {"normalize": []}, 400),
        ("PUT /config", json.dumps({"alias": "ü"}, ensure_ascii=False).encode("utf-16"), {"alias": "ü"}),
    )


async def test_a_request_may_reach_each_limit_but_not_exceed_it(registry, monkeypatch):
    for more in (0, 1):
        target = "/subjects?x=".ljust(16_384 + more, "x")
        assert (await registry(f"GET {target}") == 400) == more
        assert await registry.register("t", "a", references=[to("x" * (16_384 + more))]) == (42201, 42208)[more]
    monkeypatch.setattr(call, "STRINGS_MAX", len('"alias""ab"'))
    monkeypatch.setattr(call, "SYNTAX_MAX", len("{:12}"))
    for alias, is_refused in (("ab", False), ("abc", True), (12, False), (123, True)):
        assert (await registry("PUT /config/t", {"alias": alias}) == 42209) == is_refused, alias
