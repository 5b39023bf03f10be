"""Splits the offsets of one group into parts that fit a request, or a batch of the offsets topic. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from raftkafka.model.api.mirrors import CopiedOffset
from raftkafka.model.slices import sliced, sliced_rows

ROW_BYTES: Final = 384
"""The most that an offset takes in a record or a request, with the name of its topic, without its group and metadata."""

type Rows[Topic] = list[tuple[Topic, list[CopiedOffset]]]
"""Topics with their offsets."""


def bytes_of(group: str, rows: Sequence[CopiedOffset]) -> int:
    """An upper bound. Each record repeats the group's name."""
    return len(rows) * (ROW_BYTES + len(group.encode())) + sum([len(each.metadata.encode()) for each in rows])


def split[Topic](group: str, topics: Rows[Topic], *, bytes_max: int) -> list[Rows[Topic]]:
    """Only a part with a single offset can exceed `bytes_max`. May pause."""
    parts: list[Rows[Topic]] = []
    left = 0
    for topic, rows in sliced(topics):
        taken: list[CopiedOffset] = []
        for row in sliced_rows(rows):
            size = bytes_of(group, (row,))
            if size > left:
                parts.append([])
                left, taken = bytes_max, []
            if not taken:
                parts[-1].append((topic, taken))
            taken.append(row)
            left -= size
    return parts
