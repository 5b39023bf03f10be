"""Measures a YAML document as if its aliases were written out, before it is built. Pure.

Invariant: a small file with aliases cannot cause more work than the largest file without them.
"""

from __future__ import annotations

import yaml

from raftkafka._input_files import LISTS, TOO_MANY_VALUES, VALUES_MAX
from raftkafka.operations.cluster_file.contents import WrongFileError


class Expansion:
    """The values and characters of the parser's events so far."""

    def __init__(self) -> None:
        self._values = self._characters = 0
        self._open: list[tuple[str | None, int, int]] = []
        """For each list or mapping that has not ended: its anchor, and both counts at its start."""
        self._anchors: dict[str | None, tuple[int, int]] = {}

    @property
    def depth(self) -> int:
        return len(self._open)

    def is_inside(self, anchor: str | None) -> bool:
        return any(each == anchor for each, _, _ in self._open)

    def add(self, event: yaml.Event) -> None:
        """Raises WrongFileError beyond the limits."""
        if isinstance(event, yaml.ScalarEvent):
            self._anchors[event.anchor] = 1, len(event.value)
            self._count(1, len(event.value))
        elif isinstance(event, yaml.AliasEvent):
            self._count(*self._anchors.get(event.anchor, (1, 0)))  # the composer reports an unknown anchor
        elif isinstance(event, yaml.CollectionStartEvent):
            self._open.append((event.anchor, self._values, self._characters))
            self._count(1, 0)
        elif isinstance(event, yaml.CollectionEndEvent):
            anchor, values, characters = self._open.pop()
            self._anchors[anchor] = self._values - values, self._characters - characters

    def _count(self, values: int, characters: int) -> None:
        self._values += values
        self._characters += characters
        if self._values > VALUES_MAX:
            raise WrongFileError(f"the file {TOO_MANY_VALUES}; an alias counts as all that it stands for")
        if self._characters > LISTS.bytes_max:
            raise WrongFileError(
                f"with its aliases written out, the file is larger than {LISTS.size}, which is the limit"
            )
