"""What nodes keep after clients, groups and topics have come and gone, and what idle connections cost."""

from __future__ import annotations

import asyncio

from benchmarks.figures import Figure
from benchmarks.scenarios.plan import Plan
from benchmarks.soak import idle, leaks


async def run(plan: Plan) -> list[Figure]:
    """Each part runs once, whatever `plan.runs` is."""
    figures = await leaks.measure(plan.directory, plan.number(leaks.MINUTES * 60))
    for tls in (False, True):
        figures.append(await asyncio.to_thread(idle.measure, plan.directory, plan.number(idle.CONNECTIONS), tls=tls))
    return figures
