"""What a soft and a permanent delete remove, what they keep, and what stops them."""

from __future__ import annotations

import pytest

from tests.unit.services.registry.handlers.letters import to

V = "/subjects/s/versions"


@pytest.fixture(autouse=True)
def versions(registry):
    for number, text in enumerate("abc", 1):
        registry.store("s", number, number, text)
    registry.store("s2", 1, 4, "d")


async def test_a_version_is_hidden_first_and_removed_second(registry):
    await registry.expect(
        (f"DELETE {V}/2?permanent=true", 40407),
        (f"DELETE {V}/2", 2),
        (f"DELETE {V}/2", 40406),
        (f"GET {V}", [1, 3]),
        (f"GET {V}/2", 40402),
        (f"GET {V}?deleted=true", [1, 2, 3]),
    )
    assert await registry.field("schema", "/schemas/ids/2") == "b"
    await registry.expect(
        (f"DELETE {V}/2?permanent=true", 2),
        (f"DELETE {V}/2?permanent=true", 40402),
        (f"GET {V}?deleted=true", [1, 3]),
        ("GET /schemas/ids/2", 40403),
        ("DELETE /subjects/none/versions/1", 40401),
    )


async def test_latest_is_the_newest_version_that_the_kind_of_delete_sees(registry):
    await registry.expect(
        (f"DELETE {V}/latest?permanent=true", 40407),
        (f"DELETE {V}/latest", 3),
        (f"DELETE {V}/latest", 2),
        (f"DELETE {V}/latest?permanent=true", 3),
        (f"DELETE {V}/-1", 1),
        (f"DELETE {V}/latest", 40401),
        (f"GET {V}?deleted=true", [1, 2]),
    )


async def test_a_subject_is_hidden_first_and_removed_second(registry):
    await registry.expect(
        ("DELETE /subjects/none", 40401),
        (f"DELETE {V}/2", 2),
        ("DELETE /subjects/s?permanent=true", 40405),
        ("DELETE /subjects/s", [1, 3]),
        ("DELETE /subjects/s", 40404),
        (f"GET {V}", 40401),
        (f"GET {V}?deleted=true", [1, 2, 3]),
        ("GET /subjects", ["s2"]),
        ("DELETE /subjects/s?permanent=true", [1, 2, 3]),
        ("GET /subjects?deleted=true", ["s2"]),
        ("GET /schemas/ids/1", 40403),
    )
    assert await registry.register("s", "a") == (1, 5)


async def test_compaction_brings_back_no_version_of_a_subject_that_was_deleted_twice(registry):
    await registry("DELETE /subjects/s")
    await registry("PUT /mode/s?force=true", {"mode": "IMPORT"})
    await registry.register("s", "a", id=1, version=1)
    assert await registry("DELETE /subjects/s") == [1]
    registry.compact_and_restart()
    await registry.expect((f"GET {V}", 40401), (f"GET {V}?deleted=true", [1, 2, 3]))


async def test_an_active_referrer_stops_every_delete_and_a_deleted_one_the_permanent(registry):
    registry.store(":.x:user", 1, 1, "u", references=[to(":.:s", 2)])
    registry.store(":.x:other", 1, 2, "o", references=[to("s", 3)])  # That is a subject of its own context.
    await registry.expect(
        (f"DELETE {V}/2", 42206),
        ("DELETE /subjects/s", 42206),
        (f"DELETE {V}/3", 3),
        ("DELETE /subjects/:.x:user", [1]),
        (f"DELETE {V}/2", 2),
        ("DELETE /subjects/s", [1]),
        (f"DELETE {V}/2?permanent=true", 42206),
        ("DELETE /subjects/s?permanent=true", 42206),
        ("DELETE /subjects/:.x:user?permanent=true", [1]),
        ("DELETE /subjects/s?permanent=true", [1, 2, 3]),
    )


async def test_references_within_a_subject_do_not_stop_its_deletion(registry):
    registry.store("s", 4, 5, "e", references=[to("s")])
    await registry.expect(
        (f"DELETE {V}/1", 42206),
        ("DELETE /subjects/s", [1, 2, 3, 4]),
        ("DELETE /subjects/s?permanent=true", [1, 2, 3, 4]),
    )


async def test_a_subject_loses_its_settings_with_its_last_stored_version(registry):
    async def settings():
        return await registry.field("compatibilityLevel", "/config/s"), await registry.field("mode", "/mode/s")

    await registry("PUT /config/s", {"compatibility": "FULL"})
    await registry("PUT /mode/s", {"mode": "READWRITE"})
    for line in ("/subjects/s", f"{V}/1?permanent=true", f"{V}/3?permanent=true"):
        await registry(f"DELETE {line}")
        assert await settings() == ("FULL", "READWRITE"), line
    await registry(f"DELETE {V}/2?permanent=true")
    assert await settings() == (40408, 40409)


async def test_only_an_empty_context_is_deleted(registry):
    await registry.register(":.x:s", "a")
    await registry.register(":.xy:s", "a")
    await registry.expect(
        ("DELETE /contexts/.", 42211),
        ("DELETE /contexts/.x", 42211),
        ("DELETE /subjects/:.x:s", [1]),
        ("DELETE /contexts/.x", 42211),
        ("DELETE /subjects/:.x:s?permanent=true", [1]),
        ("PUT /mode/:.x:", {"mode": "READONLY"}, {"mode": "READONLY"}),
        ("DELETE /contexts/.x", 42205),
        ("DELETE /mode/:.x:", {"mode": "READONLY"}),
        ("GET /contexts", [".", ".x", ".xy"]),
        ("DELETE /contexts/.x", None),
        ("GET /contexts", [".", ".xy"]),
    )
    assert (await registry.decide("DELETE /contexts/.x")).records == ()
    assert await registry.register(":.x:s", "b") == (1, 2)


async def test_a_subject_in_the_query_does_not_stand_in_for_the_context(registry):
    registry.append({"keytype": "CONTEXT", "context": ".x"}, {})
    assert await registry("DELETE /contexts/.x?subject=:.:s", None, {"DELETE s"}) == 40301
    await registry("PUT /mode/:.x:", {"mode": "READONLY"})
    await registry.expect(
        ("DELETE /contexts/.x?subject=:.:s", 42205),
        ("DELETE /contexts/.?subject=s", 42211),
        ("GET /contexts", [".", ".x"]),
    )
