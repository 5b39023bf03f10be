"""Times the first page of the console's lists in Chromium, on a large cluster and on one of a tenth of its size.

A time runs from the request for the address, in a tab that has not shown the page, until the first row is on screen.
The last rows of the table search for the last thing of each kind.
"""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Callable, Sequence
from functools import partial
from itertools import batched
from random import Random
from statistics import median
from typing import Final, NamedTuple

from playwright.async_api import Page, async_playwright

from benchmarks.nodes import NodeProcess, bootstrap, cluster
from benchmarks.options import Options
from benchmarks.table import markdown
from raftkafka.client import Admin, NewTopic, Producer, TopicPartition
from tests.support.console.browser import CHROMIUM, CHROMIUM_FLAGS
from tests.support.groups.share_queue import TAKES_LETTERS, configure, kafkas_headers

FIRST_PAGE_MAX_S: Final = 1.0
GROWTH_MAX: Final = 10
_DAY_MS: Final = 86_400_000
_PATIENCE_MS: Final = 120_000


class Size(NamedTuple):
    groups: int = 5_000
    topics: int = 5_000
    """Each has one partition, and one further topic has as many."""
    records: int = 100_000
    """Dead letters, and as many delayed records."""

    def times(self, factor: float) -> Size:
        return Size(*[max(1, round(each * factor)) for each in self])


class Visit(NamedTuple):
    address: str
    shows: str
    """A selector."""


def _rows(table: str, key: str | None = None) -> str:
    return f'[role=grid][aria-label="{table}"] .grid-body > ' + ("*" if key is None else f'[data-key="{key}"]')


FIRST_PAGES: Final = {
    "overview": Visit("/", ".tile"),
    "a broker": Visit("/brokers/1", ".tile"),
    "topics": Visit("/topics", _rows("Topics")),
    "a topic's partitions": Visit("/topics/wide?tab=partitions", _rows("Partitions")),
    "a topic's messages": Visit("/topics/wide", _rows("Messages")),
    "a topic's groups": Visit("/topics/topic-0?tab=groups", _rows("Groups")),
    "partition map": Visit("/map", _rows("As a list")),
    "timeline": Visit("/timeline", _rows("Leaders at this moment")),
    "reassignment": Visit("/reassign", ".pick .check"),
    "preferred election": Visit("/election", "[role=grid]"),
    "balance and drain": Visit("/upkeep", "main .card"),
    "groups": Visit("/groups", _rows("Consumer groups")),
    "dead letters": Visit("/groups/mailer", _rows("Dead letters")),
    "delayed records": Visit("/topics/mails", _rows("Delayed records")),
}


def searches(size: Size) -> dict[str, Visit]:
    group, partition, record = f"group-{size.groups - 1}", f"wide-{size.topics - 1}", size.records - 1
    return {
        "find a group": Visit(f"/groups?search={group}", _rows("Consumer groups", group)),
        "find a partition": Visit(f"/map?topic={partition}", _rows("As a list", partition)),
        "find a dead letter": Visit(f"/groups/mailer?letters_search=job+{record}.", _rows("Dead letters")),
        "find a delayed record": Visit(f"/topics/mails?delayed_search=mail+{record}.", _rows("Delayed records")),
    }


async def fill(node: NodeProcess, size: Size) -> None:
    source = TopicPartition("topic-0", 0)
    topics = [NewTopic(name=f"topic-{each}", num_partitions=1) for each in range(size.topics)]
    tomorrow_ms, random = round(time.time() * 1_000) + _DAY_MS, Random(1)
    async with Admin(bootstrap([node])) as admin, Producer(bootstrap([node])) as producer:
        for name in ("mails", "__schedule.mails"):
            await admin.create_topic(name, num_partitions=1)
        await admin.create_topic("dlq.mailer", num_partitions=1, configs=TAKES_LETTERS)
        for some in batched(topics, 500, strict=False):
            await admin.create_topics(some)
        await admin.create_topic("wide", num_partitions=size.topics)
        await producer.send_and_wait("wide", b"last", partition=size.topics - 1)  # its log is the last to open
        await admin.alter_share_group_offsets("mailer", {source: 0})
        await configure(admin, {"errors.deadletterqueue.topic.name": "dlq.mailer"}, "mailer")
        for numbers in batched(range(size.groups), 200, strict=False):
            await asyncio.gather(*[admin.alter_consumer_group_offsets(f"group-{n}", {source: 0}) for n in numbers])
        for numbers in batched(range(size.records), 5_000, strict=False):
            for n in numbers:
                producer.send(
                    "dlq.mailer", b"job %d." % n, headers=kafkas_headers(n, topic=source.topic, group="mailer")
                )
                due = b"%d" % (tomorrow_ms + random.randrange(_DAY_MS))
                producer.send("__schedule.mails", b"mail %d." % n, headers=[("deliver-at-ms", due)])
            await producer.flush()


async def seconds_of(page: Page, url: str, visit: Visit) -> float:
    await page.goto("about:blank")
    await page.goto(f"{url}#{visit.address}", wait_until="commit")
    shown = "selector => document.querySelector(selector) && performance.now()"
    moment = await page.wait_for_function(shown, arg=visit.shows, timeout=_PATIENCE_MS)
    return float(await moment.json_value()) / 1_000


async def measure(size: Size, runs: int, say: Callable[[str], object] = lambda _: None) -> dict[str, float]:
    """The median seconds of each first page and search."""
    with cluster(1) as (node,):
        await node.ready()
        await fill(node, size)
        async with (
            async_playwright() as playwright,
            await playwright.chromium.launch(executable_path=CHROMIUM, args=CHROMIUM_FLAGS) as browser,
        ):
            visit = partial(seconds_of, await browser.new_page(locale="en-US"), f"http://127.0.0.1:{node.http_port}/")
            seconds = {}
            for name, each in (FIRST_PAGES | searches(size)).items():
                seconds[name] = median([await visit(each) for _ in range(runs)])
                say(f"{name}: {seconds[name]:.2f} s")
            return seconds


def is_met(name: str, small_s: float, large_s: float) -> bool:
    return name not in FIRST_PAGES or (large_s <= FIRST_PAGE_MAX_S and large_s < GROWTH_MAX * small_s)


def main(arguments: Sequence[str] | None = None) -> int:
    parser = Options("console", __doc__)
    parser.add_runs(5)
    parser.add_scale()
    given = parser.read(arguments)
    size, say = Size().times(given.scale), partial(print, file=sys.stderr)
    small, large = [asyncio.run(measure(each, given.runs, say)) for each in (size.times(0.1), size)]
    met = {name: is_met(name, small[name], large[name]) for name in large}
    rows = [
        (
            name,
            f"{small[name]:.2f}",
            f"{large[name]:.2f}",
            f"{large[name] / small[name]:.1f}",
            "" if is_so else "MISSED",
        )
        for name, is_so in met.items()
    ]
    print(markdown(("page", "a tenth, s", "the whole, s", "growth", "target"), rows))
    return 0 if all(met.values()) else 1
