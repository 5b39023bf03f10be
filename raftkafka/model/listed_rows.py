"""The partitions of a Kafka client's fetch, with what the codec has learned about them (ADR 62). Layer 0."""

from __future__ import annotations

from typing import Any

from raftkafka.model.api.fetch import FetchPartition


class ListedRows(tuple[FetchPartition, ...]):  # noqa: SLOT001 - a tuple cannot have slots
    """The `partitions` of a decoded Fetch. A row with the same bytes as in the connection's last fetch is the same object,
    provided that the broker still refers to the rows of that fetch.
    """

    new: list[FetchPartition]
    """The rows that are not repeated."""
    known: Any
    """The codec's memory, which only this object keeps alive."""
