"""The rights that each route of the schema registry needs, from docs/guides/schema-registry.md."""

import json
import logging
from types import SimpleNamespace

import pytest

from raftkafka.model.api.registry import AskRegistry
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.services.registry import records, routes
from raftkafka.services.registry.decision import decide
from raftkafka.services.registry.state import State
from raftkafka.services.schema_log.callers import Callers
from tests.support.rights import grants
from tests.support.rights.checked import HOST, USER, NotingAuthorizer, caller, checked


def on(subject, *operations):
    name = f"_schemas:{subject}" if subject else "_schemas"
    return " or ".join(f"{each} TOPIC {name}" for each in operations)


INT, NONE, READONLY = {"schema": '"int"'}, {"compatibility": "NONE"}, {"mode": "READONLY"}
REFERRING = {"schema": '"user"', "references": [{"name": "sale", "subject": "sale", "version": 1}]}
RESOURCE = {"resourceName": "t", "resourceNamespace": "c", "resourceId": "r"}
GUID = "00000000-0000-0000-0000-000000000001"
READS, WRITES, DELETES = ({on("sale", each): None} for each in ("READ", "WRITE", "DELETE"))
USES = {on("sale", "READ", "WRITE"): None}
SEES_SETTINGS = {on("sale", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "READ", "WRITE"): None}
CONFIGURES, CONFIGURES_ALL = {on("sale", "ALTER_CONFIGS"): None}, {on("", "ALTER_CONFIGS"): None}
LISTS_OWNER = {on("owned", "DESCRIBE"): b'"owned"'}

CALLS = {
    "GET ": [("/", None, {})],
    "GET schemas/types": [("/schemas/types", None, {})],
    "GET contexts": [("/contexts", None, {f"{on(':.x:a', 'DESCRIBE')} or {on(':.x:', 'DESCRIBE')}": b'".x"'})],
    "DELETE contexts/:context": [("/contexts/.empty", None, {on(":.empty:", "DELETE"): None})],
    "GET schemas": [("/schemas", None, {on("sale", "READ"): b'"sale","version":1,"id"'})],
    **{
        f"GET schemas/ids/:id{each}": [(f"/schemas/ids/1{each}", None, READS)]
        for each in ("", "/schema", "/subjects", "/versions")
    },
    **{f"GET schemas/guids/:guid{each}": [(f"/schemas/guids/{GUID}{each}", None, READS)] for each in ("", "/ids")},
    "GET subjects": [("/subjects", None, {on("sale", "DESCRIBE"): b'"sale"'})],
    "POST subjects/:subject": [("/subjects/sale", INT, USES)],
    "DELETE subjects/:subject": [("/subjects/wage", None, {on("wage", "DELETE"): None})],
    "GET subjects/:subject/metadata": [("/subjects/sale/metadata", None, READS)],
    "GET subjects/:subject/versions": [
        ("/subjects/sale/versions", None, READS),
        ("/subjects/alias/versions", None, READS | {on("alias", "READ"): None}),
        ("/contexts/.x/subjects/a/versions", None, {on(":.x:a", "READ"): None}),
    ],
    "POST subjects/:subject/versions": [
        ("/subjects/sale/versions", {"schema": '"long"'}, WRITES),
        ("/subjects/new/versions", REFERRING, {on("new", "WRITE"): None} | READS),
        ("/subjects/sale/versions", {}, WRITES | READS),  # a copy of the latest version, which the response shows
        ("/subjects/imported/versions", INT | {"id": 99}, {on("imported", "WRITE"): None} | CONFIGURES_ALL),
    ],
    "GET subjects/:subject/versions/:version": [
        ("/subjects/sale/versions/1", None, READS),
        ("/subjects/wage/versions/1?format=resolved", None, {on("wage", "READ"): None} | READS),
    ],
    "DELETE subjects/:subject/versions/:version": [("/subjects/wage/versions/1", None, {on("wage", "DELETE"): None})],
    "GET subjects/:subject/versions/:version/schema": [("/subjects/sale/versions/1/schema", None, READS)],
    "GET subjects/:subject/versions/:version/referencedby": [
        ("/subjects/sale/versions/1/referencedby", None, READS | {on("wage", "DESCRIBE"): b"[2]"})
    ],
    "POST compatibility/subjects/:subject/versions": [("/compatibility/subjects/sale/versions", INT, USES)],
    "POST compatibility/subjects/:subject/versions/:version": [("/compatibility/subjects/sale/versions/1", INT, USES)],
    **{
        route: [call]
        for setting, body in (("config", NONE), ("mode", READONLY))
        for route, call in {
            f"GET {setting}": (f"/{setting}", None, {}),
            f"PUT {setting}": (f"/{setting}", body, CONFIGURES_ALL),
            f"DELETE {setting}": (f"/{setting}", None, CONFIGURES_ALL),
            f"GET {setting}/:subject": (f"/{setting}/sale", None, SEES_SETTINGS),
            f"PUT {setting}/:subject": (f"/{setting}/sale", body, CONFIGURES),
            f"DELETE {setting}/:subject": (f"/{setting}/sale", None, CONFIGURES),
        }.items()
    },
    "POST associations": [
        ("/associations", RESOURCE | {"resourceId": "new", "associations": [{"subject": "sale"}]}, WRITES)
    ],
    "GET associations/subjects/:subject": [("/associations/subjects/owned", None, {on("owned", "DESCRIBE"): None})],
    "GET associations/resources/:resourceId": [("/associations/resources/r", None, LISTS_OWNER)],
    "GET associations/resources/:resourceNamespace/:resourceName": [("/associations/resources/c/t", None, LISTS_OWNER)],
    "DELETE associations/resources/:resourceId": [("/associations/resources/r", None, {on("owned", "DELETE"): None})],
}
"""For each route: the target, the body, and the needs. Without a right, the call is refused or its answer lacks the bytes."""


async def parse(task, source, *more):
    """Every schema is valid and compatible, and is stored as it was sent."""
    return source.text if task in ("text", "formatted") else []


@pytest.fixture(scope="module")
def state():
    """Deciding changes nothing: a refusal returns no records to write."""
    state = State()

    def add(key, value):
        state.apply(records.decode(json.dumps(key).encode(), json.dumps(value).encode()))

    schemas = [("sale", INT | {"guid": GUID}), ("wage", REFERRING), ("owned", {"schema": '"null"'}), (":.x:a", INT)]
    for number, (subject, schema) in enumerate(schemas, 1):
        key = {"subject": subject, "version": 1}
        add({"keytype": "SCHEMA", "magic": 1, **key}, {**key, "id": number, **schema})
    association = {"subject": "owned", "resourceType": "topic", "associationType": "value", "lifecycle": "WEAK"}
    for record in (
        records.of_context(".x"),
        records.of_subject("CONFIG", "sale", {"compatibilityLevel": "FULL"}),
        records.of_subject("CONFIG", "alias", {"alias": "sale"}),
        records.of_subject("MODE", "sale", {"mode": "READWRITE"}),
        records.of_subject("MODE", "imported", {"mode": "IMPORT"}),
        records.of_association(RESOURCE | association | {"guid": GUID, "frozen": False}),
    ):
        add(*record)
    return state


def callers_of(state, authorizer, *, is_current=True):
    registry = SimpleNamespace(answer=lambda request, rights: decide(state, parse, request, rights))
    return Callers(registry=registry, authorizer=authorizer, is_current=lambda: is_current)


async def answer(state, request, rights):
    """The body, or None after a refusal; and the audited rights."""
    authorizer = NotingAuthorizer(rights)
    try:
        body = (await callers_of(state, authorizer).ask(caller(), request)).body or b""
    except RegistryError as error:
        if error.code is not Code.FORBIDDEN:
            raise
        body = None
    assert {api for _, api in authorizer.audited} <= {f"{request.method} {request.target.partition('?')[0]}"}
    return body, [right for right, _ in authorizer.audited]


def test_every_route_has_a_row():
    assert set(CALLS) == {f"{method} {path}" for path, methods in routes._ROUTES.items() for method in methods}


@pytest.mark.parametrize("route", CALLS)
async def test_the_rights_of_a_route(state, route):
    for target, content, needs in CALLS[route]:
        request = AskRegistry(method=route.split()[0], target=target, body=json.dumps(content).encode())
        for rights in grants.sufficient(needs):
            body, audited = await answer(state, request, rights)
            assert (body is None, audited) == (False, []), rights
            assert all(each in body for each in needs.values() if each), body
        for need, shown in needs.items():
            # Rights only add up, so one set stands for each of its substitutes.
            for rights in (grants.without(needs, need), grants.all_but(needs, need), grants.denied(need)):
                body, audited = await answer(state, request, rights)
                assert shown not in body if shown else body is None, (target, rights)
                assert audited == ([] if shown else [grants.choices(need)[0]]), (target, rights)


@pytest.mark.parametrize(("topic", "is_served"), [("sale", False), ("_schemas", False), ("*", True)])
async def test_only_the_wildcard_among_topics_covers_a_subject(state, topic, is_served):
    body, _ = await answer(state, AskRegistry(target="/subjects/sale/versions"), grants.exactly(f"ALL TOPIC {topic}"))
    assert (body is not None) == is_served


async def test_only_a_node_asks_in_the_name_of_a_user_and_gets_the_rights_of_that_user(state):
    callers = callers_of(state, NotingAuthorizer(grants.exactly(*READS), super_users=("User:root",)))

    def asked(user, host=HOST):
        return AskRegistry(target="/subjects/sale/versions", user=user, host=host)

    node = caller("ANONYMOUS", "192.0.2.9", node_id=2)
    assert (await callers.ask(node, asked(USER))).body == b"[1]"
    for other in (asked("bob"), asked(USER, "192.0.2.9")):
        with pytest.raises(RegistryError, match="is denied operation READ"):
            await callers.ask(node, other)
    with pytest.raises(ApiError, match="CLUSTER_AUTHORIZATION_FAILED"):
        await callers.ask(caller("root"), asked(USER))
    assert checked(asked("root"), ()).audited == [(grants.Right("CLUSTER_ACTION", "CLUSTER"), "ASK_REGISTRY")]


async def test_a_starting_node_answers_only_if_it_has_no_acls_to_wait_for(state):
    request = AskRegistry(target="/subjects/sale/versions")
    with pytest.raises(ApiError) as refused:
        await callers_of(state, NotingAuthorizer(grants.EVERYTHING), is_current=False).ask(caller(), request)
    assert refused.value.code is ErrorCode.BROKER_NOT_AVAILABLE
    assert (await callers_of(state, None, is_current=False).ask(caller(), request)).body == b"[1]"


async def test_without_acls_every_subject_is_listed(state):
    listed = await callers_of(state, None).ask(caller(), AskRegistry(target="/subjects"))
    assert set(json.loads(listed.body)) == {"sale", "wage", "owned", ":.x:a"}


@pytest.mark.parametrize("has_acls", [False, True])
async def test_a_change_is_audited_only_with_acls(caplog, has_acls):
    caplog.set_level(logging.INFO, "raftkafka.audit")

    async def change(request, rights):
        rights.note_change()

    authorizer = NotingAuthorizer(()) if has_acls else None
    callers = Callers(registry=SimpleNamespace(answer=change), authorizer=authorizer, is_current=lambda: True)
    await callers.ask(caller(), AskRegistry(method="DELETE", target="/subjects/sale?permanent=true"))
    told = [(each["event"], each["principal"], each["api"]) for each in map(json.loads, caplog.messages)]
    assert told == [("schemas changed", "User:ann", "DELETE /subjects/sale")] * has_acls
