"""With which versions a schema is compared, in which direction, and what the caller is told."""

from __future__ import annotations

from tests.unit.services.registry.handlers.letters import properties, to

CHECK = "POST /compatibility/subjects/s/versions"


async def passing(registry, texts, path="", **more):
    answers = {each: await registry(CHECK + path, {"schema": each, **more}) for each in texts.split()}
    return " ".join(text for text, answer in answers.items() if answer["is_compatible"])


async def test_the_level_chooses_the_direction_and_the_versions(registry):
    """Deleted versions never count."""
    for number, text in enumerate(("z", "ac", "ab", "z"), 1):
        registry.store("s", number, number, text, deleted=text == "z")
    for level, expected in {
        "NONE": "a b ab abc x",
        "BACKWARD": "ab abc",
        "FORWARD": "a b ab",
        "FULL": "ab",
        "BACKWARD_TRANSITIVE": "abc",
        "FORWARD_TRANSITIVE": "a",
        "FULL_TRANSITIVE": "",
    }.items():
        await registry("PUT /config/s", {"compatibility": level})
        assert await passing(registry, "a b ab abc x") == expected, level


async def test_a_version_in_the_path_is_the_only_one_compared(registry):
    assert await passing(registry, "a") == await passing(registry, "a", "/latest") == "a"
    await registry("PUT /config", {"compatibility": "BACKWARD_TRANSITIVE"})
    for number, text in enumerate("abc", 1):
        registry.store("s", number, number, text, deleted=text == "c")
    for path, expected in (("", "ab"), ("/1", "a ab"), ("/2", "b ab"), ("/latest", "b ab")):
        assert await passing(registry, "a b ab", path) == expected, path
    await registry.expect((f"{CHECK}/3", {"schema": "c"}, 40402), (f"{CHECK}/4", {"schema": "c"}, 40402))


async def test_only_versions_of_the_same_group_are_compared(registry):
    for number, (text, major) in enumerate((("a", "1"), ("b", "1"), ("c", "2")), 1):
        registry.store("s", number, number, text, metadata=properties(major=major))
    await registry("PUT /config", {"compatibilityGroup": "major"})
    assert await passing(registry, "a b ab c", metadata=properties(major="1")) == "b ab"
    assert await passing(registry, "a b ab c", metadata=properties(major="3")) == "a b ab c"
    assert await passing(registry, "a b ab c") == "c"  # It inherits the group of the latest version.
    await registry("PUT /config", {"compatibility": "BACKWARD_TRANSITIVE"})
    assert await passing(registry, "a b ab c", metadata=properties(major="1")) == "ab"


async def test_the_messages_name_the_newest_conflict(registry):
    registry.store("s", 1, 1, "x")
    registry.store("s", 2, 2, "ab")
    await registry("PUT /config", {"compatibility": "FULL_TRANSITIVE"})
    answer = await registry(f"{CHECK}?verbose=true", {"schema": "bc"})
    assert answer["messages"] == [
        "{errorType:'MISSING', description:'The new schema cannot read data of the old schema at /', additionalInfo:'a'}",
        "{errorType:'MISSING', description:'The old schema cannot read data of the new schema at /', additionalInfo:'c'}",
        "{oldSchemaVersion: 2}",
        "{oldSchema: 'ab'}",
        "{compatibility: 'FULL_TRANSITIVE'}",
    ]
    await registry.expect(
        (CHECK, {"schema": "bc"}, {"is_compatible": False}),
        (f"{CHECK}/2?verbose=true", {"schema": "ab"}, {"is_compatible": True, "messages": []}),
        ("POST /subjects/s/versions", {"schema": "bc"}, 409),
    )
    assert ", ".join(answer["messages"]) in registry.message
    assert await registry("GET /subjects/s/versions") == [1, 2]


async def test_an_invalid_schema_is_an_error_unless_the_check_is_verbose(registry):
    for text, query in (("a!", ""), ("a-", ""), ("a?", "normalize=true")):
        assert await registry(f"{CHECK}?{query}", {"schema": text}) == 42201, text
        expected = {"is_compatible": False, "messages": [registry.message]}
        assert await registry(f"{CHECK}?verbose=true&{query}", {"schema": text}) == expected, text
    assert await passing(registry, "a?") == "a?"


async def test_another_format_is_incompatible_even_with_a_version_that_does_not_parse(registry):
    for number, text in enumerate(("a", "a!"), 1):
        registry.store("s", number, number, text)
        assert await registry.register("s", "a", schemaType="JSON") == 409
        assert "SCHEMA_TYPE_CHANGED" in registry.message


async def test_the_fault_of_a_version_with_references_is_not_shown(registry):
    """It may quote a subject that the caller may not read."""
    registry.store("secret", 1, 1, "x")
    registry.store("s", 1, 2, "a!", references=[to("secret")])
    assert await registry.register("s", "a") == 409
    assert "OLD_SCHEMA_INVALID" in registry.message
    assert "cannot parse" not in registry.message


async def test_a_version_is_compared_once_its_missing_reference_has_arrived(registry):
    registry.store("s", 1, 1, "a", references=[to("late")])
    assert await passing(registry, "ab") == ""
    registry.store("late", 1, 2, "x")
    assert await passing(registry, "ab") == "ab"
