"""Finds the version of a subject that has a given schema. Layer 4."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Final

from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.registry.call import Call
from raftkafka.registry.contracts import matches, unnumbered
from raftkafka.registry.resolution import canonical, pinned, spellings
from raftkafka.registry.state import State
from raftkafka.registry.values import Schema, Version

RESPELLED_MAX: Final = 500
"""So many of a subject's newest versions are parsed, once each, to find a schema that is stored in another layout."""


async def search(
    state: State, call: Call, subject: str, *variants: Schema, normalize: bool, counts: Callable[[Version], bool]
) -> Version | Schema:
    """The newest match that `counts`, or else the first variant as it is stored. Variants differ in metadata and rules."""

    def indexed(sent: Schema) -> Version | None:
        for variant in variants:
            guid = unnumbered(replace(variant, text=sent.text, references=sent.references)).guid
            for each in sliced(reversed(list(state.indexed("alike", subject, guid)))):
                if counts(each) and each.schema.spelling == sent.spelling and matches(variant, each.schema):
                    return each
        return None

    if not normalize and (found := indexed(pinned(state, subject, variants[0]))):
        return found
    sent = await canonical(state, call, subject, variants[0], normalize=normalize)
    if found := indexed(sent):
        return found
    alike, spelling = [], sent.spelling
    for each in sliced_sparsely(state.versions(subject, deleted=True, last=RESPELLED_MAX)[::-1]):
        known = each.spellings.get(normalize)
        if known is None and each.schema.type == sent.type and counts(each):
            known = await spellings(state, call, each, normalize=normalize)
        if known and spelling in known and counts(each):
            alike.append(each)
    return next((each for wanted in variants for each in sliced(alike) if matches(wanted, each.schema)), sent)
