"""The records of `_schemas` in Confluent's format: JSON keys and values, and tombstones. Layer 4.

Compaction compares keys as bytes, so the fields of a key keep their order.
"""

from __future__ import annotations

import base64
import uuid
from typing import Final, NamedTuple

from raftkafka.registry.values import Schema, Version
from raftkafka.schemas.documents import CONFIG, SCHEMA, Json, checked, decoded


class Record(NamedTuple):
    key: Json
    value: Json | None


NOOP: Final = Record({"keytype": "NOOP", "magic": 0}, None)
ASSOCIATION_KEY: Final = ("resourceName", "resourceNamespace", "resourceType", "associationType", "subject")
_ASSOCIATION: Final[Json] = {f"{name}!": str for name in ASSOCIATION_KEY}
_SHAPES: Final[dict[str, tuple[Json, Json]]] = {
    "SCHEMA": (
        {"subject!": str, "version!": int},
        SCHEMA | {"schema!": str, "id!": int, "deleted": bool, "md5": str, "guid": str},
    ),
    "CONFIG": ({"subject": str}, CONFIG | {"compatibilityLevel": str}),
    "MODE": ({"subject": str}, {"mode!": str}),
    "DELETE_SUBJECT": ({"subject!": str}, {"version!": int}),
    "CLEAR_SUBJECT": ({"subject": str}, {}),
    "CONTEXT": ({"context!": str}, {}),
    "ASSOC": (_ASSOCIATION, _ASSOCIATION | {"resourceId!": str, "lifecycle!": str, "guid": str, "frozen": bool}),
}


def decode(key: bytes | None, value: bytes | None) -> Record:
    """A record of an unknown type becomes NOOP. Raises ValueError if the record is malformed."""
    fields = decoded(key or b"")
    head = checked(fields, {"keytype!": str}, "key")
    if head["keytype"] not in _SHAPES:
        return NOOP
    key_shape, value_shape = _SHAPES[head["keytype"]]
    body = None if value is None else checked(decoded(value), value_shape, "value")
    return Record(head | checked(fields, key_shape, "key"), body)


def version_in(key: Json, value: Json) -> Version:
    schema = Schema.from_json(value)
    guid = str(uuid.UUID(bytes=base64.b64decode(value["md5"]))) if "md5" in value else value.get("guid")
    return Version(
        subject=key["subject"],
        number=key["version"],
        id=value["id"],
        guid=guid or schema.guid,
        schema=schema,
        deleted=value.get("deleted", False),
    )


def of_version(version: Version) -> Record:
    value = version.to_json() | {"deleted": version.deleted}
    guid = value.pop("guid")
    if guid != version.schema.guid:
        value["guid"] = guid
    if version.schema.type == "AVRO":
        del value["schemaType"]
    return Record(tombstone(version).key, value)


def tombstone(version: Version) -> Record:
    return Record({"keytype": "SCHEMA", "subject": version.subject, "version": version.number, "magic": 1}, None)


def of_subject(keytype: str, subject: str, value: Json | None) -> Record:
    """The empty subject stands for the whole registry."""
    if subject and value is not None:
        value = {"subject": subject} | value
    return Record({"keytype": keytype, "subject": subject or None, "magic": 0}, value)


def of_context(name: str) -> Record:
    value = {"tenant": "default", "context": name}
    return Record({"keytype": "CONTEXT", **value, "magic": 0}, value)


def of_association(association: Json) -> Record:
    key = {"keytype": "ASSOC", "tenant": "default", **{name: association[name] for name in ASSOCIATION_KEY}, "magic": 0}
    return Record(key, {"tenant": "default"} | association)
