"""Plays rows at a tenth of a size and at the whole, and judges their readings."""

from __future__ import annotations

import asyncio
import tempfile
import time
import traceback
from collections import Counter
from collections.abc import AsyncIterator, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from benchmarks.stalls.contents import arrange, forget
from benchmarks.stalls.links import RowFailedError, demand
from benchmarks.stalls.row import Row
from benchmarks.stalls.scene import BACKUP, PATIENCE_S, SIZE_MIN, Scene
from raftkafka.node.descriptors import raise_limit

TURN_MAX_MS: Final = 50
GROWTH_MAX: Final = 15
FLOORS: Final = {"total_ms": 20.0, "memory_mb": 4.0}
"""A smaller reading counts as this much in a ratio, because it is mostly noise."""
PLAYS_IN_DOUBT: Final = 5
"""Equal plays differ by up to two times on a shared machine, so a row whose time grows too much is played more often."""

Reading = dict[str, Any]
"""The figures of `probe.Meter`, or only `failure`."""


async def play(rows: Sequence[Row], size: int, parent: Path | None) -> list[Reading]:
    """One reading per row."""
    with closing(_Stage(size, parent)) as stage:
        return [await stage.play(row) for row in rows]


async def results(rows: Sequence[Row], size: int, parent: Path | None, *, tenth: bool = True) -> AsyncIterator[Result]:
    """Play each row at a tenth and at once at the whole size, because the speed of a shared machine drifts."""
    with (
        closing(_Stage(max(SIZE_MIN, size // 10), parent)) as tenths,
        closing(_Stage(max(SIZE_MIN, size), parent)) as wholes,
    ):
        for row in rows:
            small = await tenths.play(row) if tenth else None
            result = Result(row.name, await wholes.play(row), small)
            for _ in range(PLAYS_IN_DOUBT - 1 if "time" in result.misses else 0):
                result = result.with_play(tenth=await tenths.play(row), whole=await wholes.play(row))
            yield result


class _Stage:
    """Plays rows on one node. After a row has failed, the next one gets a new node."""

    def __init__(self, size: int, parent: Path | None) -> None:
        raise_limit()
        self._size = size
        self._parent = parent
        self._scene: Scene | None = None
        self._stack = ExitStack()

    async def play(self, row: Row) -> Reading:
        has_backup = BACKUP in row.needs
        if self._scene is None or self._scene.has_backup != has_backup:
            self.close()
            directory = tempfile.TemporaryDirectory(prefix="raftkafka-stalls-", dir=self._parent)
            self._scene = Scene(Path(self._stack.enter_context(directory)), self._size, has_backup=has_backup)
            self._stack.callback(self._scene.stop)
            await self._scene.start()
        reading = await _play(row, self._scene)
        if "failure" in reading:
            self.close()
        return reading

    def close(self) -> None:
        self._scene = None
        self._stack.close()


async def _play(row: Row, scene: Scene) -> Reading:
    began = time.monotonic()
    scene.reading = None
    try:
        # This only ends a hang. On a busy machine, the probe may take long to find a node idle.
        async with asyncio.timeout(min(PATIENCE_S, 60 + scene.size / 20)):
            await arrange(scene, needs=row.needs, without=row.without)
            await row.play(scene)
        demand(scene.reading, "the row has measured nothing")
    except (RowFailedError, OSError, EOFError) as error:
        last_words = scene.node.logged().splitlines()[-1]
        # The cause of a timeout is the cancellation, whose frames say what the row has waited for.
        place = " > ".join([each.name for each in traceback.extract_tb((error.__cause__ or error).__traceback__)])
        return {"failure": f"{error!r} in {place}; the node's log ends: {last_words[:300]}"}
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
    plays: int = 1

    def with_play(self, *, tenth: Reading, whole: Reading) -> Result:
        """Every play counts: the total time is their mean, and the turn and the memory are their worst."""

        def merged(old: Reading, new: Reading) -> Reading:
            if "failure" in old or "failure" in new:
                return old | new
            return max(old, new, key=lambda each: each["turn_ms"]) | {
                "total_ms": (old["total_ms"] * self.plays + new["total_ms"]) / (self.plays + 1),
                "memory_mb": max(old["memory_mb"], new["memory_mb"]),
            }

        assert self.tenth is not None
        return Result(self.name, merged(self.whole, whole), merged(self.tenth, tenth), self.plays + 1)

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
        notes = [each.upper() for each in self.misses] + [f"({self.plays} plays)"] * (self.plays > 1)
        return f"{self.name:58}{''.join(cells)}  {' '.join(notes)}".rstrip()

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
