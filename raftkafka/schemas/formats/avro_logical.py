"""Avro's logical types as readable JSON, and back."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import date, datetime, timedelta
from decimal import Context, Decimal, Inexact, InvalidOperation
from typing import Any, Final
from uuid import UUID

from raftkafka.schemas.documents import Json

_EPOCH: Final = datetime(1970, 1, 1)
_DIGITS: Final = {"millis": 3, "micros": 6, "nanos": 9}
_TIMES: Final = {f"{kind}-{unit}" for kind in ("time", "timestamp", "local-timestamp") for unit in _DIGITS}
_MOMENT: Final = re.compile(r"(\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d)(?:\.(\d+))?(Z|[+-]\d\d:\d\d)?")
_EXACT: Final = Context(prec=2_000, traps=[Inexact, InvalidOperation])
_DECIMAL_BYTES_MAX: Final = 800
"""A longer decimal is shown as its bytes."""


def logical_type(node: Json) -> str | None:
    """The name of a type's logical type. None also if that does not fit the type: Avro says to ignore it then."""
    name = str(node.get("logicalType"))
    kind = node["type"]
    if name == "decimal":
        scale = node.get("scale", 0)
        fits = kind in ("bytes", "fixed") and isinstance(scale, int) and 0 <= scale <= 1_000
    elif name == "uuid":
        fits = kind == "string" or (kind == "fixed" and node["size"] == 16)
    else:
        fits = kind in ("int", "long") and (name == "date" or name in _TIMES)
    return name if fits else None


def shown(name: str, node: Json, value: Any) -> str | None:
    """The JSON of a stored value, or None if it is best shown as it is stored."""
    with suppress(OverflowError):
        if name == "decimal" and len(value) <= _DECIMAL_BYTES_MAX and not _stays_bytes(node, value):
            return f"{Decimal(int.from_bytes(value, signed=True)).scaleb(-node.get('scale', 0), _EXACT):f}"
        if name == "uuid" and isinstance(value, bytes):
            return f'"{UUID(bytes=value)}"'
        if name == "date":
            return f'"{_EPOCH.date() + timedelta(days=value)}"'
        if name in _TIMES:
            kind, _, unit = name.rpartition("-")
            seconds, fraction = divmod(value, 10 ** _DIGITS[unit])
            text = f"{(_EPOCH + timedelta(seconds=seconds)).isoformat()}.{fraction:0{_DIGITS[unit]}}"
            if kind == "timestamp":
                return f'"{text}Z"'
            if kind == "local-timestamp":
                return f'"{text}"'
            if 0 <= seconds < 86_400:
                return f'"{text.partition("T")[2]}"'
    return None


def stored(name: str, node: Json, value: Any) -> Any:
    """The value in the JSON form of the underlying type. Raises ValueError."""
    if name == "decimal":
        return _stored_decimal(node, value)
    if not isinstance(value, str):
        return value
    if name == "uuid":
        identifier = UUID(value)
        return value if node["type"] == "string" else identifier.bytes.decode("latin-1")
    if name == "date":
        return (date.fromisoformat(value) - _EPOCH.date()).days
    return _stored_time(name, node, value)


def _stored_decimal(node: Json, value: Any) -> str:
    """The bytes of the unscaled number. A value that would have to be rounded is refused."""
    scale = node.get("scale", 0)
    precision = node.get("precision")
    if isinstance(value, str) and len(value) > _DECIMAL_BYTES_MAX:  # The bytes that are shown may look like digits.
        raise ValueError("expected a decimal as a number, because this string is too long")
    with suppress(UnicodeEncodeError):
        if isinstance(value, str) and _stays_bytes(node, value.encode("latin-1")):
            return value
    with suppress(ArithmeticError, ValueError):
        exact = Decimal(str(value)).quantize(Decimal(1).scaleb(-scale), context=_EXACT)
        unscaled = exact.scaleb(scale, _EXACT)
        if not isinstance(precision, int) or unscaled.adjusted() < precision:
            number = int(unscaled)
            size = node["size"] if node["type"] == "fixed" else _fewest_bytes(number)
            return number.to_bytes(size, signed=True).decode("latin-1")
    raise ValueError(f"expected a decimal with at most {precision} digits, {scale} of them after the point")


def _fewest_bytes(number: int) -> int:
    """The size in which Java writes an unscaled number. The bytes of a key decide its partition."""
    return max(number, ~number).bit_length() // 8 + 1


def _stays_bytes(node: Json, content: bytes) -> bool:
    """Avro takes an invalid decimal for plain bytes, so a number may stand for them only if it gives them back.

    Bytes that stay are empty or begin with 0 or 255, so they never look like digits.
    """
    precision = node.get("precision")
    is_valid = isinstance(precision, int) and precision >= max(1, node.get("scale", 0))
    if is_valid or node["type"] == "fixed":
        return False
    return len(content) != _fewest_bytes(int.from_bytes(content, signed=True))


def _stored_time(name: str, node: Json, text: str) -> int:
    """A time or a timestamp in the unit of its type. Only a timestamp has a zone, and no digit may be lost."""
    kind, _, unit = name.rpartition("-")
    digits = _DIGITS[unit]
    if kind == "time":
        text = f"1970-01-01T{text}"
    found = _MOMENT.fullmatch(text)
    if found is not None:
        whole, fraction, zone = found.groups(default="")
        has_right_zone = bool(zone) == (kind == "timestamp")
        is_exact = not fraction[digits:].strip("0")
        if has_right_zone and is_exact:
            seconds = int(datetime.fromisoformat(whole + (zone or "Z")).timestamp())
            units_per_second: int = 10**digits
            return seconds * units_per_second + int(fraction.ljust(digits, "0")[:digits])
    raise ValueError(f"expected a {name} such as {shown(name, node, 0)}")
