"""The settings of `make docs`, tried on a small manual: its links, navigation, search and redirects."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

from tests.support.paths import ROOT

GUIDE: Final = "docs/guides/first.md"
MANUAL: Final = {
    "README.md": "# Home\n",
    "docs/README.md": "# Index\n\n## Guides\n\n- [first](guides/first.md): see [one](design/one.md)\n"
    "- [keys](reference/configuration.md)\n\n## Internals\n\n- [design](design/README.md)\n",
    GUIDE: "# First steps\n\n[the reasons](../design/), [the folder](../reference), [zoo](../design/one.md#with---zoo)\n\n"
    "Choose compaction.\n\n```console\n$ rk topic list \\\n  --json\n[]\n$ rk group list\n```\n\n## Next\n\nThe roadmap has best practices.\n",
    "docs/design/README.md": "# Design\n\n[one](one.md), [guide](../guides/first.md)\n",
    "docs/design/one.md": "# One\n\n## With `--zoo`\n\nTombstones stay in Apache Kafka.\n\n## Compaction\n",
    "docs/reference/configuration.md": "# Keys\n\n| key | default |\n|---|---|\n| `log.flush.policy` | group |\n",
}
REDIRECTS: Final = f"# A comment.\n\ndocs/old/zoo.md docs/design/one.md#with---zoo\nstart.md {GUIDE}\n"


def build(directory: Path, pages: dict[str, str], redirects: str = REDIRECTS) -> subprocess.CompletedProcess[str]:
    """Run the Makefile's recipe in `directory`."""
    pytest.importorskip("sphinx", reason="needs Sphinx: make docs")
    for name, text in pages.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text, encoding="utf-8")
    shutil.copytree(ROOT / "tools", directory / "tools", ignore=shutil.ignore_patterns("__pycache__"))
    (directory / "tools/site/redirects.map").write_text(redirects, encoding="utf-8")
    command = ["make", "--file", str(ROOT / "Makefile"), "docs", "RAFTKAFKA_INSTALL=no", f"VENV={sys.prefix}"]
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)


def test_each_broken_link_and_unlisted_page_fails_the_build(tmp_path):
    links = (
        "[a](no-page.md) [b](../design/one.md#no-anchor) [c](#no-heading) [d](no-folder/) [e](no-file.py) ![f](no.png)"
    )
    done = build(tmp_path, {**MANUAL, GUIDE: MANUAL[GUIDE] + links, "docs/guides/unlisted.md": "# Unlisted\n"})
    assert done.returncode != 0
    for name in ("no-page", "no-anchor", "no-heading", "no-folder", "no-file", "no.png", "unlisted"):
        assert name in done.stderr


def test_each_wrong_redirect_fails_the_build(tmp_path):
    wrong = {
        "alone.md": "expected an old path and a new one",
        f"{GUIDE} README.md": f"{GUIDE} is still a page",
        "old.md gone.md": "gone.md is not a page",
        f"old.md {GUIDE}#gone": f"{GUIDE} has no heading #gone",
    }
    done = build(tmp_path, MANUAL, "\n".join(wrong))
    assert done.returncode != 0
    for number, message in enumerate(wrong.values(), start=1):
        assert f"redirects.map, line {number}: {message}" in done.stderr
    assert "Choose compaction" in (tmp_path / "build/docs/html/docs/guides/first.html").read_text(encoding="utf-8")


async def test_the_site_works_without_a_network(tmp_path):
    playwright = pytest.importorskip("playwright.async_api", reason="needs playwright: make test-console")
    if (chromium := shutil.which("chromium") or shutil.which("chromium-browser")) is None:
        pytest.skip("needs the package chromium")
    done = build(tmp_path, MANUAL)
    assert done.returncode == 0, done.stderr
    requested = []
    async with playwright.async_playwright() as driver:
        browser = await driver.chromium.launch(executable_path=chromium)
        page = await browser.new_page(offline=True)
        page.on("request", lambda request: requested.append(request.url))
        await page.goto((tmp_path / "build/docs/html/index.html").as_uri())
        assert await page.locator(".sidebar-tree .caption").all_text_contents() == ["Guides", "Internals"]
        assert await page.locator(".sidebar-tree .toctree-l2").all_text_contents() == ["One"]
        await page.click(".sidebar-tree >> text=First steps")
        await page.context.grant_permissions(["clipboard-read", "clipboard-write"])
        await page.click(".copybtn")
        assert await page.evaluate("navigator.clipboard.readText()") == "rk topic list \\\n  --json\nrk group list"
        await page.click("text=the reasons")
        await page.wait_for_url("**/docs/design/README.html")
        for words, found in {
            "When are tombstones dropped?": "one.html#with-zoo",  # not every word has to match
            "compaction": "first.html#first-steps",  # a word for users ranks above a heading for contributors
            "roadmap": "first.html#next",
            "best practices": "first.html#next",  # only words that other questions have by chance
            "Using Apache Kafka compaction": "first.html#first-steps",
            "flush.policy": "configuration.html#row-log-flush-policy",
        }.items():
            await page.fill(".sidebar-search", words)
            await page.press(".sidebar-search", "Enter")
            await page.locator("ul.search a").first.click()
            await page.wait_for_url(f"**/{found}")
        site = (tmp_path / "build/docs/html").as_uri()
        for old, new in {
            "docs/old/zoo.html#context": "docs/design/one.html#with-zoo",
            "start.html#next": "docs/guides/first.html#next",
        }.items():
            await page.goto(f"{site}/{old}", wait_until="commit")
            await page.wait_for_url(f"{site}/{new}")
            assert await page.locator(":target").count() == 1
        await browser.close()
    assert {url.partition(":")[0] for url in requested} == {"file"}
