"""Tables show long host names in full on a laptop's screen."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

import pytest

from tests.support.console.browser import Visitor
from tests.support.waiting import eventually

if TYPE_CHECKING:
    from playwright.async_api import Route

_FAULTS: Final = """
() => [...document.querySelectorAll(".grid")].flatMap((grid) => {
  const rows = [...grid.querySelectorAll(".grid-body > .grid-row")].map((row) => row.getBoundingClientRect()).sort((one, other) => one.top - other.top);
  const cut = [...grid.querySelectorAll(".cell")].filter((cell) => cell.scrollWidth > cell.clientWidth + 1 || cell.scrollHeight > cell.clientHeight + 2);
  return [
    ...(grid.scrollWidth > grid.clientWidth ? [`${grid.ariaLabel} scrolls sideways`] : []),
    ...(rows.some((row, index) => index && Math.abs(row.top - rows[index - 1].bottom) > 1) ? [`the rows of ${grid.ariaLabel} do not join`] : []),
    ...cut.map((cell) => `cut off: ${cell.textContent}`),
  ];
})
"""


@pytest.mark.long
@pytest.mark.parametrize(
    "pattern",
    [
        "kafka-broker-0{}.eu-central-1.prod.example.com",
        "orders-{}.orders-pods.streaming-platform-production.svc.eu-central-1.k8s.example.com",
    ],
)
async def test_no_table_is_cut_off(visitor: Visitor, pattern: str) -> None:
    """The nodes listen on loopback, so their responses get the names on the way."""
    hosts = [pattern.format(each) for each in range(1, 6)]
    voters = ",".join(f"{number}@{host}:9093" for number, host in enumerate(hosts, start=1))

    async def rename(route: Route) -> None:
        body: dict[str, Any] = await (await route.fetch()).json()
        for broker in body.get("brokers", [body]):
            broker.update(host=hosts[broker["id"] - 1], rack="eu-central-1a")
        for config in body.get("configs", []):
            if config["name"] == "controller.quorum.voters":
                config["value"] = voters
        await route.fulfill(json=body)

    async def assert_whole(text: str) -> None:
        await visitor.page.get_by_role("gridcell", name=text).first.wait_for()
        await visitor.page.evaluate(
            "() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))"
        )
        assert await visitor.page.evaluate(_FAULTS) == []
        assert not await visitor.scrolls_sideways()

    async def scrolled_to_voters() -> bool:
        await visitor.page.get_by_role("grid").last.evaluate("grid => grid.scrollBy(0, 200)")
        return await visitor.page.get_by_role("gridcell", name=voters).count() > 0

    for path in ("cluster", "brokers/1"):
        await visitor.page.route(re.compile(f"/api/v1/{path}"), rename)
    for name, path in {"overview": "/", "brokers": "/brokers"}.items():
        await visitor.open(path)
        await assert_whole(hosts[0])
        await visitor.page.get_by_role("grid").first.scroll_into_view_if_needed()
        await visitor.screenshot(name)
    await visitor.open("/brokers/1")
    await eventually(scrolled_to_voters, "the voters are drawn")
    await assert_whole(voters)
    await visitor.page.get_by_role("gridcell", name=voters).scroll_into_view_if_needed()
    await visitor.screenshot("broker")
    await visitor.page.unroute_all(behavior="ignoreErrors")


_SQUEEZED: Final = """
async () => {
  const { Table } = await import("/js/components/table.js");
  const columns = ["name", "why"].map((name) => ({ name, title: name, width: "minmax(40px, 1fr)", show: (row) => row[name] }));
  const table = new Table({ label: "squeezed", columns, key: (row) => row.name });
  table.element.style.setProperty("width", "500px");
  document.querySelector("main").replaceChildren(table.element);
  await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
  table.setRows([{ name: "__consumer_offsets", why: "broker 2 began a controlled shutdown and handed over" }]);
}
"""


@pytest.mark.long
async def test_a_column_that_widens_cuts_off_no_other(visitor: Visitor) -> None:
    await visitor.open("/brokers")
    await visitor.page.get_by_role("gridcell").first.wait_for()
    assert await visitor.page.evaluate(f"async () => {{ await ({_SQUEEZED})(); return ({_FAULTS})(); }}") == []
