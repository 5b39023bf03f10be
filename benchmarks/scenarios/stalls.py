"""The longest turn of the event loop, and the growth of time and memory, for each row of `benchmarks.stalls`."""

from __future__ import annotations

from benchmarks.figures import Figure, at_most, rounded
from benchmarks.scenarios.plan import Plan
from benchmarks.stalls.rows import ROWS
from benchmarks.stalls.scene import SIZE
from benchmarks.stalls.table import GROWTH_MAX, TURN_MAX_MS, Result, results


async def run(plan: Plan) -> list[Figure]:
    """Each row runs once, whatever `plan.runs` is."""
    played = [each async for each in results(ROWS, plan.number(SIZE), plan.directory)]
    failures = {each.name: each.failure for each in played if each.failure}
    figures = [at_most(0, "rows that failed", "rows", len(failures), failures)]
    for result in played:
        if not result.failure:
            figures += figures_of(result)
    return figures


def figures_of(result: Result) -> list[Figure]:
    def readings(name: str) -> dict[str, object]:
        return {f"tenth_{name}": rounded(result.tenth[name]), f"whole_{name}": rounded(result.whole[name])}

    figures = [at_most(TURN_MAX_MS, f"{result.name}: longest turn", "ms", result.whole["turn_ms"], readings("turn_ms"))]
    for what, name in (("processor time", "total_ms"), ("memory", "memory_mb")):
        figures.append(
            at_most(GROWTH_MAX, f"{result.name}: growth of {what}", "times", result.growth(name), readings(name))
        )
    return figures
