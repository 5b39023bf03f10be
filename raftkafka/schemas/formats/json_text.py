"""Reads and prints the JSON of schemas and their values with exact numbers.

Invariant: no operation costs more for a larger exponent.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from decimal import MAX_EMAX, Context, Decimal, InvalidOperation
from json.encoder import encode_basestring
from typing import Any, NoReturn


class Number(Decimal):
    """A number that is written with a fraction or an exponent."""

    __slots__ = ()

    def __repr__(self) -> str:
        """The messages of `jsonschema` show this."""
        return str(self)


def loaded(text: str) -> Any:
    """Parse strict JSON. Raises ValueError."""
    try:
        return json.loads(text, parse_float=Number, parse_constant=_refuse)
    except RecursionError:
        raise ValueError("the JSON is nested too deeply") from None
    except InvalidOperation:
        raise ValueError("malformed JSON: the exponent of a number is too large") from None
    except ValueError as error:
        raise ValueError(f"malformed JSON: {error}") from None


def printed(value: Any, *, sort: bool = False) -> str:
    """Compact JSON. A number is spelled like a double, unless that would change its value."""
    return _printed(value, _spelled, sort=sort)


def comparable(value: Any) -> str:
    """A text that is equal for equal values, whatever the order of their keys and the spelling of their numbers."""
    return _printed(value, _reduced, sort=True)


def is_number(value: object) -> bool:
    return isinstance(value, int | Decimal) and not isinstance(value, bool)


def is_whole(number: int | Decimal) -> bool:
    _, exponent = _digits_and_exponent(number)
    return exponent >= 0


def divides(divisor: int | Decimal, number: int | Decimal) -> bool:
    """Whether `number` is a multiple of `divisor`."""
    if number == 0 or divisor == 0:
        return number == 0
    digits, exponent = _digits_and_exponent(number)
    divisor_digits, divisor_exponent = _digits_and_exponent(divisor)
    if exponent < divisor_exponent:
        return False
    # A divisor has fewer than four factors of 2 or 5 for each of its digits, so further zeros change nothing.
    zeros = min(exponent - divisor_exponent, 4 * len(divisor_digits))
    exact = Context(prec=len(digits) + zeros + len(divisor_digits), Emax=MAX_EMAX)
    return exact.remainder(Decimal(f"{digits}e{zeros}"), Decimal(divisor_digits)) == 0


def _digits_and_exponent(number: int | Decimal) -> tuple[str, int]:
    """The magnitude as digits that end in no zero, and the power of ten that multiplies them."""
    _, digits, exponent = Decimal(number).as_tuple()
    significant = "".join(map(str, digits)).rstrip("0")
    if not significant:
        return "0", 0
    return significant, int(exponent) + len(digits) - len(significant)


def _reduced(number: int | Decimal) -> str:
    digits, exponent = _digits_and_exponent(number)
    return f"{'-' if number < 0 else ''}{digits}e{exponent}"


def _spelled(number: int | Decimal) -> str:
    if isinstance(number, int):
        return str(number)
    as_double = repr(float(number))
    return as_double if Decimal(as_double) == number else str(number)


def _printed(value: Any, spell: Callable[[Any], str], *, sort: bool) -> str:
    if isinstance(value, str):
        return encode_basestring(value)
    if isinstance(value, list):
        return "[" + ",".join([_printed(each, spell, sort=sort) for each in value]) + "]"
    if isinstance(value, dict):
        keys = sorted(value) if sort else value
        members = [f"{encode_basestring(key)}:{_printed(value[key], spell, sort=sort)}" for key in keys]
        return "{" + ",".join(members) + "}"
    return spell(value) if is_number(value) else json.dumps(value)


def _refuse(constant: str) -> NoReturn:
    raise ValueError(f"{constant} is not a number")
