"""What the sandbox runs for `schemas.parser`."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from hashlib import sha256
from typing import Any

from raftkafka.schemas.errors import InvalidSchemaError
from raftkafka.schemas.formats import Origin, Parsed, Problem, parse


def parsed(source: Sequence[Any]) -> Parsed:
    """`source` has the fields of a `Source`."""
    schema_type, text, imports = source
    return parse(schema_type, text, tuple(map(tuple, imports)))


def text(source: Sequence[Any], normalize: bool) -> str:
    return parsed(source).text(normalize=normalize)


def spellings(source: Sequence[Any], normalize: bool) -> list[tuple[str, str]]:
    """Digests that are equal for equal schemas, each with its kind. The strictest kind comes first."""
    schema = parsed(source)
    stored = schema.text(normalize=False)
    texts = {"text": stored, "meaning": schema.meaning()}
    if normalize:
        # A valid schema may have no normal form, for example because of a wrong default in Avro.
        with suppress(InvalidSchemaError):
            schema_type, _, imports = source
            normal = schema.text(normalize=True)
            texts["normal"] = texts["meaning"] if normal == stored else parsed((schema_type, normal, imports)).meaning()
    return [(kind, sha256(each.encode(errors="surrogatepass")).hexdigest()) for kind, each in texts.items()]


def earlier_texts(source: Sequence[Any], normalize: bool) -> tuple[str, ...]:
    return parsed(source).earlier_texts(normalize=normalize)


def origin(source: Sequence[Any]) -> Origin:
    return parsed(source).origin()


def other_countings(source: Sequence[Any]) -> list[tuple[str, str]]:
    return parsed(source).other_countings()


def check_new(source: Sequence[Any], defaults: bool, *earlier: Sequence[Any]) -> None:
    parsed(source).check_new(defaults=defaults, earlier=[parsed(each) for each in earlier])


def formatted(source: Sequence[Any], form: str) -> str | None:
    return parsed(source).formatted(form)


def problems(reader: Sequence[Any], writer: Sequence[Any]) -> list[Problem]:
    return parsed(reader).problems_reading(parsed(writer))
