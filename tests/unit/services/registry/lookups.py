"""Lookups of a schema, with the real formats in this process."""

from __future__ import annotations

from raftkafka.schemas.formats import tasks


class Formats:
    def __init__(self):
        self.asked = []
        self.meanwhile = lambda task, source: None

    async def ask(self, task, source, *arguments):
        self.asked.append(task)
        self.meanwhile(task, source)
        return getattr(tasks, task)(source, *arguments)


async def found(registry, body, query=""):
    """The version that a lookup gives, or its error code."""
    answer = await registry(f"POST /subjects/a{query}", body)
    return answer["version"] if isinstance(answer, dict) else answer
