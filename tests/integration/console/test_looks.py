"""Console usability: keyboard, Korean, dark theme, phone width, a lost connection, and the first paint."""

from __future__ import annotations

import re
import statistics
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

import pytest

from tests.integration.console.screens import PHONE
from tests.support.console.browser import Visitor
from tests.support.waiting import eventually

if TYPE_CHECKING:
    from playwright.async_api import Route

PAGES: Final = (
    "/",
    "/brokers",
    "/brokers/1",
    "/topics",
    "/map",
    "/groups",
    "/transactions",
    "/links",
    "/upkeep",
    "/reassign",
    "/election",
    "/messages",
    "/schemas",
    "/timeline",
    "/backup",
    "/quotas",
    "/runbooks/disk-hangs",
)


async def test_everything_is_reached_by_keys(visitor: Visitor) -> None:
    for name in ("keys-a", "keys-b", "keys-c"):
        await visitor.cluster.create_topic(name)
    await visitor.open("/")
    keys = visitor.page.keyboard
    for letter, path in {
        "t": "/topics",
        "p": "/map",
        "c": "/groups",
        "x": "/transactions",
        "k": "/links",
        "l": "/timeline",
        "u": "/rights",
        "o": "/",
        "b": "/brokers",
    }.items():
        await keys.press("g")
        await keys.press(letter)
        await visitor.shows(path)
    await keys.press("?")
    help_ = visitor.page.get_by_role("dialog", name="Keyboard")
    await help_.wait_for()
    await keys.press("Escape")
    await help_.wait_for(state="detached")

    await keys.press("g")
    await keys.press("t")
    await visitor.shows("/topics")
    await keys.press("?")
    await help_.wait_for()
    await visitor.page.go_back()
    await help_.wait_for(state="detached")
    await visitor.shows("/brokers")
    await visitor.page.go_forward()
    await visitor.shows("/topics")
    await keys.press("/")
    await keys.type("keys-")
    await visitor.row("Topics", "keys-c").wait_for()
    await eventually(lambda: _rows(visitor, 3), "only the topics that match")
    focused = "document.activeElement.dataset.key"
    for _ in range(10):  # Tab goes through the column headers first
        await keys.press("Tab")
        if await visitor.page.evaluate(focused) is not None:
            break
    assert await visitor.page.evaluate(focused) == "keys-a"
    await keys.press("ArrowDown")
    assert await visitor.page.evaluate(focused) == "keys-b"
    await keys.press("End")
    assert await visitor.page.evaluate(focused) == "keys-c"
    await keys.press("Enter")
    await visitor.shows("/topics/keys-c")

    await keys.press("n")
    await visitor.page.get_by_role("dialog").wait_for()
    await keys.type("written by keys alone")
    for _ in range(10):
        await keys.press("Tab")
        if await visitor.page.evaluate("document.activeElement.type") == "submit":
            break
    await keys.press("Enter")
    await visitor.says("Written to partition 0 at offset 0")


async def _rows(visitor: Visitor, count: int) -> bool:
    return await visitor.page.get_by_role("grid", name="Topics").locator(".grid-body > .grid-row").count() == count


@pytest.mark.long
async def test_both_languages_have_all_texts(visitor: Visitor) -> None:
    await visitor.open("/")
    english, korean = await visitor.page.evaluate(
        "() => import('/js/i18n/texts.js').then(({LANGUAGES}) => [LANGUAGES.en, LANGUAGES.ko])"
    )
    assert sorted(english) == sorted(korean)

    def holes(text: str | dict[str, str]) -> set[str]:
        forms = [text] if isinstance(text, str) else list(text.values())
        return set().union(*[re.findall(r"\{(\w+)\}", form) for form in forms])

    for key, text in english.items():
        assert holes(korean[key]) <= holes(text) | {"count"}, key


async def test_korean_is_spoken_and_remembered(visitor: Visitor) -> None:
    await visitor.open("/")
    await visitor.page.get_by_role("heading", name="Cluster overview").wait_for()
    await visitor.button("한국어").click()
    await visitor.page.get_by_role("heading", name="클러스터 개요").wait_for()
    await visitor.page.reload()
    await visitor.page.get_by_role("heading", name="클러스터 개요").wait_for()
    await visitor.enter(locale="ko-KR")
    for path in PAGES:
        await visitor.open(path)
        assert await visitor.page.locator("h1").inner_text() != ""
    await visitor.open("/")
    await visitor.page.get_by_role("heading", name="클러스터 개요").wait_for()
    await visitor.screenshot("korean")


async def test_dark_is_dark_with_enough_contrast(visitor: Visitor) -> None:
    await visitor.enter(color_scheme="dark")
    await visitor.open("/")
    await visitor.screenshot("dark")
    for scheme in ("dark", "light"):
        await visitor.page.emulate_media(color_scheme=scheme)  # type: ignore[arg-type]
        ground, *others = await visitor.page.evaluate(_COLOURS)
        assert (_luminance(ground) < 0.1) == (scheme == "dark")
        for name, colour, behind in others:
            assert _contrast(colour, behind) >= 4.5, f"{name} in {scheme}: {_contrast(colour, behind):.2f}"
    await visitor.page.locator("#theme").click()  # from the system theme to light
    await visitor.page.locator("#theme").click()
    await visitor.page.reload()
    await visitor.shows("/")
    assert await visitor.page.evaluate("document.documentElement.dataset.theme") == "dark"


_COLOURS: Final = """
() => {
  const probe = document.body.appendChild(document.createElement("i"));
  const value = (name) => {
    probe.style.color = `var(${name})`;
    return getComputedStyle(probe).color;
  };
  const pairs = [];
  for (const text of ["--text", "--muted", "--accent", "--good", "--warn", "--bad"])
    for (const ground of ["--surface", "--ground", "--raised"]) pairs.push([`${text} on ${ground}`, value(text), value(ground)]);
  for (const name of ["good", "warn", "bad"]) pairs.push([name, value(`--${name}`), value(`--${name}-ground`)]);
  pairs.push(["button", value("--on-accent"), value("--accent")], ["selected", value("--accent"), value("--selected")]);
  const all = [value("--ground"), ...pairs];
  probe.remove();
  return all;
}
"""


def _luminance(colour: str) -> float:
    """The WCAG 2 relative luminance of `rgb(r, g, b)`."""
    parts = [int(each) / 255 for each in re.findall(r"\d+", colour)[:3]]
    red, green, blue = [each / 12.92 if each <= 0.04045 else ((each + 0.055) / 1.055) ** 2.4 for each in parts]
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def _contrast(one: str, other: str) -> float:
    light, dark = sorted([_luminance(one), _luminance(other)], reverse=True)
    return (light + 0.05) / (dark + 0.05)


_CUT_OFF: Final = """
() => [...document.querySelectorAll(".grid .cell")].filter((cell) => cell.scrollWidth > cell.clientWidth + 1).map((cell) => cell.textContent)
"""
"""Texts of table cells that do not fit."""


_OFF_SCREEN: Final = """
() => [...document.querySelectorAll(".topbar .button, main :is(.cell, .button, [role=tab])")]
  .filter((each) => each.getBoundingClientRect().right > innerWidth + 1).map((each) => each.textContent)
"""


async def test_a_phone_never_scrolls_sideways(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("a-topic-with-quite-a-long-name.for-small-screens", partitions=2)
    await visitor.enter(viewport=PHONE, has_touch=True, is_mobile=True)
    for path in (
        *PAGES,
        "/topics/a-topic-with-quite-a-long-name.for-small-screens",
        "/messages?topic=a-topic-with-quite-a-long-name.for-small-screens",
    ):
        await visitor.open(path)
        assert not await visitor.scrolls_sideways(), path
        assert await visitor.page.evaluate(_CUT_OFF) == [], path
        assert await visitor.page.evaluate(_OFF_SCREEN) == [], path
    await visitor.open("/jobs")
    assert (await visitor.page.get_by_label("State", exact=True).bounding_box() or {})["height"] < 50
    await visitor.open("/")
    await visitor.screenshot("phone")
    await visitor.open("/topics")
    await visitor.screenshot("phone-topics")
    assert (await visitor.page.locator(".brand").bounding_box() or {})["height"] < 30, "the name stays on one line"
    await visitor.page.get_by_role("button", name="Pages", exact=True).click()
    await visitor.page.get_by_role("link", name="Partition map").click()
    await visitor.shows("/map")
    await visitor.screenshot("phone-map")


async def test_a_lost_connection_is_said_and_its_return_too(visitor: Visitor) -> None:
    await visitor.open("/")
    await visitor.page.locator(".link-state.live").wait_for()
    visitor.expected_statuses = {403, 503}
    visitor.cluster.kill(1)
    try:
        await visitor.page.locator(".link-state.lost").wait_for()
        await visitor.says("The connection to this node is lost")
    finally:
        visitor.cluster.start(1)
        await visitor.cluster.ready(1)
    await visitor.page.locator(".link-state.live").wait_for()
    await visitor.says("The connection is back")
    # The node has a new token secret; the page fetches a new token automatically.
    await visitor.page.keyboard.press("g")
    await visitor.page.keyboard.press("t")
    await visitor.shows("/topics")
    await visitor.button("Create topic").click()
    await visitor.fill("Name", "after-the-return")
    await visitor.dialog_button("Create").click()
    await visitor.shows("/topics/after-the-return")


async def test_ten_thousand_partitions_scroll_without_a_row_too_many(visitor: Visitor) -> None:
    """The node's response is enlarged: only the table is under test."""
    await visitor.cluster.create_topic("ten-thousand")

    async def answer(route: Route) -> None:
        topic = await (await route.fetch()).json()
        partitions = [{**topic["partitions"][0], "partition": number} for number in range(10_000)]
        await route.fulfill(json={**topic, "partitions": partitions})

    await visitor.page.route(re.compile("/api/v1/topics/ten-thousand"), answer)
    await visitor.open("/topics/ten-thousand?tab=partitions")
    grid = visitor.page.get_by_role("grid", name="Partitions")
    await grid.evaluate("grid => grid.scrollTo(0, grid.scrollHeight * 0.99)")
    await visitor.row("Partitions", "9900").wait_for()
    await grid.evaluate("grid => grid.scrollBy(0, -100)")
    await visitor.row("Partitions", "9894").wait_for()
    keys = await grid.locator(".grid-body > .grid-row").evaluate_all("rows => rows.map(row => +row.dataset.key)")
    assert keys == sorted(keys), "rows stand in the document as on the screen"
    assert len(keys) < 100
    assert await grid.get_attribute("aria-rowcount") == "10001"
    await visitor.page.unroute_all(behavior="ignoreErrors")


async def test_the_first_paint_is_measured(visitor: Visitor, record_property: Callable[[str, object], None]) -> None:
    """The time is reported but not asserted: on a busy machine it says little about the page."""
    figures = []
    for _ in range(5):
        await visitor.enter()
        await visitor.open("/")
        figures.append(
            await visitor.page.evaluate(
                "() => [performance.getEntriesByName('first-contentful-paint')[0]?.startTime, performance.getEntriesByName('raftkafka.shown')[0]?.startTime]"
            )
        )
    painted, shown = [statistics.median(each) for each in zip(*figures, strict=True)]
    record_property("first_paint_ms", painted)
    record_property("shown_ms", shown)
    print(f"first contentful paint {painted:.0f} ms, the overview with its answers {shown:.0f} ms")
    assert 0 < painted <= shown + 1_000
