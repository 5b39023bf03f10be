"""What Avro and Protobuf share in their JSON: floating-point numbers, and the bound on a record's expansion. Layer 4."""

from __future__ import annotations

import json
import math
from array import array
from decimal import Decimal
from typing import Any


class Allowance:
    """The characters of JSON that a record may become. Some values take no bytes, so its size alone is no bound."""

    def __init__(self, size: int) -> None:
        self._left = min((128 << 10) + 256 * size, (16 << 20) + 8 * size)

    def spend(self, characters: int) -> None:
        self._left -= characters
        if self._left < 0:
            raise ValueError("they expand to too many values")


def float_text(number: float, *, is_single: bool) -> str:
    """JSON with the fewest digits that identify the number. NaN and the infinities are strings."""
    if not math.isfinite(number):
        return f'"{json.dumps(number)}"'
    shorter = (float(f"{number:.{digits}g}") for digits in (6, 7, 8, 9) if is_single)
    return repr(next((each for each in shorter if array("f", [each])[0] == number), number))


def exact_float(value: Any, *, is_single: bool) -> float:
    """Raises ValueError if the type would lose digits, other than those of a fraction beyond 64 bits."""
    if value in ("NaN", "Infinity", "-Infinity"):
        return float(value)
    if type(value) not in (int, Decimal):
        raise ValueError("expected a number")
    wide = float(Decimal(value))
    kept = array("f", [wide])[0] if is_single else wide
    if math.isfinite(kept) and bool(kept) == bool(value):
        shown = float_text(kept, is_single=is_single)
        if value in (kept, Decimal(shown)) or (isinstance(value, Decimal) and wide in (kept, float(shown))):
            return kept
    raise ValueError(f"a {'float' if is_single else 'double'} cannot hold {value} exactly")
