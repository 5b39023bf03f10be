"""The description of a format with golden bytes."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True, slots=True, kw_only=True)
class Format:
    """`write` returns the bytes of a value. `read` takes bytes and a value of the expected class.

    `kinds` are classes whose samples are generated from their fields; `more` returns handwritten samples, by name.
    `names` are the classes that expressions of values use. `effect` says what users see when the present code cannot
    read old bytes, or writes new ones too early.
    """

    name: str
    head: str
    effect: str
    write: Callable[[Any], bytes]
    read: Callable[[bytes, Any], Any]
    names: Mapping[str, Any]
    kinds: tuple[type, ...] = ()
    more: Callable[[], Mapping[str, Any]] = field(default=dict)
