"""What the sandbox runs to list the messages of a Protobuf schema."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from raftkafka.schemas.formats.protobuf_records import Codec
from raftkafka.schemas.formats.tasks import parsed


def names(source: Sequence[Any]) -> list[str]:
    """The full names of the messages that a record can be, in the order of the file. Raises RegistryError if it has none."""
    return list(Codec(parsed(source), None).names)
