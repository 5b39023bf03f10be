"""The condition that a field of a JSON value exists or has a value: `customer.id = 7`, `$.items[0].sku`. Layer 4, pure.

Steps are separated by dots, as in JSONPath, with `[0]` for an element and `["a.b"]` for a name with dots. A name below a list is looked for in
each of its elements.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any, Final

from raftkafka.model.frozen import frozen

_STEP: Final = re.compile(r"""\.?([^\s.\[\]="']+)|\[(\d{1,9})\]|\["((?:[^"\\]|\\")*)"\]""")
_ROOT: Final = re.compile(r"\$(?=[.\[])")


@frozen
class JsonField:
    """A filter on one field of a JSON value. `wanted`: the text after the equals sign; None for any value."""

    steps: tuple[str | int, ...]
    wanted: str | None

    def is_in(self, value: bytes | None) -> bool:
        """Values that are not JSON have no fields."""
        if value is None:
            return False
        try:
            found = json.loads(value)
        except (ValueError, RecursionError):
            return False
        return any(self.wanted is None or _is(each, self.wanted) for each in _values(found, self.steps))


def json_field(text: str) -> JsonField:
    """Raises ValueError: it cannot be read."""
    text = text.strip()
    root = _ROOT.match(text)
    position = root.end() if root else 0
    steps: list[str | int] = []
    while step := _STEP.match(text, position):
        name, index, quoted = step.groups()
        steps.append(name or (int(index) if index else quoted.replace('\\"', '"')))
        position = step.end()
    rest = text[position:].strip()
    if not steps or (rest and not rest.startswith("=")):
        raise ValueError("has to be like customer.id = 7, or customer.id for all that have it")
    return JsonField(steps=tuple(steps), wanted=rest.removeprefix("=").removeprefix("=").strip() if rest else None)


def _values(found: Any, steps: tuple[str | int, ...]) -> Iterator[Any]:
    if not steps:
        yield found
        return
    step, *rest = steps
    if isinstance(step, str) and isinstance(found, list):
        for each in found:
            yield from _values(each, steps)
    elif isinstance(step, str) and isinstance(found, dict):
        if step in found:
            yield from _values(found[step], tuple(rest))
    elif isinstance(step, int) and isinstance(found, list) and step < len(found):
        yield from _values(found[step], tuple(rest))


def _is(found: Any, wanted: str) -> bool:
    """Unquoted 7 matches both the number and the string. A quoted value matches only a string."""
    if isinstance(found, str) and found == wanted:
        return True
    try:
        parsed = json.loads(wanted)
    except (ValueError, RecursionError):
        return False
    # In Python, True is 1.
    return isinstance(parsed, bool) == isinstance(found, bool) and bool(parsed == found)
