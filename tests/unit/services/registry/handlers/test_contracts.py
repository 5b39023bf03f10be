"""The metadata and the rules of a schema: what it inherits, what is valid, and which schemas count as equal."""

from __future__ import annotations

from tests.unit.services.registry.handlers.letters import properties


def rules(*names, phase="domainRules", **fields):
    return {phase: [{"name": each, "disabled": False, **fields} for each in names]}


async def contract(registry, text, **more):
    answer = await registry("POST /subjects/s/versions", {"schema": text, **more})
    return answer.get("metadata"), answer.get("ruleSet")


async def test_only_what_a_request_omits_comes_from_the_latest_version(registry):
    one, two = properties(a="1"), properties(b="2")
    assert await contract(registry, "a", metadata=one, ruleSet=rules("r")) == (one, rules("r"))
    assert await contract(registry, "ab") == (one, rules("r"))
    assert await contract(registry, "abc", metadata=two) == (two, rules("r"))
    assert await contract(registry, "abcd", ruleSet=rules("q")) == (two, rules("q"))
    assert await contract(registry, "abcde", metadata={}, ruleSet={}) == (None, None)


async def test_metadata_lies_between_the_defaults_and_the_overrides_of_the_config(registry):
    def layer(name, keys):
        return {"tags": {key: [name] for key in keys}, "properties": dict.fromkeys(keys, name), "sensitive": [name]}

    await registry("PUT /config", {"defaultMetadata": layer("low", "abc"), "overrideMetadata": layer("top", "c")})
    metadata, _ = await contract(registry, "a", metadata=layer("own", "bc"))
    assert metadata == {
        "tags": {"a": ["low"], "b": ["own"], "c": ["top"]},
        "properties": {"a": "low", "b": "own", "c": "top"},
        "sensitive": ["low", "own", "top"],
    }


async def test_rules_lie_between_the_defaults_and_the_overrides_of_the_config(registry):
    default = rules(*"abc", expr="low") | rules("m", phase="migrationRules") | {"enableAt": "ALL"}
    await registry("PUT /config", {"defaultRuleSet": default, "overrideRuleSet": rules("c", expr="top")})
    own = {"domainRules": [{"name": "c"}, {"name": "b", "disabled": True}], "encodingRules": [{"name": "a"}]}
    _, merged = await contract(registry, "a", ruleSet=own | {"enableAt": "CLIENT"})
    assert merged == {
        "migrationRules": [{"name": "m", "disabled": False}],
        "domainRules": [
            {"name": "a", "expr": "low", "disabled": False},
            {"name": "b", "disabled": True},
            {"name": "c", "expr": "top", "disabled": False},
        ],
        "encodingRules": [{"name": "a", "disabled": False}],
        "enableAt": "CLIENT",
    }


async def test_rules_need_unique_names_and_a_mode_and_kind_of_their_phase(registry):
    valid = [
        *[rules("r", phase="migrationRules", mode=each) for each in ("UPGRADE", "DOWNGRADE", "UPDOWN")],
        *[rules("r", mode=each) for each in ("WRITE", "READ", "WRITEREAD")],
        *[rules("r", "q", phase="encodingRules", kind=each, mode="READ") for each in ("TRANSFORM", "CONDITION")],
        rules("r") | rules("r", phase="migrationRules"),
    ]
    invalid = [
        rules("r", "r"),
        rules("r", ""),
        rules(None, phase="encodingRules"),
        rules("r", mode="UPGRADE"),
        rules("r", phase="migrationRules", mode="WRITE"),
        rules("r", kind="OTHER"),
    ]
    for at, each in enumerate(valid + invalid):
        answers = [await registry(f"PUT /config/c{at}", {name: each}) for name in ("defaultRuleSet", "overrideRuleSet")]
        answers.append(await registry.register(f"s{at}", "a", ruleSet=each))
        assert [answer == 42210 for answer in answers] == [each in invalid] * 3, each


async def test_the_layout_of_a_contract_does_not_change_its_id(registry):
    one = {
        "metadata": {"tags": {"f": ["b", "a", "b"]}, "properties": {}, "sensitive": ["y", "x"]},
        "ruleSet": rules("r"),
    }
    other = {"metadata": {"tags": {"f": ["a", "b"]}, "sensitive": ["x", "y"]}, "ruleSet": rules("r", disabled=None)}
    assert await registry.register("s", "a", **one) == await registry.register("t", "a", **other) == (1, 1)
    registry.store("foreign", 1, 2, "a", ruleSet=rules("r", disabled=None))
    assert await registry.look_up("foreign", "a", ruleSet=rules("r")) == (1, 2)


async def test_a_lookup_compares_the_contract_and_a_version_property_only_if_it_was_sent(registry):
    def numbered(number):
        return {"properties": {"confluent:version": str(number)}}

    for number in (1, 2):
        registry.store("s", number, number, "a ", metadata=numbered(number))
    registry.store("s", 3, 3, "a ", ruleSet=rules("r"))
    registry.store("s", 4, 4, "b")
    for text in ("a ", " a"):
        for more, expected in [
            ({}, (2, 2)),
            ({"metadata": numbered(1)}, (1, 1)),
            ({"metadata": numbered(3)}, 40403),
            ({"ruleSet": rules("r")}, (3, 3)),
            ({"ruleSet": rules("q")}, 40403),
            ({"metadata": properties(k="v")}, 40403),
            ({"metadata": {"tags": {"f": ["PII"]}}}, 40403),
        ]:
            assert await registry.look_up("s", text, **more) == expected, (text, more)


async def test_a_lookup_prefers_the_schema_as_sent_and_a_registration_the_completed_one(registry):
    registry.store("s", 1, 1, "a")
    registry.store("s", 2, 2, "b")
    registry.store("s", 3, 3, "a", metadata=properties(k="v"))
    registry.store("s", 4, 4, "c", metadata=properties(k="v"))
    assert [await registry.look_up("s", text) for text in "abc"] == [(1, 1), (2, 2), (4, 4)]
    assert [await registry.register("s", text) for text in "abc"] == [(3, 3), (2, 2), (4, 4)]
