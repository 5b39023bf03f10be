"""A browser of its own, for a test that visits the console beside the programs of others."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.support.clusters import Cluster
from tests.support.console.browser import CHROMIUM, CHROMIUM_FLAGS, Visitor, why_not


@asynccontextmanager
async def visiting(cluster: Cluster, screenshots: Path, **options: Any) -> AsyncIterator[Visitor]:
    """A user of node 1's console. An error in the browser fails the test, and without Chromium it is skipped."""
    if (reason := why_not()) is not None:
        pytest.skip(reason)
    from playwright.async_api import async_playwright

    async with (
        async_playwright() as playwright,
        await playwright.chromium.launch(executable_path=CHROMIUM, args=CHROMIUM_FLAGS) as browser,
    ):
        visitor = Visitor(browser, cluster, screenshots)
        await visitor.enter(**options)
        yield visitor
        visitor.assert_no_complaints()
