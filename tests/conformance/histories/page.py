"""Makes the manual's page of differences from the list in `known/`: `python -m tests.conformance.histories.page`."""

from __future__ import annotations

from typing import Final

from tests.conformance.histories.known import KNOWN, Known
from tests.support.paths import ROOT

PAGE: Final = ROOT / "docs" / "reference" / "kafka-differences.md"

_HEAD: Final = """\
<!-- Generated from tests/conformance/histories/known/ by `python -m tests.conformance.histories.page`. -->

# Differences from Apache Kafka

This page lists the known ways in which a [Kafka client](../guides/kafka-clients.md) can tell raftkafka from Apache Kafka 4.4.0. Most applications can notice only
the first table, and that `acks=all` by default [waits for the disk](../operations/durability.md), which is safer and slower. A test sends
[random sequences of requests](../internals/histories.md) to both brokers, and fails on any difference that is not listed here.
Another one does so with fixed steps on tiered topics (`tests/conformance/test_tiered_answers.py`).
"""

_FIRST: Final = (
    "Streams groups (`group.protocol=streams`), telemetry, Kerberos",
    "compression levels",
    "delegation tokens",
    "SASL PLAIN",
    "ACLs that cannot match",
    "consumer protocol: timing",
    "very large compressed batches",
    "request size",
)
"""The areas that an ordinary application is most likely to notice."""

_SECTIONS: Final = {
    "consumer protocol: ": "The consumer protocol",
    "share groups: ": "Share groups",
    "tiered storage: ": "Tiered storage",
}
"""The areas with these prefixes have a table of their own."""


def text() -> str:
    first = [each for area in _FIRST for each in KNOWN if each.area == area]
    assert len(first) == len(_FIRST), "an area was renamed"
    rest = [each for each in KNOWN if each not in first]
    tables = [
        _table("What an application notices", first),
        _table("Other requests", [each for each in rest if not each.area.startswith(tuple(_SECTIONS))]),
    ]
    for prefix, title in _SECTIONS.items():
        tables.append(_table(title, [each for each in rest if each.area.startswith(prefix)], prefix))
    return _HEAD + "".join(tables)


def _table(title: str, listed: list[Known], prefix: str = "") -> str:
    rows = [f"| {each.area.removeprefix(prefix)} | {each.behavior} | {each.reason} |\n" for each in listed]
    return f"\n## {title}\n\n| area | raftkafka | reason |\n|---|---|---|\n" + "".join(rows)


if __name__ == "__main__":
    PAGE.write_text(text(), encoding="utf-8")
