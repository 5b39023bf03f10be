"""Schemas, their versions, and the names of subjects.

A subject is a named sequence of versions. A context is a namespace of subjects with ids of its own.
"""

from __future__ import annotations

import hashlib
import re
import uuid
from dataclasses import dataclass
from typing import Final

from raftkafka.model.slices import pause, sliced, sliced_sparsely
from raftkafka.schemas.documents import Json, compact

LATEST: Final = -1
"""The version number that stands for the newest version."""
NUMBERS_END: Final = 1 << 31
"""All ids and version numbers are below this."""
ALL_CONTEXTS: Final = ":.__GLOBAL:"
"""The scope whose config and mode all contexts inherit."""
_CONTEXT: Final = re.compile(r":\.[^:]*:")


def context_of(subject: str) -> str:
    """The prefix that names the subject's context, such as ":.staging:"; empty for the default context."""
    found = _CONTEXT.match(subject)
    return found[0] if found else ""


def qualified(subject: str, context: str) -> str:
    """The stored name of `subject`, which belongs to `context` unless it names its own."""
    if not context_of(subject):
        subject = context + subject
    return subject.removeprefix(":.:")  # The default context has no prefix.


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Reference:
    """A schema's use of a version of a subject, which its text calls `name`."""

    name: str
    subject: str
    version: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Schema:
    """The content that an id stands for: equal schemas in one context share their id."""

    text: str
    type: str
    """AVRO, PROTOBUF or JSON."""
    references: tuple[Reference, ...]
    metadata: Json | None
    rule_set: Json | None

    @classmethod
    def from_json(cls, document: Json) -> Schema:
        """Read a request or a stored value that has the shape `documents.SCHEMA`. May pause."""
        return cls(
            text=document.get("schema", ""),
            type=document.get("schemaType", "AVRO"),
            references=tuple(Reference(**each) for each in sliced_sparsely(document.get("references", ()))),
            metadata=document.get("metadata"),
            rule_set=document.get("ruleSet"),
        )

    def to_json(self) -> Json:
        """The fields of a response or a stored value. Empty ones are omitted."""
        document: Json = {"schemaType": self.type}
        if self.references:
            document["references"] = [
                {"name": each.name, "subject": each.subject, "version": each.version} for each in self.references
            ]
        if self.metadata:
            document["metadata"] = self.metadata
        if self.rule_set:
            document["ruleSet"] = self.rule_set
        document["schema"] = self.text
        return document

    @property
    def properties(self) -> dict[str, str]:
        found: dict[str, str] = (self.metadata or {}).get("properties", {})
        return found

    @property
    def spelling(self) -> int:
        """A hash of all but the metadata and rules. It is valid in this process only."""
        return hash((self.type, self.text, self.references))

    @property
    def guid(self) -> str:
        """An MD5 hash of the content. It follows Confluent's layout, except for rule sets. May pause.

        A captured record without a guid gets this one too.
        """
        content = bytearray(self.text.encode())
        for each in sliced_sparsely(self.references):
            content += (each.name + each.subject).encode() + each.version.to_bytes(4, signed=True)
        if self.metadata is not None:
            words = [path + "".join(tags) for path, tags in sliced(self.metadata.get("tags", {}).items())]
            words += [key + value for key, value in sliced(self.properties.items())]
            content += b"\1" + "".join(words + self.metadata.get("sensitive", [])).encode()
        if self.rule_set is not None:
            content += b"\1" + compact(self.rule_set, sort=True).encode()
        pause()
        return str(uuid.UUID(bytes=hashlib.md5(content, usedforsecurity=False).digest()))


@dataclass(frozen=True, slots=True, kw_only=True)
class Version:
    """A schema as registered under a subject."""

    subject: str
    number: int
    id: int
    guid: str
    """The schema's own guid, unless another registry has stored a different one."""
    schema: Schema
    deleted: bool = False
    """Soft-deleted: hidden from its subject, but still served by id."""
    has_old_key: bool = False
    """A record of it has a key with magic 0, which compaction does not match with today's key."""

    def to_json(self) -> Json:
        document = {
            "subject": self.subject,
            "version": self.number,
            "id": self.id,
            "guid": self.guid,
            **self.schema.to_json(),
        }
        if self.deleted:
            document["deleted"] = True
        return document
