"""One listed difference from Apache Kafka."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from tests.conformance.histories.difference import Difference


@dataclass(frozen=True)
class Known:
    area: str
    behavior: str
    reason: str
    matches: Callable[[Difference], bool] | None = None
    diverges: bool | Callable[[Difference], bool] = False
    """The brokers have different states afterwards, so both replay the history without the steps that led there."""
    is_about_rights: bool = False
    """The verdicts differ. raftkafka must not do or show more than Kafka does."""
