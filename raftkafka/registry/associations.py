"""Handlers for associations, which tell serializers the subject of a topic's keys or values. Layer 4.

A STRONG association owns its subject, WEAK ones may share it. A frozen association also refuses new versions.
"""

from __future__ import annotations

import uuid
from typing import Final

from raftkafka.registry import records
from raftkafka.registry.call import Call
from raftkafka.registry.deletion import remove_subject
from raftkafka.registry.registration import add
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


def create(state: State, call: Call) -> Json:
    resource: Json = {"resourceType": "topic"} | call.body(_REQUEST)
    for name in (*_RESOURCE, "associations"):
        _require(bool(resource.get(name)), f"{name} is missing")
    entries = []
    for requested in resource.pop("associations"):
        entry = {"associationType": "value", "lifecycle": "WEAK", "frozen": False} | requested
        _require(bool(entry.get("subject")), "subject is missing")
        _require(entry["associationType"] in ("key", "value"), "associationType must be key or value")
        _require(entry["lifecycle"] in ("STRONG", "WEAK"), "lifecycle must be STRONG or WEAK")
        _require(entry["lifecycle"] == "STRONG" or not entry["frozen"], "only a STRONG association can be frozen")
        entry["subject"] = qualified(entry["subject"], call.context)
        schema, normalize = entry.pop("schema", None), entry.pop("normalize", False)
        added = {"schema": add(state, entry["subject"], schema, normalize=normalize).to_json()} if schema else {}
        _associate(state, resource | entry)
        entries.append(entry | added)
    return resource | {"associations": entries}


def find(state: State, call: Call) -> list[Json]:
    wanted = {name: call.query.getlist(name) for name in ("resourceType", "associationType", "lifecycle")}
    wanted |= {name: [call.path[name]] for name in _RESOURCE if name in call.path}
    if "subject" in call.path:
        wanted["subject"] = [call.subject(state)]
    if call.path.get("resourceNamespace") == _ANY_NAMESPACE:
        del wanted["resourceNamespace"]
    found = [
        each
        for each in state.associations.values()
        if all(each[name] in values for name, values in wanted.items() if values)
    ]
    return call.page(found)


def delete(state: State, call: Call) -> None:
    cascade = call.flag("cascadeLifecycle")
    for association in find(state, call):
        subject = association["subject"]
        state.check_writable(subject)
        if association.get("frozen") and not cascade:
            raise RegistryError(
                Code.ASSOCIATION_FROZEN, f"Subject '{subject}' has a frozen association; use cascadeLifecycle=true"
            )
        state.propose(records.of_association(association)._replace(value=None))
        if cascade and association["lifecycle"] == "STRONG":
            remove_subject(state, subject, permanent=False)
            remove_subject(state, subject, permanent=True)


def _associate(state: State, new: Json) -> None:
    subject = new["subject"]
    state.check_writable(subject)
    for old in state.associations.values():
        if all(old[name] == new[name] for name in ("resourceId", "resourceType", "associationType")):
            if new.items() <= old.items():
                return
            raise RegistryError(
                Code.RESOURCE_ASSOCIATED,
                f"Resource '{new['resourceName']}' already has a {new['associationType']} association",
            )
    if not state.versions(subject):
        raise RegistryError(Code.NO_ACTIVE_VERSION, f"Subject '{subject}' has no active version")
    for old in state.associated(subject):
        if "STRONG" in (new["lifecycle"], old["lifecycle"]):
            code = Code.SUBJECT_ASSOCIATED if new["lifecycle"] == "STRONG" else Code.SUBJECT_STRONGLY_ASSOCIATED
            raise RegistryError(code, f"Subject '{subject}' already has a {old['lifecycle']} association")
    state.propose(records.of_association(new | {"guid": str(uuid.uuid4())}))


def _require(condition: bool, problem: str) -> None:
    if not condition:
        raise RegistryError(Code.INVALID_ASSOCIATION, f"Invalid association: {problem}")
