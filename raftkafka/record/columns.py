"""The records of a batch as columns. Both decoders produce them, and all public results are built from them.

Layer 1, pure.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

Headers = tuple[tuple[str, bytes | None], ...]


class Columns(NamedTuple):
    """Each column has one entry per record. A column is None if every record has the default value."""

    offsets: Sequence[int]
    time_deltas: Sequence[int] | None  # None: all zero
    keys: Sequence[bytes | None] | None  # None: all null
    values: Sequence[bytes | None]
    headers: Sequence[Headers] | None  # None: no record has any
