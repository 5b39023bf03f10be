"""The config and the mode of the registry, a context and a subject."""

from __future__ import annotations

import pytest

from tests.unit.services.registry.handlers.letters import to

IMPORT = {"mode": "IMPORT"}


def level(name, **more):
    return {"compatibilityLevel": name, **more}


async def test_each_key_comes_from_the_narrowest_scope_that_sets_it(registry):
    """The global config is that of the default context. Only `:.__GLOBAL:` reaches the other contexts."""
    await registry("PUT /config/:.__GLOBAL:", {"compatibility": "FULL", "normalize": True})
    await registry("PUT /config", {"compatibility": "NONE"})
    await registry("PUT /contexts/.x/config", {"compatibility": "FORWARD"})
    await registry("PUT /config/:.x:s", {"normalize": False})
    await registry.expect(
        ("GET /config", level("NONE", normalize=True)),
        ("GET /config/s", 40408),
        ("GET /config/s?defaultToGlobal=true", level("NONE", normalize=True)),
        ("GET /config/:.y:s?defaultToGlobal=true", level("FULL", normalize=True)),
        ("GET /config/:.x:", level("FORWARD")),
        ("GET /config/:.x:s", level("FORWARD", normalize=False)),
        ("GET /config/:.x:s?defaultToGlobal=true", level("FORWARD", normalize=False)),
    )


async def test_a_change_of_the_config_keeps_the_keys_that_it_omits(registry):
    await registry.expect(
        ("PUT /config/s", {"compatibility": "full"}, {"compatibility": "full"}),
        ("PUT /config/s", {"normalize": True}, {"normalize": True}),
        ("PUT /config/s", {"compatibility": "MOSTLY"}, 42203),
        ("GET /config/s", level("FULL", normalize=True)),
        ("PUT /config/s", level("none"), level("none")),
        ("GET /config/s", level("NONE", normalize=True)),
        ("GET /config", level("BACKWARD")),
    )


async def test_deleting_a_setting_answers_with_it_and_restores_the_inherited_one(registry):
    for name, body, default, missing in [
        ("config", level("FULL"), level("BACKWARD"), 40408),
        ("mode", IMPORT, {"mode": "READWRITE"}, 40409),
    ]:
        await registry.expect(
            (f"DELETE /{name}/s", 40401),
            (f"DELETE /{name}", default),
            (f"PUT /{name}/s", body, body),
            (f"DELETE /{name}/s", body),
            (f"GET /{name}/s", missing),
            (f"PUT /{name}", body, body),
            (f"GET /{name}/s?defaultToGlobal=true", body),
            (f"DELETE /{name}", body),
            (f"GET /{name}", default),
        )


async def test_every_user_reads_the_settings_of_all_contexts_and_a_global_right_changes_them(registry):
    assert await registry("PUT /config/:.__GLOBAL:", level("FULL"), {"ALTER_CONFIGS "}) == level("FULL")
    assert await registry("GET /config/:.__GLOBAL:", None, set()) == level("FULL")
    assert await registry("GET /contexts/.x/config", None, set()) == 40301


async def test_the_right_to_change_a_setting_allows_reading_it_even_without_describe_configs(registry):
    assert await registry("GET /config/s?defaultToGlobal=true", None, {"ALTER_CONFIGS s"}) == level("BACKWARD")


async def test_the_narrowest_mode_applies_unless_a_wider_one_overrides_it(registry):
    for scope, mode, expected in [
        ("/:.__GLOBAL:", "READONLY", "READONLY"),
        ("/:.x:", "import", "IMPORT"),
        ("/:.x:s", "READWRITE", "READWRITE"),
        ("", "READONLY_OVERRIDE", "READWRITE"),
        ("/:.x:", "READONLY", "READWRITE"),
        ("/:.x:", "READONLY_OVERRIDE", "READONLY_OVERRIDE"),
    ]:
        assert await registry(f"PUT /mode{scope}", {"mode": mode}) == {"mode": mode.upper()}
        assert await registry("GET /mode/:.x:s?defaultToGlobal=true") == {"mode": expected}, (scope, mode)
    await registry.expect(("PUT /mode", {"mode": "WRITEONLY"}, 42204), ("PUT /mode", {}, 42204))


async def test_a_read_only_subject_refuses_every_change_but_that_of_its_mode(registry):
    def association(resource):
        return {"resourceName": "t", "resourceNamespace": resource, "resourceId": resource, "associations": entries}

    entries = [{"subject": "s"}]
    for number, text in enumerate("abc", 1):
        registry.store("s", number, number, text, deleted=number == 1)
    await registry("PUT /config/s", level("NONE"))
    await registry("POST /associations", association("r"))
    for mode in ("READONLY", "READONLY_OVERRIDE"):
        await registry.expect(
            ("PUT /mode/s", {"mode": mode}, {"mode": mode}),
            ("POST /subjects/s/versions", {"schema": "d"}, 42205),
            ("DELETE /subjects/s", 42205),
            ("DELETE /subjects/s/versions/2", 42205),
            ("DELETE /subjects/s/versions/1?permanent=true", 42205),
            ("PUT /config/s", level("FULL"), 42205),
            ("DELETE /config/s", 42205),
            ("POST /associations", association("q"), 42205),
            ("DELETE /associations/resources/r", 42205),
        )
        assert registry.message == "Subject s is in read-only mode"
        assert await registry.register("s", "b") == await registry.register("s", " b") == (2, 2)
    await registry("PUT /mode", {"mode": "READONLY"})
    assert await registry("PUT /config", level("FULL")) == 42205
    assert registry.message == "The registry is in read-only mode"


async def test_import_mode_needs_a_scope_without_active_versions_and_removes_its_deleted_ones(registry):
    for subject in ("s", "s2", ":.x:s", ":.xy:s"):
        registry.store(subject, 1, 1, "a", deleted=True)
    registry.store("s2", 2, 2, "b")
    await registry.expect(
        ("PUT /mode", IMPORT, 42205),
        ("PUT /mode/s2", IMPORT, 42205),
        ("PUT /mode/s", {"mode": "READONLY"}, {"mode": "READONLY"}),
        ("GET /subjects?deleted=true", [":.x:s", ":.xy:s", "s", "s2"]),
        ("PUT /mode/s", IMPORT, IMPORT),
        ("PUT /mode/:.x:", IMPORT, IMPORT),
        ("GET /subjects?deleted=true", [":.xy:s", "s2"]),
        ("PUT /mode/s2?force=true", IMPORT, IMPORT),
        ("PUT /mode/s2", IMPORT, IMPORT),
        ("GET /subjects/s2/versions?deleted=true", [1, 2]),
        ("DELETE /subjects/s2", [2]),
        ("PUT /mode", IMPORT, IMPORT),
        ("GET /subjects?deleted=true", [":.xy:s"]),
    )


@pytest.mark.parametrize("subject", ["s", ":.x:s"])
async def test_import_mode_for_all_contexts_needs_them_empty_and_removes_nothing(registry, subject):
    registry.store(subject, 1, 1, "a")
    await registry.expect(
        ("PUT /mode/:.__GLOBAL:", IMPORT, 42205),
        (f"DELETE /subjects/{subject}", [1]),
        ("PUT /mode/:.__GLOBAL:", IMPORT, IMPORT),
        ("GET /subjects?deleted=true", [subject]),
    )


async def test_import_mode_removes_versions_only_like_a_permanent_delete(registry):
    registry.store("s", 1, 1, "a", deleted=True)
    registry.store("user", 1, 2, "u", references=[to("s")], deleted=True)
    assert await registry("PUT /mode/s", IMPORT) == 42206
    assert await registry("PUT /mode", IMPORT, {"ALTER_CONFIGS ", "DELETE s"}) == 40301
    assert await registry("PUT /mode", IMPORT, {"ALTER_CONFIGS ", "DELETE s", "DELETE user"}) == IMPORT


async def test_an_alias_names_a_subject_of_its_own_context(registry):
    registry.store("s", 1, 1, "a")
    registry.store(":.x:s", 7, 1, "b")
    await registry("PUT /config/:.x:alias", {"alias": "s"})
    assert await registry("GET /subjects/:.x:alias/versions") == [7]
    assert await registry.register(":.x:alias", "bc") == (8, 2)
    assert await registry("GET /subjects") == [":.x:s", "s"]
