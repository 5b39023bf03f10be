"""The condition that a field of a JSON value exists or has a value: `customer.id = 7`, `$.items[0].sku`. Pure.

Steps are separated by dots, as in JSONPath, with `[0]` for an element and `["a.b"]` for a name with dots. A list stands for each of
its elements too, with or without `[*]`. What looks like another query language is refused, because it would find nothing.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from decimal import Decimal
from typing import Any, Final
from unicodedata import normalize

from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced

_STEP: Final = re.compile(r"""\.?([^\s.\[\]="'<>!~*]+)|\[(\d{1,9}|\*)\]|\["((?:[^"\\]|\\")*)"\]""")
_ROOT: Final = re.compile(r"\$(?=[.\[])")
_FORM: Final = "has to be like customer.id = 7, or customer.id for all that have it"
_MISTAKES: Final = {
    r"""^[\[{(]?\s*['`\u2018\u201c]""": "Put a text in double quotes, or in none",
    r"^[=~<>!]": "The only comparison is =",
    r"&&|\|\||[\s,;][\w$.\[\]*-]+\s*[!<>]?=|(?i:\s(and|or)\s.*[=<>])": "Give one condition",
    r"""(?i)^(-?[\d.]+|true|false|null|".*")(\s+(and|or)\s|\s*[&|])""": "Give one condition",
    r'^"': "The value is not a JSON string",
}
"""Patterns in a value that is not JSON, each with its advice."""


@frozen
class JsonField:
    """A filter on one field of a JSON value. `wanted`: the text after the equals sign; None for any value."""

    steps: tuple[str | int, ...]
    wanted: str | None

    def is_in(self, value: str | bytes | None) -> bool | None:
        """Values that are not JSON have no fields. None if the value is nested too deeply to tell."""
        try:
            found = json.loads(value or "", parse_int=Decimal, parse_float=Decimal)
            return any(self.wanted is None or _is(each, self.wanted) for each in _values(found, self.steps))
        except ValueError, ArithmeticError:
            return False
        except RecursionError:
            return None


def json_field(text: str) -> JsonField:
    """Parse a condition. Raises ValueError if it cannot be read."""
    text = text.strip()
    root = _ROOT.match(text)
    position = root.end() if root else 0
    steps: list[str | int] = []
    while step := _STEP.match(text, position):
        name, index, quoted = step.groups()
        if name is not None:
            steps.append(name)
        elif quoted is not None:
            steps.append(quoted.replace('\\"', '"'))
        elif index != "*":
            steps.append(int(index))
        position = step.end()
    rest = text[position:].strip()
    if not steps or (rest and not rest.startswith("=")):
        raise ValueError(_FORM)
    if not rest:
        return JsonField(steps=tuple(steps), wanted=None)
    wanted = rest.removeprefix("=").removeprefix("=").strip()  # "==" means the same as "=".
    _check_value(wanted)
    return JsonField(steps=tuple(steps), wanted=wanted)


def _check_value(wanted: str) -> None:
    try:
        json.loads(wanted)
    except ValueError, RecursionError:
        for pattern, advice in _MISTAKES.items():
            if re.search(pattern, wanted):
                raise ValueError(f"{_FORM}. {advice}. A JSON string in double quotes may hold any text") from None


def is_same_text(found: str, wanted: str) -> bool:
    """Whether they differ at most in Unicode's normal form, which makes at most four characters of one."""
    return len(found) <= 4 * len(wanted) and normalize("NFC", found) == normalize("NFC", wanted)


def _values(found: Any, steps: tuple[str | int, ...]) -> Iterator[Any]:
    """The values that the steps lead to from `found`. May pause."""
    if not steps:
        yield found
        if isinstance(found, list):
            yield from sliced(found)
        return
    step, *rest = steps
    if isinstance(step, str) and isinstance(found, list):
        for each in sliced(found):
            yield from _values(each, steps)
    elif isinstance(step, str) and isinstance(found, dict):
        for name in found.keys() & {step, normalize("NFC", step), normalize("NFD", step)}:
            yield from _values(found[name], tuple(rest))
    elif isinstance(step, int) and isinstance(found, list) and step < len(found):
        yield from _values(found[step], tuple(rest))


def _is(found: Any, wanted: str) -> bool:
    """Unquoted 7 matches both the number and the string. A quoted value matches only a string."""
    if isinstance(found, str) and is_same_text(found, wanted):
        return True
    try:
        parsed = json.loads(wanted, parse_int=Decimal, parse_float=Decimal)
    except ValueError, ArithmeticError, RecursionError:
        return False
    if isinstance(found, str) and isinstance(parsed, str):
        return is_same_text(found, parsed)
    # In Python, True is 1.
    return isinstance(parsed, bool) == isinstance(found, bool) and bool(parsed == found)
