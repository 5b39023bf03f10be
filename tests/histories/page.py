"""Makes the manual's page of differences from the list in `known.py`: `python -m tests.histories.page`."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from tests.histories.known import KNOWN

PAGE: Final = Path(__file__).parents[2] / "docs" / "reference" / "kafka-differences.md"

_HEAD: Final = """\
<!-- Generated from tests/histories/known.py by `python -m tests.histories.page`. -->

# Differences from Apache Kafka

This page lists the known ways in which a [Kafka client](kafka-clients.md) can tell raftkafka from Apache Kafka 4.4.0. A test sends
[random sequences of requests](verification.md#histories-with-apache-kafka-as-the-judge) to both brokers, and fails on any difference that is not listed here.

| area | raftkafka | reason |
|---|---|---|
"""


def text() -> str:
    return _HEAD + "".join([f"| {each.area} | {each.behavior} | {each.reason} |\n" for each in KNOWN])


if __name__ == "__main__":
    PAGE.write_text(text(), encoding="utf-8")
