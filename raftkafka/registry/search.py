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
    """The newest version that `counts` and matches a variant, or else the first variant as it would be stored.

    The variants differ only in metadata and rules, and an earlier one is preferred. The cheapest search comes first.
    """

    def indexed(sent: Schema) -> Version | None:
        """The version that is stored with exactly this text and these references."""
        for variant in variants:
            guid = unnumbered(replace(variant, text=sent.text, references=sent.references)).guid
            candidates = list(state.indexed("alike", subject, guid))
            for each in sliced(reversed(candidates)):
                if counts(each) and each.schema.spelling == sent.spelling and matches(variant, each.schema):
                    return each
        return None

    # A text that is sent as it is stored needs no parser.
    if not normalize:
        found = indexed(pinned(state, subject, variants[0]))
        if found is not None:
            return found

    sent = await canonical(state, call, subject, variants[0], normalize=normalize)
    found = indexed(sent)
    if found is not None:
        return found

    respelled = await _respelled(state, call, subject, sent, normalize=normalize, counts=counts)
    for variant in variants:
        for each in sliced(respelled):
            if matches(variant, each.schema):
                return each
    return sent


async def _respelled(
    state: State, call: Call, subject: str, sent: Schema, *, normalize: bool, counts: Callable[[Version], bool]
) -> list[Version]:
    """The versions whose canonical form is `sent`, however they are stored. The newest comes first."""
    spelling = sent.spelling
    found = []
    newest_first = state.versions(subject, deleted=True, last=RESPELLED_MAX)[::-1]
    for each in sliced_sparsely(newest_first):
        known = each.spellings.get(normalize)
        if known is None and each.schema.type == sent.type and counts(each):
            known = await spellings(state, call, each, normalize=normalize)
        if known and spelling in known and counts(each):
            found.append(each)
    return found
