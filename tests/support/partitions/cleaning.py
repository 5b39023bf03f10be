"""Runs a compaction in the test's own thread."""

import asyncio
import contextvars

from raftkafka.model.slices import PAUSE


class Workers:
    """Calls `between` before each piece of work, and at each mark in sliced work. Notes what would run in a thread."""

    def __init__(self, *, compiled=True, between=lambda: None):
        self.compiled = compiled
        self.between = between
        self.threaded = []

    async def in_slices(self, work):
        await asyncio.sleep(0)
        self.between()
        context = contextvars.copy_context()
        context.run(PAUSE.set, self.between)
        return context.run(work)

    async def in_thread(self, work):
        self.threaded.append(work.func.__name__)
        await asyncio.sleep(0)
        self.between()
        return work()
