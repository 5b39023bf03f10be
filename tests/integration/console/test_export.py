"""An export has the first matches, says what it lacks, leaves the page alone, and stays text in a spreadsheet."""

from __future__ import annotations

import asyncio
import csv
import io
import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest

from raftkafka.client import Producer
from tests.integration.console.message_grid import exported, offsets
from tests.support.console.browser import Visitor

TEXT = "60"
"""Gnumeric's type of a cell. A formula has none."""


async def test_an_export_has_the_first_matches_and_says_so(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("plenty", partitions=1)
    async with Producer(visitor.cluster.bootstrap) as producer:
        for _ in range(5_200):
            producer.send("plenty", b"v")
        await producer.flush()
    await visitor.open("/messages?topic=plenty")
    lines = (await exported(visitor, "jsonl", "all")).splitlines()
    assert [json.loads(each)["offset"] for each in lines] == list(range(5_199, 199, -1))
    await visitor.says("The file has only the first 5,000 matches.")
    await visitor.page.get_by_text("100 messages").wait_for()
    assert (await offsets(visitor))[0] == 5_199


async def test_a_search_goes_on_when_the_export_is_closed(visitor: Visitor) -> None:
    held: asyncio.Queue[Any] = asyncio.Queue()
    await visitor.cluster.create_topic("awaited", partitions=1)
    async with Producer(visitor.cluster.bootstrap) as producer:
        await asyncio.gather(*[producer.send("awaited", b"v") for _ in range(150)])
    await visitor.open("/messages?topic=awaited")
    await visitor.page.route(re.compile("from=next"), held.put)
    await visitor.button("More").click()
    more = await held.get()
    await visitor.button("Export").click()
    await visitor.page.locator("dialog").get_by_label("Messages", exact=True).select_option("all")
    await visitor.dialog_button("Download").click()
    await held.get()
    await visitor.dialog_button("Cancel").click()
    await visitor.page.locator("dialog").wait_for(state="detached")
    await more.continue_()
    await visitor.page.get_by_text("150 messages, 150 scanned, reached the end").wait_for()


@pytest.mark.skipif(shutil.which("ssconvert") is None, reason="needs the package gnumeric")
async def test_cells_stay_text_in_a_spreadsheet(visitor: Visitor, tmp_path: Path) -> None:
    texts = ["=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "\r=1", " =1", "'=1", 'say "no"', "a,=1", "a\n=1", "한국어"]
    await visitor.cluster.create_topic("sheet", partitions=1)
    async with Producer(visitor.cluster.bootstrap) as producer:
        for each in texts:
            await producer.send_and_wait(
                "sheet", each.encode(), key=each.encode(), headers=[("a", b"b"), ("c", b"\xfe")]
            )
    await visitor.open("/messages?topic=sheet&from=earliest")
    text = await exported(visitor, "csv", "shown")
    first = next(csv.DictReader(io.StringIO(text, newline="")))
    assert (first["headers"], first["base64"]) == ('[["a","Yg=="],["c","/g=="]]', "headers")

    (tmp_path / "sheet.csv").write_bytes(text.encode())
    command = ["ssconvert", "--export-type=Gnumeric_XmlIO:sax:0", "sheet.csv", "sheet.xml"]
    await asyncio.to_thread(subprocess.run, command, cwd=tmp_path, check=True, capture_output=True)
    sheet = (tmp_path / "sheet.xml").read_bytes().replace(b"\r", b"&#13;")  # XML reads a bare one as a line feed
    cells = ElementTree.fromstring(sheet).findall(".//{*}Cell")
    for name, column in {"key": "3", "value": "4"}.items():
        found = [(each.get("ValueType"), each.text) for each in cells if each.get("Col") == column]
        assert found == [(TEXT, each) for each in (name, *texts)]
