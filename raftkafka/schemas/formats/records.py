"""What the sandbox runs for the decoder, the encoder and filters, and what the formats share in it."""

from __future__ import annotations

import json
import math
import time
from array import array
from collections import Counter
from collections.abc import Callable, Sequence
from decimal import Decimal
from typing import Any, Final, NamedTuple

from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.schemas.formats import load
from raftkafka.schemas.formats.tasks import parsed
from raftkafka.schemas.json_field import JsonField
from raftkafka.schemas.plain import plain, readable

BATCH_S: Final = 0.25
BATCH_BYTES_MAX: Final = 1 << 20
"""A batch ends early after this time or this much output, and the caller sends the rest again."""


class Reading(NamedTuple):
    """One record as JSON. `decoder.Decoded` explains the fields; `doubt` becomes its problem."""

    format: str
    text: str
    message: str | None = None
    needs_message: bool = False
    doubt: str | None = None


def read(source: Sequence[Any] | None, bodies: list[bytes]) -> list[Any]:
    """For the first bodies, a reason, or else the format and the text. The other fields of a `Reading` follow if one is set."""
    if source is None:
        return [plain(each) for each in bodies]
    form = "json-schema" if source[0] == "JSON" else source[0].lower()
    codec = None if source[0] == "JSON" else _codec(source)

    def decoded(body: bytes) -> tuple[Any, ...]:
        found = _json_reading(body) if codec is None else codec.reading(body)
        return tuple(found) if any(found[2:]) else found[:2]

    return _each(decoded, bodies, f"The bytes do not fit their {form} schema: ")


def only_message(origin: Sequence[Any], target: Sequence[Any]) -> str | None:
    """The name of the one message of the Protobuf schema `origin`, if `target` has that message too."""
    names = list(_codec(origin).names)
    return names[0] if len(names) == 1 and names[0] in _codec(target).names else None


def write(how: Sequence[Any], documents: list[bytes]) -> list[Any]:
    """For the first documents, the bytes that follow the schema id, or a reason."""
    source, message = how
    if message is not None and source[0] != "PROTOBUF":
        raise RegistryError(Code.BAD_REQUEST, f"Only a Protobuf schema has messages, and this one is {source[0]}")
    codec = _codec(source, message)

    def encoded(document: bytes) -> bytes:
        try:
            text = document.decode("utf-8-sig").strip()
            value = json.loads(text, parse_float=Decimal, parse_constant=str, object_pairs_hook=_unique)
        except ValueError as error:
            raise ValueError(f"not valid JSON: {error}") from None
        return bytes(codec.write(value if source[0] == "AVRO" else text))

    return _each(encoded, documents, "")


def has_field(steps: list[str | int], wanted: str | None, value: str | bytes) -> bool | None:
    """The field filter, for values that are too large for an event loop."""
    return JsonField(steps=tuple(steps), wanted=wanted).is_in(value)


class Allowance:
    """The characters of JSON that a record may become. Some values take no bytes, so its size alone is no bound."""

    def __init__(self, size: int) -> None:
        self._left = min((128 << 10) + 256 * size, (16 << 20) + 8 * size)

    def spend(self, characters: int) -> None:
        self._left -= characters
        if self._left < 0:
            raise ValueError("they expand to too many values")


def shown_float(number: float, *, is_single: bool) -> float | str:
    """The number with the fewest digits that identify it. JSON has NaN and the infinities only as strings."""
    if not math.isfinite(number):
        return json.dumps(number)
    if is_single:
        for digits in (6, 7, 8, 9):
            shorter = float(f"{number:.{digits}g}")
            if array("f", [shorter])[0] == number:
                return shorter
    return number


def _json_reading(body: bytes) -> Reading:
    text = body.decode("utf-8-sig")
    shown = readable(text)
    constants: list[str] = []
    if "NaN" in text or "Infinity" in text:
        json.loads(text, parse_constant=constants.append, parse_int=str)
    doubt = f"The number {constants[0]} is not valid JSON, and is shown as a string" if constants else None
    return Reading(format="json-schema", text=shown, doubt=doubt)


def _codec(source: Sequence[Any], message: str | None = None) -> Any:
    return load(f"{source[0].lower()}_records").Codec(parsed(source), message)


def _each(translate: Callable[[bytes], Any], items: list[bytes], lead: str) -> list[Any]:
    """Translate the first items. One that fails becomes a reason that begins with `lead`."""
    results = []
    deadline = time.monotonic() + BATCH_S
    size = 0
    for item in items:
        try:
            results.append(translate(item))
        except RecursionError:
            results.append(f"{lead}the value is nested too deeply")
        except Exception as error:  # noqa: BLE001 - the libraries raise errors of many types for bad input
            reason = " ".join(str(error).split())[:300] or type(error).__name__
            results.append(lead + reason.encode(errors="backslashreplace").decode())
        if isinstance(results[-1], tuple):
            _, text, *_ = results[-1]
            size += len(text)
        if size > BATCH_BYTES_MAX or time.monotonic() > deadline:
            break
    return results


def _unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    result = dict(pairs)
    if len(result) < len(pairs):
        [(repeated, _)] = Counter(name for name, _ in pairs).most_common(1)
        raise ValueError(f"field {repeated} appears twice")
    return result
