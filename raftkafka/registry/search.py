"""Finds the version of a subject that has a given schema. Layer 4."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.registry.call import Call
from raftkafka.registry.contracts import matches, unnumbered
from raftkafka.registry.resolution import canonical, pinned, spellings
from raftkafka.registry.state import State
from raftkafka.registry.values import Schema, Version

RESPELLED_MAX: Final = 500
"""So many of a subject's newest versions are parsed, once each, to find a schema that is stored in another layout."""


@frozen
class Search:
    """`number` and `id` limit the versions that count, unless they have their defaults."""

    state: State
    call: Call
    subject: str
    normalize: bool
    deleted: bool = False
    number: int = 0
    id: int = -1

    async def find(self, *variants: Schema) -> tuple[Version | None, Schema]:
        """The newest match, and else the first variant as it is stored. Variants differ only in metadata and rules."""
        sent = pinned(self.state, self.subject, variants[0])
        if not self.normalize and (found := self._indexed(sent, variants)):
            return found, sent
        sent = await canonical(self.state, self.call, self.subject, sent, normalize=self.normalize)
        return self._indexed(sent, variants) or await self._respelled(sent.spelling, sent.type, variants), sent

    def _indexed(self, sent: Schema, variants: tuple[Schema, ...]) -> Version | None:
        for variant in variants:
            guid = unnumbered(replace(variant, text=sent.text, references=sent.references)).guid
            for each in sliced(reversed(list(self.state.indexed("alike", self.subject, guid)))):
                if self._counts(each) and each.schema.spelling == sent.spelling and matches(variant, each.schema):
                    return each
        return None

    async def _respelled(self, spelling: int, schema_type: str, variants: tuple[Schema, ...]) -> Version | None:
        alike = []
        for each in sliced_sparsely(self.state.versions(self.subject, deleted=self.deleted, last=RESPELLED_MAX)):
            known = each.spellings.get(self.normalize)
            if known is None and each.schema.type == schema_type and self._counts(each):
                known = await spellings(self.state, self.call, each, normalize=self.normalize)
            if known and spelling in known and self._counts(each):
                alike.append(each)
        return next((each for wanted in variants for each in sliced(alike[::-1]) if matches(wanted, each.schema)), None)

    def _counts(self, version: Version) -> bool:
        is_wanted = self.number in (0, version.number) and (self.id < 0 or self.id == version.id)
        return is_wanted and (self.deleted or not version.deleted)
