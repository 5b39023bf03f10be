"""The parts of a dashboard, independent of Grafana's JSON.

Panels are laid out in order from left to right, and wrap when a line is full.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, Literal

COLUMNS: Final = 24
"""The width of Grafana's grid."""

Unit = Literal["short", "none", "s", "bytes", "binBps", "percentunit", "cps", "reqps", "ops", "dateTimeFromNow", "bool"]
"""Grafana's ids: `s` seconds, `binBps` bytes a second, `cps` counts a second (records), `percentunit` a share of 1."""
Kind = Literal["timeseries", "stat", "table", "bargauge"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """The color for values at or above a threshold."""

    value: float | None
    colour: str


def bad_from(value: float) -> tuple[Step, ...]:
    return (Step(value=None, colour="green"), Step(value=value, colour="red"))


def bad_below(value: float) -> tuple[Step, ...]:
    return (Step(value=None, colour="red"), Step(value=value, colour="green"))


def warn_and_bad_from(warn: float, bad: float) -> tuple[Step, ...]:
    return (Step(value=None, colour="green"), Step(value=warn, colour="orange"), Step(value=bad, colour="red"))


@dataclass(frozen=True, slots=True, kw_only=True)
class Panel:
    """`queries` maps legends to expressions. In a legend, `{{instance}}` stands for that label.

    `description` explains the values and how to respond. `runbook` is a page name without `.md`. `no_data` is the text
    for a panel that is empty in a healthy cluster.
    """

    title: str
    unit: Unit
    queries: Mapping[str, str]
    description: str
    runbook: str
    kind: Kind = "timeseries"
    width: int = 8
    height: int = 8
    steps: tuple[Step, ...] = ()
    stacked: bool = False
    signed: bool = False
    maximum: float | None = None
    no_data: str | None = None


def stat(
    title: str,
    expr: str,
    description: str,
    runbook: str,
    *,
    unit: Unit = "short",
    steps: tuple[Step, ...] = (),
    width: int = 4,
    no_data: str | None = None,
) -> Panel:
    """A panel that shows one current value."""
    return Panel(
        title=title,
        unit=unit,
        queries={title: expr},
        description=description,
        runbook=runbook,
        kind="stat",
        width=width,
        height=4,
        steps=steps,
        no_data=no_data,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    title: str
    panels: tuple[Panel, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Variable:
    """A selector for the values of `label` in the series of `metric`. `several` allows multiple values."""

    name: str
    label: str
    metric: str
    several: bool = False


CLUSTER: Final = Variable(name="cluster", label="cluster", metric="raftkafka_build_info")


@dataclass(frozen=True, slots=True, kw_only=True)
class Dashboard:
    """`uid` is part of the dashboard's URL and must not change."""

    uid: str
    title: str
    description: str
    variables: tuple[Variable, ...]
    rows: tuple[Row, ...]

    @property
    def panels(self) -> tuple[Panel, ...]:
        return tuple(panel for row in self.rows for panel in row.panels)
