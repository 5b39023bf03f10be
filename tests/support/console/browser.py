"""A simulated console user: opens pages, clicks, types, and records the browser's errors."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from tests.support.clusters import Cluster

if TYPE_CHECKING:
    from playwright.async_api import Browser

if TYPE_CHECKING:
    from playwright.async_api import Browser, BrowserContext, ConsoleMessage, Locator, Page, Response

PATIENCE_MS: Final = 30_000
_BLOCKED: Final = """
addEventListener("securitypolicyviolation", (event) => console.error(`blocked by policy: ${event.violatedDirective} ${event.blockedURI}`));
"""


class Visitor:
    """`page` is the Playwright page; the methods are shortcuts for common test steps."""

    page: Page

    def __init__(self, browser: Browser, cluster: Cluster, screenshots: Path) -> None:
        self.cluster = cluster
        self.node_id = 1
        self._browser = browser
        self._screenshots = screenshots
        self._contexts: list[BrowserContext] = []
        self.complaints: list[str] = []
        self._failed_requests: list[str] = []
        self.expected_statuses: set[int] = set()
        """Error statuses that a test provokes: Chromium logs each of them to its console."""

    # Setup and teardown

    async def enter(self, **options: Any) -> None:
        """Open a new window with no stored state; `options` go to Playwright's `new_context`."""
        context = await self._browser.new_context(
            **{"viewport": {"width": 1280, "height": 800}, "locale": "en-US", **options}
        )
        self._contexts.append(context)
        context.set_default_timeout(PATIENCE_MS)
        await context.add_init_script(_BLOCKED)
        self.page = await context.new_page()
        self.page.on("console", self._said)
        self.page.on("pageerror", lambda error: self.complaints.append(f"uncaught: {error}"))
        self.page.on("response", self._answered)
        self.page.on("requestfailed", lambda request: self._failed_requests.append(f"{request.failure}: {request.url}"))

    async def leave(self) -> None:
        for context in self._contexts:
            await context.close()

    def _said(self, message: ConsoleMessage) -> None:
        if message.type in ("error", "warning") and not message.text.startswith("Failed to load resource"):
            self.complaints.append(f"{message.type}: {message.text}")

    def _answered(self, response: Response) -> None:
        # The same information as "Failed to load resource", plus the URL.
        if response.status >= 400 and response.status not in self.expected_statuses:
            self.complaints.append(f"{response.status} for {response.request.method} {response.url}")

    async def last_view(self) -> str:
        """The requests that got no response, and the text of the page. A timeout of Playwright names neither."""
        text = "" if self.page.is_closed() else await self.page.locator("body").inner_text()
        return "\n".join([*self._failed_requests, self.page.url, text])

    def assert_no_complaints(self) -> None:
        assert not self.complaints, "\n".join(self.complaints)

    # Pages

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.cluster.place(self.node_id).ports.http}/"

    async def open(self, path: str = "/") -> None:
        """Open a page and wait until it shows its data; `path` is the part after the #."""
        await self.page.goto(f"{self.url}#{path}")
        await self.shows(path.split("?", maxsplit=1)[0])

    async def shows(self, path: str) -> None:
        await self.page.wait_for_function(
            "path => document.querySelector('main')?.dataset.path === path", arg=path, polling=50
        )

    async def screenshot(self, name: str) -> Path:
        path = self._screenshots / f"{name}.png"
        await self.page.screenshot(path=path)
        return path

    # Parts of a page

    def card(self, title: str) -> Locator:
        return self.page.get_by_role("region", name=title, exact=True)

    def row(self, table: str, key: str) -> Locator:
        """The table row with this key: a name, or topic-partition."""
        return self.page.get_by_role("grid", name=table, exact=True).locator(f'.grid-body > [data-key="{key}"]')

    def button(self, name: str) -> Locator:
        return self.page.get_by_role("button", name=name, exact=True)

    def dialog_button(self, name: str) -> Locator:
        return self.page.locator("dialog footer").get_by_role("button", name=name, exact=True)

    async def fill(self, label: str, text: str) -> None:
        await self.page.get_by_label(label, exact=True).fill(text)

    async def says(self, text: str) -> None:
        """Wait for a notification in the corner."""
        await self.page.locator(".notice", has_text=text).first.wait_for()

    async def scrolls_sideways(self) -> bool:
        return bool(await self.page.evaluate("document.documentElement.scrollWidth > innerWidth"))


CHROMIUM: Final = shutil.which("chromium") or shutil.which("chromium-browser")
CHROMIUM_FLAGS: Final = ("--no-sandbox", "--disable-dev-shm-usage", "--disable-gpu")
"""Root has no sandbox, and /dev/shm is small in containers."""


def why_not() -> str | None:
    if CHROMIUM is None:
        return "needs the package chromium"
    try:
        import playwright  # noqa: F401
    except ImportError:
        return "needs playwright, of the extra `browser`: make test-console"
    return None
