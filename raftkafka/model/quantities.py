"""Converts durations and sizes such as `7d` and `10GiB` to the plain numbers that options and configs count in.

The end of a name states its unit, as in `retention.ms` or `--max-hold-ms`, so there is no table of names to keep.
Invariant: a plain number is never changed, and no unit is guessed or rounded.
"""

from __future__ import annotations

import re
from fractions import Fraction
from typing import Final, Literal, NamedTuple

_MS: Final = {"d": 86_400_000, "h": 3_600_000, "m": 60_000, "s": 1_000, "ms": 1}
_BYTES: Final = {
    "B": 1,
    "kB": 10**3,
    "KB": 10**3,
    "MB": 10**6,
    "GB": 10**9,
    "TB": 10**12,
    "KiB": 2**10,
    "MiB": 2**20,
    "GiB": 2**30,
    "TiB": 2**40,
}
_WHOLE: Final = "[0-9]{1,30}"
_NUMBER: Final = rf"{_WHOLE}(?:\.{_WHOLE})?"
_SHORT_DURATION: Final = "".join(f"(?:(?P<{unit}>{_NUMBER}){unit})?" for unit in _MS)
_ISO_DURATION: Final = f"P(?:(?P<d>{_WHOLE})D)?(?:T(?:(?P<h>{_WHOLE})H)?(?:(?P<m>{_WHOLE})M)?(?:(?P<s>{_NUMBER})S)?)?"
_SHOWN_CHARS_MAX: Final = 40


class Unit(NamedTuple):
    """What a plain number counts. `factor` is one such unit in milliseconds, or in bytes."""

    name: str
    kind: Literal["duration", "size", "rate"]
    factor: int = 1


_UNITS: Final = {
    "ms": Unit("milliseconds", "duration"),
    "seconds": Unit("seconds", "duration", _MS["s"]),
    "minutes": Unit("minutes", "duration", _MS["m"]),
    "hours": Unit("hours", "duration", _MS["h"]),
    "days": Unit("days", "duration", _MS["d"]),
    "bytes|buffer.size|receive.size": Unit("bytes", "size"),
    "bytes.per.second|bytes.per.s|byte.rate|throttled.rate": Unit("bytes per second", "rate"),
}
"""By the endings of names. Other names that end in `size` or `rate` count members, connections or partitions."""


def unit_of(name: str) -> Unit | None:
    """The unit that the name of a config, an option or a placeholder states, if any."""
    dotted = "." + re.sub("[_-]", ".", name.lower())
    for endings, unit in _UNITS.items():
        if any(dotted.endswith(f".{ending}") for ending in endings.split("|")):
            return unit
    return None


def has_unit(text: str) -> bool:
    """Whether the text is meant as a number with a unit, be it a right or a wrong one. `1e6` is a plain number."""
    return re.match(r"[0-9.]+ *(?![eE][-+]?[0-9])[A-Za-z]|PT?[0-9]", text) is not None


def milliseconds(text: str) -> Fraction:
    """Parse a duration such as `90s`, `1d12h` or ISO 8601's `PT2H`. Raises ValueError."""
    match = re.fullmatch(_SHORT_DURATION, text) or re.fullmatch(_ISO_DURATION, text)
    if match is None or not any(match.groups()):
        # Units are lower case, because M could mean months.
        raise ValueError(f"{_shown(text)} is not a duration like 500ms, 90s, 15m, 2h, 7d, 1d12h or PT15M")
    return sum((Fraction(count) * _MS[unit] for unit, count in match.groupdict().items() if count), Fraction())


def amount(text: str, unit: Unit) -> Fraction:
    """How many of `unit` a duration or a size is. Raises ValueError."""
    if unit.kind == "duration":
        return milliseconds(text) / unit.factor
    match = re.fullmatch(f"({_NUMBER})([A-Za-z]+)", text.removesuffix("/s") if unit.kind == "rate" else text)
    if match is None or match[2] not in _BYTES:
        # Other tools take 10G as either of the two, and 10Gb as bits.
        raise ValueError(f"{_shown(text)} is not a size like 10GB (powers of 1000) or 10GiB (powers of 1024)")
    return Fraction(match[1]) * _BYTES[match[2]]


def whole_amount(text: str, unit: Unit) -> int:
    """Like `amount`, for a value that has no fractions. Raises ValueError."""
    count = amount(text, unit)
    if count.denominator != 1:
        raise ValueError(f"{_shown(text)} is not a whole number of {unit.name}")
    return count.numerator


def plain_value(key: str, value: str) -> str:
    """The value of a config or a quota as a broker takes it. Raises ValueError, which names the key.

    Any value without a unit stays as it is, and the broker judges it.
    """
    unit = unit_of(key)
    if unit is None or not has_unit(value):
        return value
    try:
        return str(whole_amount(value, unit))
    except ValueError as error:
        raise ValueError(f"{key}: {error}") from None


def _shown(text: str) -> str:
    return repr(text[:_SHOWN_CHARS_MAX])
