"""Which of several equal versions a schema finds, and how far the search goes."""

from __future__ import annotations

from raftkafka.services.registry import search
from tests.unit.services.registry.handlers.letters import to

NORMALIZE = "?normalize=true"


def store(registry, *texts, **more):
    for number, text in enumerate(texts, 1):
        registry.store("s", number, number, text, **more)


async def test_normalizing_prefers_the_normal_form_then_the_sent_text_then_the_newest(registry):
    store(registry, "c ba", "cba ")
    assert [await registry.look_up("s", text, NORMALIZE) for text in ("c ba", "acb")] == [(1, 1), (2, 2)]
    registry.store("s", 3, 3, "abc")
    registry.store("s", 4, 4, "bac")
    assert [await registry.look_up("s", "c ba", query) for query in (NORMALIZE, "")] == [(3, 3), (1, 1)]


async def test_the_same_text_in_another_format_is_another_schema(registry):
    store(registry, "a")
    assert await registry.look_up("s", "a", schemaType="JSON") == 40403


async def test_the_text_of_an_earlier_release_decides_only_if_the_meaning_does_not(registry):
    store(registry, "a+", "bca", "cba")
    assert await registry.look_up("s", "a*") == (1, 1)
    for earlier, expected in (("bca", (2, 2)), ("a+", (3, 3))):
        registry.parser.earlier_texts = lambda source, normalize, earlier=earlier: ["x", earlier]
        assert await registry.look_up("s", "acb", NORMALIZE) == expected, earlier


async def test_a_registration_searches_the_newest_versions_and_a_lookup_all(registry, monkeypatch):
    monkeypatch.setattr(search, "RESPELLED_MAX", 2)
    await registry("PUT /config", {"compatibility": "NONE"})
    store(registry, "a ", "b ", "c ", "d ", "e ")
    await registry("DELETE /subjects/s/versions/1")
    assert await registry.register("s", "d") == (4, 4)
    assert await registry.register("s", "c") == (6, 6)
    assert await registry.look_up("s", "b") == (2, 2)
    assert await registry.look_up("s", "a", "?deleted=true") == (1, 1)


async def test_the_newest_spelling_is_found_until_it_is_deleted_permanently(registry):
    store(registry, "a ", " a")
    await registry("DELETE /subjects/s/versions/2")
    assert await registry.look_up("s", "a", "?deleted=true") == (2, 2)
    await registry("DELETE /subjects/s/versions/2?permanent=true")
    assert await registry.look_up("s", "a", "?deleted=true") == (1, 1)
    assert registry.parser.asked.count(("text", "a ")) == 1


async def test_a_schema_with_inlined_references_is_found_in_its_normal_form_too(registry):
    registry.store("base", 1, 9, "b")
    store(registry, "a", references=[to("base")])
    assert await registry.look_up("s", "ab") == 40403
    assert await registry.look_up("s", "ab", NORMALIZE) == (1, 1)


async def test_a_schema_that_the_parser_refuses_is_not_parsed_again(registry):
    """One beyond the limits takes seconds each time."""
    store(registry, "a")
    for text, query in (("b#", NORMALIZE), ("b!", "")):
        registry.parser.asked.clear()
        assert (await registry.look_up("s", text, query), len(registry.parser.asked)) == (42201, 1), text


async def test_a_stored_version_is_parsed_once_although_it_is_deleted_or_stored_again(registry):
    store(registry, "a ")
    await registry.look_up("s", "a")
    await registry("DELETE /subjects/s/versions/1")
    registry.store("s", 2, 2, "b ", deleted=True)
    for _ in range(2):
        assert await registry.look_up("s", "b", "?deleted=true") == (2, 2)
    assert [text for task, text in registry.parser.asked if task == "text" and " " in text] == ["a ", "b "]
