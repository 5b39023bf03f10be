"""The decorator that declares a command. Pure."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import field
from typing import Any, Final, dataclass_transform

from raftkafka.model.frozen import frozen

TYPES: Final[dict[int, type[Any]]] = {}


@dataclass_transform(frozen_default=True, kw_only_default=True, field_specifiers=(field,))
def command_type[T](number: int, *, since_level: int = 1) -> Callable[[type[T]], type[T]]:
    """A frozen value that the log stores under `number`, for good. Nodes below the feature level do not know it."""

    def declare(cls: type[T]) -> type[T]:
        assert number not in TYPES, f"two commands have the number {number}"
        TYPES[number] = frozen(cls)
        TYPES[number].since_level = since_level
        return TYPES[number]

    return declare
