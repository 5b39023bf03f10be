"""Schemas, their versions, and the names of subjects. Layer 4."""

from __future__ import annotations

import hashlib
import re
import uuid
from dataclasses import asdict, dataclass
from typing import Final

from raftkafka.schemas.documents import Json, compact

LATEST: Final = -1
_CONTEXT: Final = re.compile(r":\.[^:]*:")


def context_of(subject: str) -> str:
    """The prefix that names the subject's context, such as ":.staging:"; empty for the default context."""
    found = _CONTEXT.match(subject)
    return found[0] if found else ""


def qualified(subject: str, context: str) -> str:
    """The stored name of `subject`, which belongs to `context` unless it names its own."""
    return (subject if context_of(subject) else context + subject).removeprefix(":.:")


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Reference:
    name: str
    subject: str
    version: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Schema:
    """The content that an id stands for: equal schemas in one context share their id."""

    text: str
    type: str
    references: tuple[Reference, ...]
    metadata: Json | None
    rule_set: Json | None

    @classmethod
    def from_json(cls, document: Json) -> Schema:
        return cls(
            text=document.get("schema", ""),
            type=document.get("schemaType", "AVRO"),
            references=tuple(Reference(**each) for each in document.get("references", ())),
            metadata=document.get("metadata"),
            rule_set=document.get("ruleSet"),
        )

    def to_json(self) -> Json:
        optional = {
            "references": [asdict(each) for each in self.references],
            "metadata": self.metadata,
            "ruleSet": self.rule_set,
        }
        return {
            "schemaType": self.type,
            **{key: value for key, value in optional.items() if value},
            "schema": self.text,
        }

    @property
    def properties(self) -> dict[str, str]:
        return dict((self.metadata or {}).get("properties", {}))

    @property
    def guid(self) -> str:
        """An MD5 hash of the content. It follows Confluent's layout, except for rule sets."""
        content = self.text.encode()
        for each in self.references:
            content += (each.name + each.subject).encode() + each.version.to_bytes(4, signed=True)
        if self.metadata is not None:
            words = [path + "".join(tags) for path, tags in self.metadata.get("tags", {}).items()]
            words += [key + value for key, value in self.properties.items()]
            content += b"\1" + "".join(words + self.metadata.get("sensitive", [])).encode()
        if self.rule_set is not None:
            content += b"\1" + compact(self.rule_set, sort=True).encode()
        return str(uuid.UUID(bytes=hashlib.md5(content, usedforsecurity=False).digest()))


@dataclass(frozen=True, slots=True, kw_only=True)
class Version:
    """A schema as registered under a subject."""

    subject: str
    number: int
    id: int
    guid: str
    schema: Schema
    deleted: bool = False

    def to_json(self) -> Json:
        return {
            "subject": self.subject,
            "version": self.number,
            "id": self.id,
            "guid": self.guid,
        } | self.schema.to_json()
