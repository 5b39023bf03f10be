"""What the sandbox runs for `schemas.decoder` and `schemas.encoder`. Layer 4."""

from __future__ import annotations

import json
import time
from collections import Counter
from collections.abc import Callable, Sequence
from decimal import Decimal
from importlib import import_module
from typing import Any, Final

from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.schemas.formats import load
from raftkafka.schemas.formats.tasks import parsed
from raftkafka.schemas.plain import plain, readable

BATCH_S: Final = 0.25
BATCH_BYTES_MAX: Final = 1 << 20
"""A batch ends early after this time or this much output, and the caller sends the rest again."""


def read(source: Sequence[Any] | None, bodies: list[bytes]) -> list[Any]:
    """For the first bodies, the format and the text, or a reason."""
    if source is None:
        return [plain(each) for each in bodies]
    form = "json-schema" if source[0] == "JSON" else source[0].lower()
    text = (lambda body: readable(body.decode("utf-8-sig"))) if source[0] == "JSON" else _codec(source, None).read
    results = _each(lambda body: [text(body)], bodies, f"The bytes do not fit their {form} schema: ")
    return [each if isinstance(each, str) else [form, *each] for each in results]


def write(how: Sequence[Any], documents: list[bytes]) -> list[Any]:
    """For the first documents, the bytes that follow the schema id, or a reason."""
    source, message = how
    if message is not None and source[0] != "PROTOBUF":
        raise RegistryError(Code.BAD_REQUEST, f"Only a Protobuf schema has messages, and this one is {source[0]}")
    codec = parsed(source).validator if source[0] == "JSON" else _codec(source, message)  # type: ignore[attr-defined]

    def encoded(document: bytes) -> list[bytes]:
        try:
            text = document.decode("utf-8-sig").strip()
            number = float if source[0] == "JSON" else Decimal
            value = json.loads(text, parse_float=number, parse_constant=_refuse, object_pairs_hook=_unique)
        except ValueError as error:
            raise ValueError(f"not valid JSON: {error}") from None
        if source[0] != "JSON":
            return [codec.write(value)]
        if error_found := import_module("jsonschema.exceptions").best_match(codec.iter_errors(value)):
            raise ValueError(f"{error_found.json_path}: {error_found.message}")
        return [text.encode()]

    return [each if isinstance(each, str) else each[0] for each in _each(encoded, documents, "")]


def _codec(source: Sequence[Any], message: str | None) -> Any:
    schema = parsed(source)
    try:
        return load(f"{source[0].lower()}_records").Codec(schema, message)
    except ValueError as error:
        raise RegistryError(Code.BAD_REQUEST, str(error)) from None


def _each(translate: Callable[[bytes], list[Any]], items: list[bytes], lead: str) -> list[list[Any] | str]:
    results: list[list[Any] | str] = []
    deadline, size = time.monotonic() + BATCH_S, 0
    for item in items:
        try:
            results.append(translate(item))
        except RecursionError:
            results.append(f"{lead}the value is nested too deeply")
        except Exception as error:  # noqa: BLE001 - the libraries raise errors of many types for bad input
            reason = " ".join(str(error).split())[:300] or type(error).__name__
            results.append(lead + reason.encode(errors="backslashreplace").decode())
        size += len(results[-1][0])
        if size > BATCH_BYTES_MAX or time.monotonic() > deadline:
            break
    return results


def _unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    if len(result := dict(pairs)) < len(pairs):
        raise ValueError(f"field {Counter(name for name, _ in pairs).most_common(1)[0][0]} appears twice")
    return result


def _refuse(constant: str) -> None:
    raise ValueError(f"{constant} needs quotes")
