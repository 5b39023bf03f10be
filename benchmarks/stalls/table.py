"""Plays rows at a tenth of a size and at the whole, and judges their readings."""

from __future__ import annotations

import asyncio
import tempfile
import time
from collections import Counter, deque
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import aclosing
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from benchmarks.stalls.contents import arrange, forget
from benchmarks.stalls.links import RowFailedError, demand
from benchmarks.stalls.row import Row
from benchmarks.stalls.scene import PATIENCE_S, SIZE_MIN, Scene
from raftkafka.node.descriptors import raise_limit

TURN_MAX_MS: Final = 50
GROWTH_MAX: Final = 15
FLOORS: Final = {"total_ms": 20.0, "memory_mb": 4.0}
"""A smaller reading counts as this much in a ratio, because it is mostly noise."""

Reading = dict[str, Any]
"""The figures of `probe.Meter`, or only `failure`."""


async def play(rows: Sequence[Row], size: int, parent: Path | None) -> list[Reading]:
    """One reading per row."""
    return [reading async for reading in _readings(rows, size, parent)]


async def results(rows: Sequence[Row], size: int, parent: Path | None, *, tenth: bool = True) -> AsyncIterator[Result]:
    """Play each row at a tenth and at once at the whole size, because the speed of a shared machine drifts."""
    async with (
        aclosing(_readings(rows, max(SIZE_MIN, size // 10), parent)) as tenths,
        aclosing(_readings(rows, max(SIZE_MIN, size), parent)) as wholes,
    ):
        for row in rows:
            small = await anext(tenths) if tenth else None
            yield Result(row.name, await anext(wholes), small)


async def _readings(rows: Sequence[Row], size: int, parent: Path | None) -> AsyncGenerator[Reading]:
    """After a row has failed, the next one gets a new node."""
    raise_limit()
    left = deque(rows)
    while left:
        with tempfile.TemporaryDirectory(prefix="raftkafka-stalls-", dir=parent) as directory:
            scene = Scene(Path(directory), size)
            try:
                await scene.start()
                while left:
                    reading = await _play(left.popleft(), scene)
                    yield reading
                    if "failure" in reading:
                        break
            finally:
                scene.stop()


async def _play(row: Row, scene: Scene) -> Reading:
    began = time.monotonic()
    scene.reading = None
    try:
        async with asyncio.timeout(min(PATIENCE_S, 15 + scene.size / 20)):
            await arrange(scene, needs=row.needs, without=row.without)
            await row.play(scene)
        demand(scene.reading, "the row has measured nothing")
    except (RowFailedError, OSError, EOFError) as error:
        last_words = scene.node.properties.with_name("node.log").read_text().splitlines()[-1]
        return {"failure": f"{error!r}; the node's log ends: {last_words[:300]}"}
    if row.without:
        scene.present.add(row.without)
    forget(scene, row.spends)
    scene.end_row()
    return scene.reading | {"wall_s": time.monotonic() - began}


@dataclass(frozen=True, slots=True)
class Result:
    """`tenth` is None if only one size was played."""

    name: str
    whole: Reading
    tenth: Reading | None = None

    @property
    def failure(self) -> str | None:
        return self.whole.get("failure") or (self.tenth or {}).get("failure")

    def growth(self, figure: str) -> float:
        return self.whole[figure] / max(FLOORS[figure], (self.tenth or self.whole)[figure])

    @property
    def misses(self) -> list[str]:
        if self.failure:
            return ["failed"]
        missed = {
            "turn": self.whole["turn_ms"] > TURN_MAX_MS,
            "time": self.growth("total_ms") > GROWTH_MAX,
            "memory": self.growth("memory_mb") > GROWTH_MAX,
        }
        return [name for name, is_missed in missed.items() if is_missed]

    def line(self) -> str:
        if self.failure:
            return f"{self.name:58} FAILED: {self.failure}"
        cells = []
        for figure in ("turn_ms", "total_ms", "memory_mb"):
            cells += [f"{self.tenth[figure]:7.0f}" if self.tenth else " " * 7, f"{self.whole[figure]:7.0f}"]
            if figure in FLOORS:
                cells.append(f"{self.growth(figure):5.1f}" if self.tenth else " " * 5)
        return f"{self.name:58}{''.join(cells)}  {' '.join(self.misses).upper()}".rstrip()

    def profile(self) -> str:
        """The functions that were most often on the stack, and most often on top of it."""
        lines = [f"    garbage collection in the longest turn: {self.whole['collecting_ms']:.0f} ms"]
        for title, stacks in (("longest turn", self.whole["turn_stacks"]), ("whole row", self.whole["stacks"])):
            within, top = Counter[str](), Counter[str]()
            for stack, samples in stacks.items():
                functions = stack.split() or ["(outside raftkafka)"]
                within.update(dict.fromkeys(functions, samples))
                top[functions[-1]] += samples
            # Of a chain of calls with the same count, only the innermost is of interest.
            innermost = {samples: name for name, samples in within.most_common()}
            ranked = [(name, samples) for samples, name in innermost.items()]
            for kind, shown in (("within", ranked[:12]), ("on top", top.most_common(4))):
                shares = [f"{name} {100 * samples // top.total()}%" for name, samples in shown]
                lines.append(f"    {title}, {kind}: {', '.join(shares)}")
        return "\n".join(lines)


HEADING: Final = (
    f"{'':58}{'turn, ms':>14}{'total, ms':>14}{'':5}{'memory, MB':>14}\n"
    f"{'row':58}{'  tenth  whole'}{'  tenth  whole    x' * 2}  missed"
)
