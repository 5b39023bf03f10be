"""Associations between resources and subjects: which may exist together, and what they protect."""

from __future__ import annotations

import pytest

from tests.unit.services.registry.handlers.letters import to

STRONG = {"lifecycle": "STRONG"}
FROZEN = STRONG | {"frozen": True}
KEY = {"associationType": "key"}


@pytest.fixture(autouse=True)
def versions(registry):
    for schema_id, subject in enumerate("stu", 1):
        registry.store(subject, 1, schema_id, subject)


def request(resource, *entries, **more):
    names = {"resourceName": f"{resource}-name", "resourceNamespace": "c", "resourceId": resource}
    return names | {"associations": entries} | more


def of(subject, *parts, **fields):
    return {"subject": subject, **{key: value for each in parts for key, value in each.items()}, **fields}


async def refusal(registry, resource, *entries, **more):
    """None if the associations were created."""
    answer = await registry("POST /associations", request(resource, *entries, **more))
    return None if isinstance(answer, dict) else answer


async def test_an_association_is_weak_and_for_the_values_of_a_topic_by_default(registry):
    entry = {"subject": "s", "associationType": "value", "lifecycle": "WEAK", "frozen": False}
    resource = {"resourceName": "r-name", "resourceNamespace": "c", "resourceId": "r", "resourceType": "topic"}
    assert await registry("POST /associations", request("r", of("s"))) == resource | {"associations": [entry]}
    [stored] = await registry("GET /associations/subjects/s")
    assert stored == resource | entry | {"guid": stored["guid"]}
    assert (await registry.decide("POST /associations", request("r", of("s")))).records == ()


async def test_an_incomplete_or_contradictory_request_is_refused(registry):
    for name in ("resourceName", "resourceNamespace", "resourceId", "associations"):
        assert await refusal(registry, "r", of("s"), **{name: None}) == 42212, name
    for entry in ({}, of(""), of("s", associationType="both"), of("s", lifecycle="NONE"), of("s", frozen=True)):
        assert await refusal(registry, "r", entry) == 42212, entry
    assert await refusal(registry, "r") == 42212


async def test_a_resource_has_one_association_of_each_type(registry):
    assert await refusal(registry, "r", of("s"), of("t")) == 40903
    assert await refusal(registry, "r", of("s"), of("s")) is None
    assert await refusal(registry, "r", of("t")) == await refusal(registry, "r", of("s", STRONG)) == 40903
    assert await refusal(registry, "r", of("t", KEY)) is None
    assert await refusal(registry, "r", of("u"), resourceType="table") is None
    assert sorted(await registry.field("subject", "/associations/resources/r")) == ["s", "t", "u"]


async def test_only_weak_associations_share_a_subject(registry):
    assert await refusal(registry, "r", of("s", KEY), of("s", STRONG)) == 40904
    assert await refusal(registry, "r", of("s", KEY), of("t", STRONG)) is None
    for entry, expected in ((of("s", STRONG), 40904), (of("t", STRONG), 40904), (of("t"), 40905), (of("s"), None)):
        assert await refusal(registry, "q", entry) == expected, entry


async def test_an_associated_subject_needs_and_keeps_an_active_version(registry):
    await registry("DELETE /subjects/t")
    assert await refusal(registry, "r", of("none")) == await refusal(registry, "r", of("t")) == 40907
    await registry.register("s", "st")
    await refusal(registry, "r", of("s"))
    await registry.expect(
        ("DELETE /subjects/s", 40904),
        ("DELETE /subjects/s/versions/2", 2),
        ("DELETE /subjects/s/versions/2?permanent=true", 2),
        ("DELETE /subjects/s/versions/1", 40907),
        ("DELETE /associations/resources/r", None),
        ("DELETE /subjects/s/versions/1", 1),
    )


async def test_a_request_registers_its_schemas_with_its_associations_or_not_at_all(registry):
    def bringing(subject, text, *parts, **fields):
        return of(subject, *parts, schema={"schema": text}, **fields)

    async def registered(resource, *entries, prefix=""):
        answer = await registry(f"POST {prefix}/associations", request(resource, *entries))
        return [tuple(each["schema"][name] for name in ("subject", "id", "schema")) for each in answer["associations"]]

    assert await refusal(registry, "r", bringing("k", "a", KEY), bringing("k", "ab")) == 42212
    assert await refusal(registry, "r", bringing("k", "a", KEY), bringing("s", "x")) == 409
    assert await registry("GET /subjects") == ["s", "t", "u"]
    assert await registered("a", bringing("k", "a", KEY), bringing("k", "a")) == [("k", 4, "a")] * 2
    assert await registry("GET /subjects/k/versions") == [1]
    assert await refusal(registry, "b", bringing("l", "a", KEY), of("l")) is None
    entries = bringing("m", "cb", KEY, normalize=True), bringing("n", "bc")
    assert await registered("c", *entries) == [("m", 5, "bc"), ("n", 5, "bc")]
    entries = bringing(":.:o", "ed", KEY), bringing("p", "ed")
    assert await registered("d", *entries, prefix="/contexts/.x") == [("o", 6, "ed"), (":.x:p", 1, "ed")]


async def test_one_request_imports_no_two_schemas_under_one_id(registry):
    await registry("PUT /mode/:.__GLOBAL:?force=true", {"mode": "IMPORT"})
    for at, (context, schema, expected) in enumerate(
        [
            ("", {"schema": "b", "id": 10}, 42205),
            ("", {"schema": "a", "id": 11}, None),
            ("", {"schema": "b", "id": 20}, None),
            (":.x:", {"schema": "b", "id": 13}, None),
        ]
    ):
        first = of(f"k{at}", KEY, schema={"schema": "a", "id": 10 + at})
        assert await refusal(registry, f"r{at}", first, of(f"{context}v{at}", schema=schema)) == expected, schema


async def test_a_missing_right_is_reported_before_any_fact_about_a_subject(registry):
    referring = of("t", schema={"schema": "x", "references": [to("u")]})
    for granted in ({"WRITE none", "READ u"}, {"WRITE none", "WRITE t"}):
        assert await registry("POST /associations", request("r", of("none", KEY), referring), granted) == 40301


async def test_the_path_and_the_query_select_associations(registry):
    await refusal(registry, "r", of("s", KEY), of("t", STRONG))
    await refusal(registry, "q", of("u"), resourceName="r-name", resourceNamespace="d", resourceType="table")
    for path, expected in {
        "subjects/t": "t",
        "resources/r": "st",
        "resources/r-name": "",
        "resources/c/r-name": "st",
        "resources/d/r-name": "u",
        "resources/-/r-name": "stu",
        "resources/-/r-name?resourceType=table": "u",
        "resources/-/r-name?associationType=value": "tu",
        "resources/-/r-name?associationType=value&associationType=key&lifecycle=WEAK": "su",
        "resources/-/r-name?offset=1&limit=1": "t",
    }.items():
        assert "".join(await registry.field("subject", f"/associations/{path}")) == expected, path


async def test_only_a_cascade_deletes_subjects_and_only_those_that_the_resource_owns(registry):
    registry.store("t", 2, 4, deleted=True)
    await refusal(registry, "r", of("s", KEY), of("t", STRONG))
    await refusal(registry, "q", of("s", KEY), of("u", STRONG))
    await registry.expect(
        ("DELETE /associations/resources/q?associationType=value", None),
        ("DELETE /associations/resources/r?cascadeLifecycle=true", None),
        ("GET /subjects?deleted=true", ["s", "u"]),
        ("GET /associations/resources/r", []),
    )
    assert await registry.field("subject", "/associations/resources/q") == ["s"]


async def test_a_frozen_association_refuses_new_versions_and_goes_only_with_its_subject(registry):
    registry.store("user", 1, 4, "x", references=[to("s")])
    await refusal(registry, "r", of("s", FROZEN), of("t", KEY, STRONG))
    assert [await registry.register(*each) for each in (("s", "s"), ("s", "sa"), ("t", "ta"))] == [
        (1, 1),
        40908,
        (2, 5),
    ]
    await registry.expect(
        ("DELETE /associations/resources/r", 40908),
        ("DELETE /associations/resources/r?cascadeLifecycle=true", 42206),
        ("DELETE /subjects/user", [1]),
        ("DELETE /subjects/user?permanent=true", [1]),
        ("DELETE /associations/resources/r?cascadeLifecycle=true", None),
        ("GET /subjects?deleted=true", ["u"]),
    )
