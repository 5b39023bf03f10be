"""Avro's logical types as readable JSON, and back. Layer 4."""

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


def logical_type(node: Json) -> str | None:
    """None also if the annotation does not fit the type: Avro's specification says to ignore it then."""
    name, kind, scale = str(node.get("logicalType")), node["type"], node.get("scale", 0)
    if name == "decimal":
        return name if kind in ("bytes", "fixed") and isinstance(scale, int) and 0 <= scale <= 1_000 else None
    if name == "uuid":
        return name if kind == "string" or node.get("size") == 16 else None
    return name if kind in ("int", "long") and (name == "date" or name in _TIMES) else None


def shown(name: str, node: Json, value: Any) -> str | None:
    """The JSON of a stored value, or None if it is best shown as it is stored."""
    with suppress(OverflowError):
        if name == "decimal" and len(value) <= 800:
            return f"{Decimal(int.from_bytes(value, signed=True)).scaleb(-node.get('scale', 0), _EXACT):f}"
        if name == "uuid" and isinstance(value, bytes):
            return f'"{UUID(bytes=value)}"'
        if name == "date":
            return f'"{_EPOCH.date() + timedelta(days=value)}"'
        if name in _TIMES:
            kind, _, unit = name.rpartition("-")
            seconds, fraction = divmod(value, 10 ** _DIGITS[unit])
            text = f"{(_EPOCH + timedelta(seconds=seconds)).isoformat()}.{fraction:0{_DIGITS[unit]}}"
            if kind != "time":
                return f'"{text}Z"' if kind == "timestamp" else f'"{text}"'
            return f'"{text[11:]}"' if 0 <= seconds < 86_400 else None
    return None


def stored(name: str, node: Json, value: Any) -> Any:
    """The value in the JSON form of the underlying type. Raises ValueError."""
    if name == "decimal":
        scale, precision = node.get("scale", 0), node.get("precision")
        with suppress(ArithmeticError, ValueError):
            number = Decimal(str(value)).quantize(Decimal(1).scaleb(-scale), context=_EXACT).scaleb(scale, _EXACT)
            if not isinstance(precision, int) or number.adjusted() < precision:
                size = node.get("size", int(number).bit_length() // 8 + 1)
                return int(number).to_bytes(size, signed=True).decode("latin-1")
        raise ValueError(f"expected a decimal with at most {precision} digits, {scale} of them after the point")
    if not isinstance(value, str):
        return value
    if name == "uuid":
        identifier = UUID(value)
        return value if node["type"] == "string" else identifier.bytes.decode("latin-1")
    if name == "date":
        return (date.fromisoformat(value) - _EPOCH.date()).days
    kind, _, unit = name.rpartition("-")
    found = _MOMENT.fullmatch(f"1970-01-01T{value}" if kind == "time" else value)
    if found is None or bool(found[3]) != (kind == "timestamp") or (found[2] or "")[_DIGITS[unit] :].strip("0"):
        raise ValueError(f"expected a {name} such as {shown(name, node, 0)}")
    moment = datetime.fromisoformat(found[1] + (found[3] or "Z"))
    return int(moment.timestamp()) * 10 ** _DIGITS[unit] + int((found[2] or "").ljust(9, "0")[: _DIGITS[unit]])
