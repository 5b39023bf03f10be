"""Reads, lists and exports the messages of the console's grid."""

from __future__ import annotations

from tests.support.console.browser import Visitor


async def offsets(visitor: Visitor) -> list[int]:
    """The offsets of the visible rows, from top to bottom."""
    keys = (
        await visitor.page.get_by_role("grid", name="Messages")
        .locator(".grid-body > .grid-row")
        .evaluate_all("rows => rows.sort((a, b) => a.ariaRowIndex - b.ariaRowIndex).map(each => each.dataset.key)")
    )
    return [int(key.split("-")[1]) for key in keys]


async def read(visitor: Visitor) -> None:
    await visitor.button("Read").click()
    await visitor.page.locator(".messages [role=status]", has_text="scanned").wait_for()


async def exported(visitor: Visitor, form: str, which: str) -> str:
    await visitor.button("Export").click()
    await visitor.page.get_by_label("Format", exact=True).select_option(form)
    await visitor.page.locator("dialog").get_by_label("Messages", exact=True).select_option(which)
    async with visitor.page.expect_download() as download:
        await visitor.dialog_button("Download").click()
    path = await (await download.value).path()
    return path.read_bytes().decode("utf-8")


async def post(visitor, path, body):
    """Make a change as the user of the open page; `path` is below /api/v1."""
    send = """async ([path, body]) => {
        const api = await import("/js/api.js");
        await api.openSession();
        await api.post(path, body);
    }"""
    await visitor.page.evaluate(send, [path, body])
