"""Every page's address, with each of its parameters, opens afresh on the same records in two time zones."""

from __future__ import annotations

import json
import re
from pathlib import Path
from urllib.parse import parse_qsl, urlencode

import pytest
import pytest_asyncio

import raftkafka.console
from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.schemas.client import RegistryClient
from tests.integration.console.screens import SCREENSHOTS
from tests.support import registries
from tests.support.clusters import Cluster
from tests.support.console.browser import Visitor
from tests.support.groups.share_queue import TAKES_LETTERS, configure, kafkas_headers
from tests.support.links.linked import LINK, link_to
from tests.support.nodes.fixtures import assert_no_traceback
from tests.support.waiting import eventually

SCRIPTS = Path(raftkafka.console.__file__).parent / "static" / "js"
HOUR_MS = 3_600_000
NOON_MS = 1_700_049_600_000  # 2023-11-15T12:00Z
DUE_MS = 4_102_488_000_000  # 2100-01-01T12:00Z
SCHEDULED = [f"__schedule.mails-0-{each}" for each in range(3)]
ORDER = "sort={}&descending=true&skip=1"

ADDRESSES = {
    "/": None,
    "/brokers": ("Brokers", ["1"]),
    "/brokers/1?search=log.retention.ms": ("Settings", ["log.retention.ms"]),
    f"/topics?search=shop&internal=true&focus=search&{ORDER.format('partitions')}": ("Topics", ["shop-a"]),
    "/topics/shop-b?tab=partitions&find=2": ("Partitions", ["2"]),
    "/topics/shop-a?tab=groups&groups_search=bill&groups_sort=lag&groups_descending=true&groups_skip=1": (
        "Groups",
        ["billing-1"],
    ),
    "/topics/shop-a?from=timestamp&moment=2023-11-15T22:00:00%2B09:00": ("Messages", ["0-1", "0-2"]),
    f"/topics/mails?delayed_from=2100-01-01T22:00:00%2B09:00&delayed_before={DUE_MS + 2 * HOUR_MS}": (
        "Delayed records",
        SCHEDULED[1:2],
    ),
    f"/topics/mails?delayed_search=mail&delayed_after={DUE_MS + HOUR_MS}:__schedule.mails:0:1": (
        "Delayed records",
        SCHEDULED[2:],
    ),
    f"/map?topic=shop-b&from=0&{ORDER.format('partition')}": ("As a list", ["shop-b-1", "shop-b-0"]),
    "/map?only=offline": ("As a list", []),
    f"/groups?search=bill&{ORDER.format('id')}": ("Consumer groups", ["billing-0"]),
    "/groups/billing-0": ("Offsets", ["shop-a-0"]),
    "/groups/mailer?letters_search=job+1&letters_passed=true&letters_after=0-0-0": ("Dead letters", ["0-1"]),
    "/jobs?queue=default&state=waiting&search=charge&after=0-0-0": None,
    f"/transactions?search=till&open=false&hanging=true&{ORDER.format('id')}": ("Transactions", ["till-0"]),
    "/links": ("Links", [LINK]),
    f"/links/{LINK}?search=c&{ORDER.format('name')}": ("Topics", ["carts"]),
    "/upkeep?goal=balance&brokers=1&limit=20": None,
    "/reassign?topics=shop-a,shop-b&brokers=1&search=shop&skip=1": None,
    f"/election?topics=shop-a&search=shop&{ORDER.format('partition')}": ("Preferred election", []),
    f"/messages?topic=shop-a&from=timestamp&moment={NOON_MS + 2 * HOUR_MS}": ("Messages", ["0-2"]),
    "/messages?topic=shop-a&partition=0&from=offset&offset=1&key=k&search=n&in=value&field=n%3D2": (
        "Messages",
        ["0-2"],
    ),
    "/messages?topic=shop-b&follow=true": ("Messages", []),
    "/schemas?search=shop": None,
    "/schemas/shop-a-value?version=2&against=1": None,
    "/schemas/ids/1": None,
    f"/timeline?topic=shop-b&at=2100-01-01T21:00:00%2B09:00&{ORDER.format('partition')}": (
        "Leaders at this moment",
        ["shop-b-1", "shop-b-0"],
    ),
    f"/timeline?at={NOON_MS}": ("Leaders at this moment", []),
    f"/rights?search=a&{ORDER.format('host')}&users_search=a&users_sort=name&users_skip=1": None,
    f"/quotas?search=a&{ORDER.format('ip')}": None,
    "/backup": None,
    "/runbooks": None,
    "/runbooks/no-quorum?section=what-to-do": None,
    "/login?back=/topics": None,
}
"""Each with a table of its page, and the keys of that table's rows."""

_KEYS = "rows => rows.map(row => row.dataset.key)"


async def fill(cluster):
    async with Admin(cluster.bootstrap) as admin, Producer(cluster.bootstrap) as producer:
        for name in ("shop-a", "shop-b", "mails", "__schedule.mails", "tasks.default"):
            await admin.create_topic(name, num_partitions=3 if name == "shop-b" else 1)
        await admin.create_topic("dlq.mailer", num_partitions=1, configs=TAKES_LETTERS)
        await admin.alter_share_group_offsets("mailer", {TopicPartition("shop-a", 0): 0})
        await configure(admin, {"errors.deadletterqueue.topic.name": "dlq.mailer"}, "mailer")
        for n in range(3):
            await producer.send_and_wait("shop-a", b'{"n": %d}' % n, key=b"k", timestamp_ms=NOON_MS + n * HOUR_MS)
            due = ("deliver-at-ms", b"%d" % (DUE_MS + n * HOUR_MS))
            await producer.send_and_wait("__schedule.mails", b"mail", headers=[due])
            headers = kafkas_headers(n, topic="shop-a", group="mailer")
            await producer.send_and_wait("dlq.mailer", b"job %d" % n, headers=headers)
        for n in range(2):
            await admin.alter_consumer_group_offsets(f"billing-{n}", {TopicPartition("shop-a", 0): n})
            async with Producer(cluster.bootstrap, transactional_id=f"till-{n}") as till, till.transaction():
                await till.send("mails", b"paid")
            fields = [{"name": f"f{each}", "type": "int", "default": 0} for each in range(n + 1)]
            schema = json.dumps({"type": "record", "name": "Order", "fields": fields})
            await RegistryClient(admin.ask_registry).call("POST", "/subjects/shop-a-value/versions", {"schema": schema})


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def shop(tmp_path_factory):
    directory = tmp_path_factory.mktemp("addresses")
    source, cluster = Cluster(directory / "source", 1, {}), Cluster(directory / "shop", 1, {"log.retention.ms": "-1"})
    try:
        registries.turn_on(cluster)
        cluster.start()
        await cluster.ready()
        await link_to(source, cluster, ["carts", "clicks"])
        await fill(cluster)
        yield cluster
    finally:
        source.close()
        cluster.close()
    assert_no_traceback([cluster])


async def open_afresh(visitor, address):
    await visitor.page.goto("about:blank")
    await visitor.open(address)


@pytest.mark.timeout(300)
@pytest.mark.parametrize("zone", ["Asia/Seoul", pytest.param("Europe/Berlin", marks=pytest.mark.long)])
async def test_each_address_shows_its_records(browser, shop, zone):
    visitor = Visitor(browser, shop, SCREENSHOTS / "addresses")
    await visitor.enter(timezone_id=zone)
    try:
        for address, shown in ADDRESSES.items():
            await open_afresh(visitor, address)
            if shown is not None:
                grid = visitor.page.get_by_role("grid", name=shown[0], exact=True)
                await grid.wait_for()

                async def has_its_rows(grid=grid, keys=shown[1]):
                    return await grid.locator(".grid-body > .grid-row").evaluate_all(_KEYS) == keys

                await eventually(has_its_rows, f"{address} shows {shown}")
            assert await visitor.page.locator(".problem[role=alert], .notice.bad").all_inner_texts() == [], address
            visitor.assert_no_complaints()
    finally:
        await visitor.leave()


@pytest.mark.timeout(300)
async def test_a_wrong_parameter_breaks_no_page(browser, shop):
    visitor = Visitor(browser, shop, SCREENSHOTS / "addresses")
    visitor.expected_statuses = {400, 404}
    await visitor.enter()
    raw = {}
    try:
        for address in ADDRESSES:
            path, _, query = address.partition("?")
            given = dict(parse_qsl(query))
            for name in given:
                await open_afresh(visitor, wrong := f"{path}?{urlencode(given | {name: 'zzz'})}")
                text = await visitor.page.inner_text("main")
                if re.search(r"could not be shown|query\.|undefined|NaN|\[object", text):
                    raw[wrong] = text[:300]
        assert raw == {}
        visitor.assert_no_complaints()
    finally:
        await visitor.leave()


async def test_no_page_and_no_parameter_is_left_out():
    patterns = re.findall(r'"(/[^"?#]*)"', (SCRIPTS / "app.js").read_text(encoding="utf-8").partition("\n];")[0])
    paths = [each.partition("?")[0] for each in ADDRESSES]
    assert len(patterns) > 20
    for pattern in patterns:
        assert any(re.fullmatch(re.sub(r":\w+", "[^/]+", pattern), each) for each in paths), pattern
    code = "".join(each.read_text(encoding="utf-8") for each in SCRIPTS.glob("*/*.js"))
    tried = {name for each in ADDRESSES for name, _ in parse_qsl(each.partition("?")[2])}
    assert set(re.findall(r"\bquery\.(\w+)", code)) <= tried
