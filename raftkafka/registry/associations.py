"""Handlers for associations, which tell serializers the subject of a topic's keys or values. Layer 4.

A STRONG association owns its subject, WEAK ones may share it. A frozen association also refuses new versions.
"""

from __future__ import annotations

import uuid
from typing import Final

from raftkafka.model.rights import AclOperation
from raftkafka.model.slices import sliced
from raftkafka.registry import records
from raftkafka.registry.call import Call
from raftkafka.registry.deletion import purge
from raftkafka.registry.registration import add, requested_schema
from raftkafka.registry.state import State
from raftkafka.registry.values import qualified
from raftkafka.schemas.documents import SCHEMA, Json
from raftkafka.schemas.errors import Code, RegistryError

_RESOURCE: Final = ("resourceName", "resourceNamespace", "resourceId")
_ENTRY: Final = {
    "subject": str,
    "associationType": str,
    "lifecycle": str,
    "frozen": bool,
    "normalize": bool,
    "schema": SCHEMA,
}
_REQUEST: Final[Json] = {**dict.fromkeys(_RESOURCE, str), "resourceType": str, "associations": [_ENTRY]}
_ANY_NAMESPACE: Final = "-"


async def create(state: State, call: Call) -> Json:
    resource: Json = {"resourceType": "topic"} | call.body(_REQUEST)
    for name in (*_RESOURCE, "associations"):
        _require(bool(resource.get(name)), f"{name} is missing")
    entries = [
        {"associationType": "value", "lifecycle": "WEAK", "frozen": False} | each
        for each in resource.pop("associations")
    ]
    for entry in sliced(entries):
        _require(bool(entry.get("subject")), "subject is missing")
        _require(entry["associationType"] in ("key", "value"), "associationType must be key or value")
        _require(entry["lifecycle"] in ("STRONG", "WEAK"), "lifecycle must be STRONG or WEAK")
        _require(entry["lifecycle"] == "STRONG" or not entry["frozen"], "only a STRONG association can be frozen")
        entry["subject"] = qualified(entry["subject"], call.context)
        call.require(entry["subject"], AclOperation.WRITE)
        requested_schema(call, entry["subject"], entry.get("schema", {}))
    proposed: list[Json] = []
    registered: dict[str, tuple[Json, Json]] = {}
    for entry in sliced(entries):
        subject, schema, normalize = entry["subject"], entry.pop("schema", None), entry.pop("normalize", False)
        if schema and subject not in registered:
            registered[subject] = schema, (await add(state, call, subject, schema, normalize=normalize)).to_json()
        _associate(state, resource | entry, proposed, has_version=subject in registered)
        if schema:
            _require(schema == registered[subject][0], "a request may register only one schema in a subject")
            entry["schema"] = registered[subject][1]
    call.records += [records.of_association(each | {"guid": str(uuid.uuid4())}) for each in proposed]
    return resource | {"associations": entries}


def find(state: State, call: Call) -> list[Json]:
    found = sliced(_matching(state, call))
    return call.page([each for each in found if call.rights.may(AclOperation.DESCRIBE, each["subject"])])


def delete(state: State, call: Call) -> None:
    found, cascade = call.page(_matching(state, call)), call.flag("cascadeLifecycle")
    for association in sliced(found):
        call.require(association["subject"], AclOperation.DELETE)
    owned = []
    for association in sliced(found):
        subject = association["subject"]
        state.check_writable(subject)
        if association.get("frozen") and not cascade:
            raise RegistryError(
                Code.ASSOCIATION_FROZEN, f"Subject '{subject}' has a frozen association; use cascadeLifecycle=true"
            )
        call.records.append(records.of_association(association)._replace(value=None))
        if cascade and association["lifecycle"] == "STRONG":
            owned += state.versions(subject, deleted=True)
    purge(state, call, owned)


def _matching(state: State, call: Call) -> list[Json]:
    wanted = {name: set(call.query.getlist(name)) for name in ("resourceType", "associationType", "lifecycle")}
    if call.path.get("resourceNamespace", _ANY_NAMESPACE) != _ANY_NAMESPACE:
        wanted["resourceNamespace"] = {call.path["resourceNamespace"]}
    field = next(name for name in ("subject", "resourceId", "resourceName") if name in call.path)
    value = call.subject(state, AclOperation.DESCRIBE) if field == "subject" else call.path[field]
    found = sliced(state.associated(value, field))
    return [each for each in found if all(each[name] in values for name, values in wanted.items() if values)]


def _associate(state: State, new: Json, proposed: list[Json], *, has_version: bool) -> None:
    subject = new["subject"]
    state.check_writable(subject)
    for old in sliced(state.associated(new["resourceId"], "resourceId") + proposed):
        if all(old[name] == new[name] for name in ("resourceType", "associationType")):
            if new.items() <= old.items():
                return
            raise RegistryError(
                Code.RESOURCE_ASSOCIATED,
                f"Resource '{new['resourceName']:.1000}' already has a {new['associationType']} association",
            )
    if not has_version and not state.versions(subject, last=1):
        raise RegistryError(Code.NO_ACTIVE_VERSION, f"Subject '{subject}' has no active version")
    for old in sliced(state.associated(subject) + proposed):
        if old["subject"] == subject and "STRONG" in (new["lifecycle"], old["lifecycle"]):
            code = Code.SUBJECT_ASSOCIATED if new["lifecycle"] == "STRONG" else Code.SUBJECT_STRONGLY_ASSOCIATED
            raise RegistryError(code, f"Subject '{subject}' already has a {old['lifecycle']} association")
    proposed.append(new)


def _require(condition: bool, problem: str) -> None:
    if not condition:
        raise RegistryError(Code.INVALID_ASSOCIATION, f"Invalid association: {problem}")
