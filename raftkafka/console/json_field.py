"""The condition that a field of a JSON value exists or has a value: `customer.id = 7`, `$.items[0].sku`. Layer 4, pure.

Steps are separated by dots, as in JSONPath, with `[0]` for an element and `["a.b"]` for a name with dots. A name below a list is looked for in
each of its elements.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from decimal import Decimal
from typing import Any, Final
from unicodedata import normalize

from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced

_STEP: Final = re.compile(r"""\.?([^\s.\[\]="']+)|\[(\d{1,9})\]|\["((?:[^"\\]|\\")*)"\]""")
_ROOT: Final = re.compile(r"\$(?=[.\[])")
_AT_ONCE_CHARACTERS: Final = 64 << 10
_NEXT: Final = re.compile(r"[^\s,:]")
_EXACT: Final = json.JSONDecoder(parse_int=Decimal, parse_float=Decimal)


@frozen
class JsonField:
    """A filter on one field of a JSON value. `wanted`: the text after the equals sign; None for any value."""

    steps: tuple[str | int, ...]
    wanted: str | None

    def is_in(self, value: str | bytes | None) -> bool:
        """Values that are not JSON have no fields."""
        if value is None:
            return False
        try:
            found = _parsed(value if isinstance(value, str) else value.decode(json.detect_encoding(value)))
        except (ValueError, ArithmeticError):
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


def is_same_text(found: str, wanted: str) -> bool:
    """Whether they differ at most in Unicode's normal form, which makes at most four characters of one."""
    return len(found) <= 4 * len(wanted) and normalize("NFC", found) == normalize("NFC", wanted)


def _parsed(text: str) -> Any:
    """The library reads a short text. It would neither pause in a long one nor reach the bottom of a deep one."""
    if len(text) <= _AT_ONCE_CHARACTERS:
        with suppress(RecursionError):
            return _EXACT.decode(text)
    levels: list[list[Any]] = [[]]
    position = 0
    for token in sliced(iter(lambda: _NEXT.search(text, position), None)):
        position = token.end()
        if token[0] in "[{":
            levels.append([])
        elif token[0] in "]}" and len(levels) > 1:
            items = levels.pop()
            if token[0] == "}":
                pairs = sliced(zip(items[::2], items[1::2], strict=True))
                levels[-1].append({name: value for name, value in pairs if isinstance(name, str)})
            else:
                levels[-1].append(items)
        else:
            scalar, position = _EXACT.raw_decode(text, token.start())
            levels[-1].append(scalar)
    ((whole,),) = levels  # raises ValueError unless there is exactly one complete value
    return whole


def _values(whole: Any, steps: tuple[str | int, ...]) -> Iterator[Any]:
    ahead = [(whole, 0)]
    for found, depth in sliced(iter(lambda: ahead.pop() if ahead else None, None)):
        if depth == len(steps):
            yield found
        elif isinstance(step := steps[depth], int):
            if isinstance(found, list) and step < len(found):
                ahead.append((found[step], depth + 1))
        elif isinstance(found, list):
            ahead += [(each, depth) for each in sliced(found) if isinstance(each, list | dict)]
        elif isinstance(found, dict):
            names = {step, normalize("NFC", step), normalize("NFD", step)}
            ahead += [(found[name], depth + 1) for name in names if name in found]


def _is(found: Any, wanted: str) -> bool:
    """Unquoted 7 matches both the number and the string. A quoted value matches only a string."""
    if isinstance(found, str) and is_same_text(found, wanted):
        return True
    try:
        parsed = _EXACT.decode(wanted)
    except (ValueError, ArithmeticError, RecursionError):
        return False
    if isinstance(found, str) and isinstance(parsed, str):
        return is_same_text(found, parsed)
    # In Python, True is 1.
    return isinstance(parsed, bool) == isinstance(found, bool) and bool(parsed == found)
