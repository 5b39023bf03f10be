"""A cache that is bounded in bytes and drops the least recently used entry first."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Hashable
from typing import Final

_ENTRY_BYTES: Final = 300


class Cache[Value]:
    """Values by key. The caller estimates the size of each."""

    def __init__(self, max_bytes: int) -> None:
        self._free_bytes = max_bytes
        self._entries: OrderedDict[Hashable, tuple[Value, int]] = OrderedDict()

    def get(self, key: Hashable) -> Value | None:
        if key not in self._entries:
            return None
        self._entries.move_to_end(key)
        return self._entries[key][0]

    def put(self, key: Hashable, value: Value, size_bytes: int) -> None:
        """The newest entry stays even if it exceeds the bound alone. A known key keeps its value."""
        if key not in self._entries:
            self._entries[key] = value, size_bytes + _ENTRY_BYTES
            self._free_bytes -= size_bytes + _ENTRY_BYTES
        while self._free_bytes < 0 and len(self._entries) > 1:
            _, (_, dropped_bytes) = self._entries.popitem(last=False)
            self._free_bytes += dropped_bytes
