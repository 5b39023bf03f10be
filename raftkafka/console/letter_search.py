"""Searches dead letters and jobs for a text, in their bytes as they are stored. Pure."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Final

from raftkafka.client.admin.dead_letters import DeadLetter
from raftkafka.model.slices import sliced
from raftkafka.record.iterate import Record

_STEP_BYTES: Final = 64 << 10


class Sought:
    """A case-insensitive substring. The empty one is in everything. The calls may pause."""

    def __init__(self, text: str) -> None:
        escaped = [json.dumps(each)[1:-1] for each in (text, text.lower(), text.upper())]  # as JSON may have it
        self._forms = {each.casefold() for each in (text, *escaped) if each}
        self._overlap_bytes = 4 * max(map(len, self._forms), default=0)

    def is_in(self, *parts: bytes | None) -> bool:
        if not self._forms:
            return True
        for part in sliced(filter(None, parts)):
            for at in sliced(range(0, len(part), _STEP_BYTES)):
                piece = part[at : at + _STEP_BYTES + self._overlap_bytes].decode(errors="replace").casefold()
                if any(each in piece for each in self._forms):
                    return True
        return False

    def offsets_among(self, records: Sequence[Record]) -> set[int]:
        """Of the records that have it in their value."""
        return {each.offset for each in sliced(records) if self.is_in(each.value)}

    def letters_among(self, letters: Sequence[DeadLetter], *, or_without_copy: bool = False) -> list[DeadLetter]:
        return [each for each in sliced(letters) if self.is_in_letter(each) or (or_without_copy and not each.has_copy)]

    def is_in_letter(self, letter: DeadLetter) -> bool:
        """In its error, its cause, the place of its record, its key, its value or the value of a header."""
        if not self._forms:
            return True
        facts = f"{letter.error or ''}\n{letter.cause}\n{letter.source} {letter.source_offset}".encode()
        return self.is_in(facts, letter.key, letter.value, *[value for _, value in letter.headers])
