"""The compiled record codec, or stand-ins that defer to Python if the package was built without a compiler.

Layer 1, pure. Each function returns the same result as the Python codec, or None for malformed bytes, numbers beyond 64
bits and unusual types. On None the caller runs the Python codec, which does the work or raises the error. The Python
codec is therefore the reference, the fallback and the only source of error messages.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from raftkafka.compiled import load

if TYPE_CHECKING:
    from raftkafka.record.layout import RecordFields


IS_COMPILED: Final = load("records._codec")
if IS_COMPILED:
    from raftkafka.compiled.records._codec import lay_out_records, lay_out_values, read_records, read_values
else:

    def lay_out_values(values: Sequence[bytes], /) -> bytearray | None:
        """Encode the values as records with null keys and one timestamp, after space for the header."""
        return None

    def lay_out_records(records: Sequence[RecordFields], /) -> tuple[bytearray, int, int] | None:
        """Encode the records after space for the header. Also return the first and the largest timestamp."""
        return None

    def read_values(
        section: bytes | memoryview, at: int, end: int, count: int, last_delta: int, /
    ) -> list[bytes | None] | None:
        """The values of the records in `section[at:end]`."""
        return None

    def read_records[Record: tuple[object, ...]](  # noqa: PLR0917 - matches the compiled signature
        section: bytes | memoryview,
        at: int,
        end: int,
        count: int,
        last_delta: int,
        base_offset: int,
        base_timestamp: int,
        append_time: int | None,
        record_type: type[Record],
        /,
    ) -> list[Record] | None:
        """The records in `section[at:end]`. If `append_time` is set, it is the timestamp of every record."""
        return None


__all__ = ["IS_COMPILED", "lay_out_records", "lay_out_values", "read_records", "read_values"]
