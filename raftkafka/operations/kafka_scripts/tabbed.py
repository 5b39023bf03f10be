"""The tables of Kafka's newer tools: padded columns, each followed by a tab. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from raftkafka.operations.terminal.output import printable


def tabbed(head: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    texts = [list(head), *([printable(str(cell)) for cell in row] for row in rows)]
    widths = [max(len(row[column]) for row in texts) for column in range(len(head))]
    return "".join(
        "".join(f"{cell:<{width}}\t" for cell, width in zip(row, widths, strict=True)) + "\n" for row in texts
    )
