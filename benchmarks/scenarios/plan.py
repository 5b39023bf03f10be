"""The size and working directory of a benchmark run."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from benchmarks.warming import TIME_MAX_S


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """`scale` 1.0 is the published size; `directory` holds the nodes' files.

    `seconds`, `variants` and `shapes` apply to the scenario `ceiling`. Without a choice, it runs all. `warm_up_s`
    applies to `ceiling`, `queues` and `link`. `benchmarks.defaults` and `benchmarks.everyday` read the same fields,
    except `variants`, and also `kafka_syncs`.
    """

    runs: int
    scale: float
    directory: Path
    limits: dict[str, float] = field(default_factory=dict)
    seconds: float = 1.5
    warm_up_s: float = TIME_MAX_S
    variants: Sequence[str] = ()
    shapes: Sequence[str] = ()
    kafka_syncs: bool = False

    def number(self, full: int) -> int:
        """`full`, scaled; at least one."""
        return max(1, round(full * self.scale))
