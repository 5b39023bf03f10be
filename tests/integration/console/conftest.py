"""One three-process cluster and one Chromium for all console tests; each test has its own topics and pages.

Any browser warning, error or content security policy violation fails the test that caused it. Screenshots are saved in
tests/integration/console/screenshots, which git ignores.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import TYPE_CHECKING, Final

import pytest
import pytest_asyncio

from tests.integration.console.screens import SCREENSHOTS
from tests.support.clusters import Cluster
from tests.support.console.browser import CHROMIUM, CHROMIUM_FLAGS, Visitor, why_not
from tests.support.nodes.fixtures import assert_no_traceback

if TYPE_CHECKING:
    from playwright.async_api import Browser

START_MS: Final = 60_000


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Use one event loop, so that the cluster and the browser start once per test process."""
    reason = why_not()
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent):
            item.add_marker(pytest.mark.asyncio(loop_scope="session"), append=False)
            if reason is not None:
                item.add_marker(pytest.mark.skip(reason=reason))


@pytest_asyncio.fixture(scope="session", loop_scope="session")
async def shared(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Cluster]:
    """Three nodes that are ready. Tests must leave all of them up."""
    # Tests write fixed dates, which the default retention would delete at its next check.
    cluster = Cluster(tmp_path_factory.mktemp("console") / "cluster", 3, {"log.retention.ms": "-1"})
    try:
        cluster.start()
        await cluster.ready()
        yield cluster
    finally:
        cluster.close()
    assert_no_traceback([cluster])


@pytest_asyncio.fixture(scope="session", loop_scope="session")
async def browser() -> AsyncIterator[Browser]:
    from playwright.async_api import Error, async_playwright

    async with async_playwright() as playwright:
        try:
            browser = await playwright.chromium.launch(
                executable_path=CHROMIUM,
                args=CHROMIUM_FLAGS,
                timeout=START_MS,
            )
        except Error as error:
            pytest.skip(f"{CHROMIUM} does not start here: {error.message.splitlines()[0]}")
        yield browser
        await browser.close()


@pytest_asyncio.fixture(loop_scope="session")
async def visitor(browser: Browser, shared: Cluster, request: pytest.FixtureRequest) -> AsyncIterator[Visitor]:
    """A user of node 1's console."""
    async with asyncio.timeout(100):
        visitor = Visitor(browser, shared, SCREENSHOTS / request.node.name)
        try:
            await visitor.enter()
            failures = request.session.testsfailed
            yield visitor
            if request.session.testsfailed > failures:
                print(await visitor.last_view())
            visitor.assert_no_complaints()
        finally:
            await visitor.leave()
