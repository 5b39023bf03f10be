"""The records of `_schemas` in Confluent's format: JSON keys and values, and tombstones.

Compaction compares keys as bytes, so the fields of a key keep their order.
"""

from __future__ import annotations

import base64
import uuid
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from raftkafka.model.slices import sliced
from raftkafka.schemas.documents import CONFIG, SCHEMA, Json, checked, decoded
from raftkafka.services.registry.values import Schema, Version, context_of


class Record(NamedTuple):
    """A record of `_schemas`, parsed. The key's `keytype` says what it describes."""

    key: Json
    value: Json | None
    """None in a tombstone."""

    def tombstone(self) -> Record:
        """The record that deletes this one."""
        return Record(key=self.key, value=None)


NOOP: Final = Record(key={"keytype": "NOOP", "magic": 0}, value=None)
ASSOCIATION_KEY: Final = ("resourceName", "resourceNamespace", "resourceType", "associationType", "subject")
_ASSOCIATION: Final[Json] = {f"{name}!": str for name in ASSOCIATION_KEY}
_SHAPES: Final[dict[str, tuple[Json, Json]]] = {
    "SCHEMA": (
        {"subject!": str, "version!": int, "magic": int},
        SCHEMA | {"schema!": str, "id!": int, "deleted": bool, "md5": str, "guid": str},
    ),
    "NOOP": ({"lastIdOf": str}, {"id!": int}),
    "CONFIG": ({"subject": str}, CONFIG | {"compatibilityLevel": str}),
    "MODE": ({"subject": str}, {"mode!": str}),
    "DELETE_SUBJECT": ({"subject!": str}, {"version!": int}),
    "CLEAR_SUBJECT": ({"subject": str}, {}),
    "CONTEXT": ({"context!": str}, {}),
    "ASSOC": (_ASSOCIATION, _ASSOCIATION | {"resourceId!": str, "lifecycle!": str, "guid": str, "frozen": bool}),
}
"""The shapes of the key and the value, by key type. `schemas.documents` explains the notation."""


def decode(key: bytes | None, value: bytes | None) -> Record:
    """A record of an unknown type becomes NOOP. Raises ValueError if the record is malformed."""
    fields = decoded(key or b"")
    typed = checked(fields, {"keytype!": str}, "key")
    keytype = typed["keytype"]
    if keytype not in _SHAPES:
        return NOOP
    if keytype == "NOOP" and "lastIdOf" not in fields:
        return NOOP
    key_shape, value_shape = _SHAPES[keytype]
    body = None if value is None else checked(decoded(value), value_shape, "value")
    return Record(key=typed | checked(fields, key_shape, "key"), value=body)


def version_in(key: Json, value: Json) -> Version:
    """The version that a record of type SCHEMA describes. Raises ValueError."""
    if key["version"] < 1:
        raise ValueError("key.version must be positive")
    schema = Schema.from_json(value)
    # A guid that another registry has stored wins over the computed one, because clients know it.
    guid = value.get("guid")
    if "md5" in value:
        guid = str(uuid.UUID(bytes=base64.b64decode(value["md5"])))
    return Version(
        subject=key["subject"],
        number=key["version"],
        id=value["id"],
        guid=guid or schema.guid,
        schema=schema,
        deleted=value.get("deleted", False),
        has_old_key=key.get("magic") == 0,
    )


def of_version(version: Version) -> Record:
    """The record of a version. It omits the default type, and a guid that a reader can compute."""
    value = version.to_json() | {"deleted": version.deleted}
    guid = value.pop("guid")
    if guid != version.schema.guid:
        value["guid"] = guid
    if version.schema.type == "AVRO":
        del value["schemaType"]
    return Record(key=_key(version, magic=1), value=value)


def removal(versions: Sequence[Version], last_ids: Mapping[str, int]) -> list[Record]:
    """Tombstones, after the last id of each context, which compaction would otherwise remove with its version.

    That id has a key of type NOOP, which other registries skip.
    """
    contexts = sorted({context_of(each.subject) for each in sliced(versions)})
    records = [Record(key=NOOP.key | {"lastIdOf": each}, value={"id": last_ids[each]}) for each in sliced(contexts)]
    for version in sliced(versions):
        if version.has_old_key:
            records.append(Record(key=_key(version, magic=0), value=None))
        records.append(Record(key=_key(version, magic=1), value=None))
    return records


def _key(version: Version, *, magic: int) -> Json:
    return {"keytype": "SCHEMA", "subject": version.subject, "version": version.number, "magic": magic}


def of_subject(keytype: str, subject: str, value: Json | None) -> Record:
    """A subject's config, mode or soft delete. The empty subject stands for the whole registry."""
    if subject and value is not None:
        value = {"subject": subject} | value
    return Record(key={"keytype": keytype, "subject": subject or None, "magic": 0}, value=value)


def of_context(name: str) -> Record:
    value = {"tenant": "default", "context": name}
    return Record(key={"keytype": "CONTEXT", **value, "magic": 0}, value=value)


def of_association(association: Json) -> Record:
    identity = {name: association[name] for name in ASSOCIATION_KEY}
    key = {"keytype": "ASSOC", "tenant": "default", **identity, "magic": 0}
    return Record(key=key, value={"tenant": "default"} | association)
