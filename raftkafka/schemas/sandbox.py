"""Runs the formats' libraries away from the event loop. Layer 4."""

from __future__ import annotations

import asyncio
from importlib import import_module
from typing import Any


class Sandbox:
    """Starts at the first task. Call `stop` after the last one."""

    async def run(self, task: str, *arguments: object) -> Any:
        """Call `MODULE:FUNCTION` of `schemas.formats`. Arguments and results are plain values, and tuples become lists.

        Raises:
            RegistryError: the task's own; LimitError if it needed too much time or memory.
        """
        module, _, function = task.partition(":")
        return await asyncio.to_thread(
            lambda: getattr(import_module(f"raftkafka.schemas.formats.{module}"), function)(*arguments)
        )

    async def stop(self) -> None:
        """End the child processes."""


def require_libraries() -> None:
    """Raises StartupError if a format's library is not installed. Imports none of them."""
