"""The console lists open transactions with their partitions, and its buttons end them in the cluster."""

from __future__ import annotations

from playwright.async_api import expect

from raftkafka.client import Admin, TopicPartition
from tests.support.console.browser import Visitor
from tests.support.open_transactions import HOUR_MS, leave_hanging, open_transaction


async def open_offset(visitor: Visitor, topic: str) -> int:
    """The first offset of the transaction that is open in partition 0; -1 for none."""
    place = TopicPartition(topic, 0)
    async with Admin(visitor.cluster.bootstrap) as admin:
        return max(each.current_txn_start_offset for each in (await admin.describe_producers([place]))[place])


async def test_an_open_transaction_is_aborted_when_its_id_is_typed(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("invoices", partitions=2)
    producer = await open_transaction(visitor.cluster, "invoicing", "invoices", 0, 1)
    await visitor.open("/transactions")
    row = visitor.row("Transactions", "invoicing")
    text = await row.inner_text()
    assert "Ongoing" in text
    assert "invoices-0, invoices-1" in text
    age = row.locator("[data-started]")
    await expect(age).not_to_have_text(await age.inner_text())
    await visitor.screenshot("transactions")
    await row.get_by_role("button", name="Abort").click()
    await visitor.page.locator("#typed-name").fill("invoicing")
    await visitor.dialog_button("Abort").click()
    await visitor.says("The transaction of invoicing was aborted")
    await row.wait_for(state="detached")
    assert await open_offset(visitor, "invoices") == -1
    await visitor.page.get_by_label("only open ones").uncheck()
    await row.wait_for()
    await visitor.page.reload()
    assert "Empty" in await row.inner_text()
    del producer


async def test_a_hanging_transaction_is_found_and_aborted(visitor: Visitor) -> None:
    await visitor.cluster.create_topic("stuck")
    await leave_hanging(visitor.cluster, "stuck", written_ms_ago=HOUR_MS)
    await visitor.open("/transactions")
    await visitor.card("Hanging transactions").get_by_role("button", name="Search").click()
    row = visitor.row("Hanging transactions", "stuck-0-0")
    await row.wait_for()
    await visitor.screenshot("hanging")
    await row.get_by_role("button", name="Abort").click()
    await visitor.page.locator("#typed-name").fill("stuck-0")
    await visitor.dialog_button("Abort").click()
    await visitor.says("The transaction of stuck-0 was aborted")
    await visitor.card("Hanging transactions").get_by_text("No hanging transactions.").wait_for()
    assert await open_offset(visitor, "stuck") == -1


async def test_the_search_shows_each_hanging_transaction_and_what_it_does_not_know(visitor: Visitor) -> None:
    place = {"topic": "stuck", "partition": 0}
    old, young = [place | {"start_offset": at, "producer_id": at, "last_write_ms": 1, "outcome": None} for at in (3, 7)]
    gaps = {"complete": False, "leaderless": [place], "hidden": 2, "all_topics": False}
    answers = [gaps | {"hanging": [], "recent": []}, gaps | {"hanging": [old], "recent": [young]}]
    await visitor.page.route(
        "**/transactions/hanging", lambda route: route.fulfill(json=answers.pop(0)) if answers else route.abort()
    )
    await visitor.open("/transactions?hanging=true")
    card = visitor.card("Hanging transactions")
    for text in ("is incomplete", "were not searched: stuck-0", "transactional ids: 2", "topics that you may read"):
        await card.get_by_text(text).wait_for()
    assert "No hanging" not in await card.inner_text()
    await card.get_by_role("button", name="Search").click()
    await expect(card.get_by_role("button", name="Abort")).to_have_count(2)
    await card.get_by_role("button", name="Search").click()
    await card.get_by_role("alert").wait_for()
    assert await card.get_by_role("button", name="Abort").count() == 2
    await visitor.screenshot("incomplete")
