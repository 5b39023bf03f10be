"""Prints the comparisons with other brokers as Markdown tables, in the form that the documentation uses."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence
from typing import Final

from benchmarks.figures import Figure

PEERS: Final = {"apache_kafka": "Apache Kafka", "rabbitmq": "RabbitMQ", "mirror_maker": "MirrorMaker 2"}
"""The other programs, by the key of their result in a figure's remarks."""
_LAST_COLUMNS: Final = ("ratio (range)", "target", "brokers' cores", "client's cores", "share of limit")


def shown(figure: Figure) -> Figure:
    """Print a comparison at once, so that a run of many minutes shows its progress."""
    print(" ", " | ".join(_row(figure)), file=sys.stderr, flush=True)
    return figure


def comparisons(figures: Sequence[Figure]) -> str:
    """A table for each peer that has figures. A pair of cores is raftkafka's run and then the peer's."""
    return "".join(
        markdown(
            ("workload", "unit", "raftkafka", name, *_LAST_COLUMNS),
            [_row(figure) for figure in figures if peer in figure.remarks],
        )
        for peer, name in PEERS.items()
    )


def capacities(figures: Sequence[Figure]) -> str:
    """raftkafka's rates in the scenario `ceiling`, with a column for each variant."""
    cells = {
        (f"{each.remarks['workload']}, {each.remarks['measured_in']}", each.remarks["variant"]): each.remarks["ours"]
        for each in figures
        if "variant" in each.remarks
    }
    workloads, variants = (list(dict.fromkeys(key[at] for key in cells)) for at in (0, 1))
    rows = [
        (row, *(number(cells[row, column]) if (row, column) in cells else "" for column in variants))
        for row in sorted(workloads, key=lambda name: name.startswith("fetch"))
    ]
    return markdown(("workload", *variants), rows)


def markdown(columns: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    """Columns that are empty in all rows are left out."""
    used = [at for at in range(len(columns)) if any(row[at] for row in rows)]
    lines = [f"| {' | '.join(row[at] for at in used)} |\n" for row in (columns, *rows)]
    return "".join(["\n", lines[0], "|---" * len(used) + "|\n", *lines[1:]]) if rows else ""


def _row(figure: Figure) -> tuple[str, ...]:
    remarks = figure.remarks
    spread = f" ({min(figure.runs):.2f} to {max(figure.runs):.2f})" if len(figure.runs) > 1 else ""
    target = "" if figure.target is None else f"{figure.target:g}" + ("" if figure.met else " MISSED")
    return (
        figure.name + ("" if remarks.get("settled", True) else " (NOT SETTLED)"),
        str(remarks["measured_in"]),
        number(remarks["ours"]),
        number(next(remarks[peer] for peer in PEERS if peer in remarks)),
        f"{figure.median:.2f}{spread}",
        target,
        _pair(remarks.get("broker_cores")),
        _pair(remarks.get("client_cores")),
        f"{remarks['share_of_limit']:.0%}" if "share_of_limit" in remarks else "",
    )


def number(value: object) -> str:
    """Three significant digits, without an exponent."""
    return f"{float(f'{value:.3g}'):,.10g}"


def _pair(cores: object) -> str:
    return ", ".join(f"{each:.2f}" for each in cores.values()) if isinstance(cores, Mapping) else ""
