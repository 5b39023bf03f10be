"""Which version and which id a schema gets, and when it gets none."""

from __future__ import annotations

from tests.unit.services.registry.handlers.letters import properties, to

LAST = 2**31 - 1


async def test_equal_schemas_share_an_id_within_their_context(registry):
    for subject, text, more, expected in [
        ("s", "a", {}, (1, 1)),
        ("s", "ab", {}, (2, 2)),
        ("s", " a", {}, (1, 1)),
        ("t", "a b", {}, (1, 2)),
        ("json", "ab", {"schemaType": "JSON"}, (1, 3)),
        ("referring", "ab", {"references": [to("s")]}, (1, 4)),
        ("described", "ab", {"metadata": properties(k="v")}, (1, 5)),
        (":.x:s", "ab", {}, (1, 1)),
        (":.x:t", "a", {}, (1, 2)),
        (":.:s", "abc", {}, (3, 6)),
    ]:
        assert await registry.register(subject, text, **more) == expected, (subject, text)


async def test_a_deleted_schema_returns_with_its_id_and_the_next_number(registry):
    """Its soft-deleted version is removed, unless a schema refers to it. Other subjects and schemas are not touched."""
    for subject in ("s", "referred", "other"):
        registry.store(subject, 1, 1, "a", deleted=True)
    registry.store("s", 2, 2, "b", deleted=True)
    registry.store("user", 1, 3, "u", references=[to("referred")], deleted=True)
    assert await registry.register("s", "a") == (3, 1)
    assert await registry.register("referred", "a") == (2, 1)
    await registry.expect(
        ("GET /subjects/s/versions?deleted=true", [2, 3]),
        ("GET /subjects/referred/versions?deleted=true", [1, 2]),
        ("GET /subjects/other/versions?deleted=true", [1]),
    )


async def test_a_requested_number_must_be_the_next_or_have_the_schema(registry):
    assert await registry.register("s", "a", version=2) == 42201
    assert await registry.register("s", "a") == (1, 1)
    assert await registry.register("s", "ab", version=1) == 42201
    assert await registry.register("s", "ab", version=3) == 42201
    assert await registry.register("s", "ab", version=2) == (2, 2)
    assert await registry.register("s", "a", version=1) == await registry.register("s", "a", version=0) == (1, 1)
    assert await registry.field("metadata", "/subjects/s/versions/1") is None
    assert await registry.field("metadata", "/subjects/s/versions/2") == {"properties": {"confluent:version": "2"}}


async def test_version_minus_one_makes_an_old_schema_the_latest_again(registry):
    await registry("PUT /config", {"compatibility": "NONE"})
    assert await registry.register("first", "a", version=-1) == (1, 1)
    for text in "ab":
        await registry.register("s", text)
    assert await registry.register("s", "b", version=-1) == (2, 3)
    assert await registry.register("s", "a", version=-1) == (3, 4)
    assert await registry.register("s", "c") == (4, 5)
    assert await registry.field("metadata", "/subjects/s/versions/4") == {"properties": {"confluent:version": "4"}}


async def test_a_request_without_a_schema_changes_the_metadata_of_the_latest_version(registry):
    assert await registry.register("s", "", metadata=properties(k="v")) == 42201
    registry.store("base", 1, 1, "b")
    await registry.register("s", "a", schemaType="JSON", references=[to("base")])
    assert await registry.register("s", " ", metadata=properties(k="v")) == (2, 3)
    first, second = [await registry(f"GET /subjects/s/versions/{number}") for number in (1, 2)]
    assert second == first | {"version": 2, "id": 3, "guid": second["guid"], "metadata": properties(k="v")}


async def test_reserved_names_and_control_characters_are_no_subjects(registry):
    for subject in ("__GLOBAL", "__EMPTY", ":.x:", ":.x:__GLOBAL", ":.:", "a%1F", "a%7F", "a%C2%9F", ":.%00:a"):
        assert await registry.register(subject, "a") == 42208, subject
    for subject in ("__GLOBALS", "a%20b", "a%C2%A0", "a%2Fb"):
        assert await registry.register(subject, "a") == (1, 1), subject


async def test_a_request_names_an_id_exactly_in_import_mode(registry):
    registry.store("s", 1, 1, "a")
    assert await registry.register("s", "a", id=1) == await registry.register("s", "a", id=-1) == (1, 1)
    for text, schema_id in (("a", 0), ("a", 2), ("ab", 0), ("ab", 2)):
        assert await registry.register("s", text, id=schema_id) == 42205, (text, schema_id)
    await registry("PUT /mode?force=true", {"mode": "IMPORT"})
    assert await registry.register("s", "a") == (1, 1)
    assert await registry.register("s", "ab") == 42205
    assert await registry.register("s", "ab", id=0) == (2, 0)


async def test_an_import_keeps_the_id_the_number_and_the_content(registry):
    """It is not checked for compatibility, and inherits nothing."""
    registry.store("s", 2, 2, "a", metadata=properties(k="v"))
    await registry("PUT /config", {"defaultMetadata": properties(owner="me")})
    await registry("PUT /mode?force=true", {"mode": "IMPORT"})
    for text, more, expected in [
        ("b-", {"id": 9, "version": 1}, (1, 9)),
        ("b-", {"id": 9, "version": 1}, (1, 9)),
        ("b-", {"id": 9, "version": 5}, (5, 9)),
        ("c", {"id": 4}, (6, 4)),
        ("d", {"id": 5, "version": -1}, (7, 5)),
        ("e", {"id": 9}, 42205),
        ("e", {"id": 6, "version": 2}, 42205),
    ]:
        assert await registry.register("s", text, **more) == expected, (text, more)
    assert await registry("GET /subjects/s/versions") == [1, 2, 5, 6, 7]
    assert await registry.field("metadata", "/subjects/s/versions/6") is None
    await registry("DELETE /mode")
    assert await registry.register("t", "a") == (1, 10)


async def test_an_import_replaces_a_deleted_version_unless_a_schema_refers_to_it(registry):
    for number, text in enumerate("abc", 1):
        registry.store("s", number, number, text, deleted=True)
    registry.store("user", 1, 4, "u", references=[to("s", 2), to("s", 3, "other")], deleted=True)
    await registry("PUT /mode?force=true", {"mode": "IMPORT"})
    assert await registry.register("t", "x", id=1) == 42205
    assert await registry.register("s", "x", id=7, version=1) == (1, 7)
    assert await registry.register("s", "y", id=8, version=2) == 42206
    assert await registry.register("s", "c", id=3, version=3) == (3, 3)
    await registry.expect(("GET /subjects/s/versions", [1, 3]), ("GET /schemas/ids/1", 40403))


async def test_replacing_a_deleted_version_needs_the_right_to_delete(registry):
    registry.store("s", 1, 1, "a", deleted=True)
    await registry("PUT /mode?force=true", {"mode": "IMPORT"})
    line, body = "POST /subjects/s/versions", {"schema": "b", "id": 2, "version": 1}
    importer = {"WRITE s", "ALTER_CONFIGS "}
    assert await registry(line, body, importer | {"ALTER_CONFIGS s"}) == 40301
    assert (await registry(line, body, importer | {"DELETE s"}))["id"] == 2


async def test_the_id_of_a_version_that_an_import_has_replaced_is_not_reused(registry):
    registry.store("s", 1, 9, "a", deleted=True)
    await registry("PUT /mode/s?force=true", {"mode": "IMPORT"})
    assert await registry.register("s", "b", id=2, version=1) == (1, 2)
    registry.compact_and_restart()
    assert await registry.register("t", "c") == (1, 10)


async def test_ids_and_numbers_end_with_32_bits(registry):
    registry.store("s", LAST - 1, 1, "a")
    assert await registry.register("s", "ab") == (LAST, 2)
    assert await registry.register("s", "abc") == 42205
    assert await registry.field("id", f"/subjects/s/versions/{LAST}") == 2
    registry.store("t", 1, LAST - 1, "t")
    assert await registry.register("t", "tu") == (2, LAST)
    assert await registry.register("t", "tuv") == 42205


async def test_a_reference_needs_an_active_version_of_the_same_context(registry):
    registry.store("base", 1, 1, "a")
    registry.store("base", 2, 2, "b")
    registry.store("base", 3, 3, "c", deleted=True)
    for subject, reference in (
        ("s", to("base", 3)),
        ("s", to("base", 4)),
        ("s", to("none", -1)),
        (":.x:s", to("base")),
    ):
        assert await registry.register(subject, "u", references=[reference]) == 42201, (subject, reference)
    assert await registry.register("s", "u", references=[to("base", -1), to("base", 1, "old")]) == (1, 4)
    assert await registry.field("references", "/subjects/s/versions/1") == [to("base", 2), to("base", 1, "old")]
    assert await registry.register(":.x:s", "u", references=[to(":.:base")]) == (1, 1)


async def test_a_deleted_schema_is_still_found_once_the_version_that_it_refers_to_is_deleted(registry):
    registry.store("base", 1, 1, "a", deleted=True)
    registry.store("s", 1, 2, "u", references=[to("base", 1)], deleted=True)
    assert await registry.look_up("s", "u", "?deleted=true", references=[to("base", 1)]) == (1, 2)


async def test_references_are_resolved_once_each_and_before_their_users(registry):
    registry.store(":.x:a", 1, 1, "a", deleted=True)
    registry.store(":.x:b", 1, 2, "b", references=[to("a")])
    registry.store(":.x:c", 1, 3, "c", references=[to("a")])
    registry.store("s", 1, 1, "s", references=[to(":.x:b"), to(":.x:c")])
    assert await registry.field("schema", "/subjects/s/versions/1?format=resolved") == "abcs"
    assert await registry.look_up("s", "abcs") == (1, 1)


async def test_the_query_or_the_config_asks_for_the_normal_form(registry):
    for subject in "xy":
        registry.store(subject, 1, 1, "a")
    await registry("PUT /config/configured", {"normalize": True})
    sent = [to("y"), to("x"), to("y")]
    for subject, query, text, references in [
        ("plain", "", "cb", sent),
        ("asked", "?normalize=true", "bc", [to("x"), to("y")]),
        ("configured", "", "bc", [to("x"), to("y")]),
    ]:
        answer = await registry(f"POST /subjects/{subject}/versions{query}", {"schema": "c b", "references": sent})
        assert (answer["schema"], answer["references"]) == (text, references), subject

    registry.store("s", 1, 9, "cba")
    assert await registry.look_up("s", "bca") == 40403
    assert await registry.look_up("s", "bca", "?normalize=true") == (1, 9)
    await registry("PUT /config/s", {"normalize": True})
    assert await registry.look_up("s", "bca") == (1, 9)


async def test_a_lookup_tells_a_missing_subject_from_a_missing_schema(registry):
    registry.store("gone", 1, 1, "a", deleted=True)
    registry.store("s", 1, 1, "a", deleted=True)
    registry.store("s", 2, 2, "b")
    for subject, query, expected in [
        ("none", "", 40401),
        ("none", "?deleted=true", 40401),
        ("gone", "", 40401),
        ("gone", "?deleted=true", (1, 1)),
        ("s", "", 40403),
        ("s", "?deleted=true", (1, 1)),
    ]:
        assert await registry.look_up(subject, "a", query) == expected, (subject, query)


async def test_validate_new_schemas_chooses_what_is_checked(registry):
    """If it is not set, names are checked. A latest version of the same format excuses its invalid name."""
    await registry("PUT /config", {"compatibility": "NONE"})
    for wanted, accepted in ((None, ["a?"]), (False, ["a-", "a?"]), (True, [])):
        for at, text in enumerate(("a-", "a?")):
            await registry(f"PUT /config/{wanted}{at}", {"validateNewSchemas": wanted})
            assert (await registry.register(f"{wanted}{at}", text) != 42201) == (text in accepted), (wanted, text)
    registry.store("avro", 1, 11, "b-")
    registry.store("json", 1, 12, "b-", schemaType="JSON")
    assert await registry.register("json", "bc-") == 42201
    assert await registry.register("avro", "bc-") == (2, 13)


async def test_only_an_answer_that_names_no_latest_version_outlasts_an_outage(registry):
    registry.store("base", 1, 1, "b")
    registry.store("s", 1, 2, "a", references=[to("base")])
    for line in ("POST /subjects/s", "POST /subjects/s/versions"):
        for version, is_lasting in ((1, True), (-1, False)):
            decision = await registry.decide(line, {"schema": "a", "references": [to("base", version)]})
            assert (decision.is_lasting, decision.records) == (is_lasting, ()), (line, version)
    guid = await registry.field("guid", "/schemas/ids/1")
    assert (await registry.decide(f"GET /schemas/guids/{guid}")).is_lasting
