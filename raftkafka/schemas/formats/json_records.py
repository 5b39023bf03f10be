"""Validates a record's JSON against its JSON Schema, in decimal arithmetic.

So 19.99 is a multiple of 0.01. The keyword `format` is not checked.
"""

from __future__ import annotations

import re

from jsonschema.exceptions import UnknownType, best_match
from referencing.exceptions import Unresolvable

from raftkafka.schemas.formats.json_schema import ParsedSchema
from raftkafka.schemas.formats.json_text import loaded
from raftkafka.schemas.plain import readable


class Codec:
    """The records of one schema. They are plain JSON, so reading them needs no codec."""

    def __init__(self, schema: ParsedSchema, _message: str | None = None) -> None:
        self._validator = schema.validator

    def write(self, text: str) -> bytes:
        """The JSON with its own layout and digits. Raises ValueError if it does not fit the schema."""
        text = readable(text)
        value = loaded(text)
        try:
            fault = best_match(self._validator.iter_errors(value))
        except (TypeError, AttributeError, ArithmeticError, UnknownType, Unresolvable, re.error) as error:
            raise ValueError(f"the value reaches a part of the schema that is malformed: {error}") from None
        if fault:
            raise ValueError(f"{fault.json_path}: {fault.message}")
        return text.encode()
