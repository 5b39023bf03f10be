"""The console encodes new messages with the rights of its caller."""

from __future__ import annotations

import pytest

from tests.integration.http_api.registry_shop import HI, SUBJECT, shop

__all__ = ["shop"]

pytestmark = [
    pytest.mark.release,
    pytest.mark.asyncio(loop_scope="module"),
    pytest.mark.timeout(180),
]


async def test_encoding_needs_the_rights_on_the_topic_and_on_the_subject(shop):
    body = {"value": '"hi"', "value_schema": {"subject": "jobs-value"}}
    browser = await shop.user(f"READ topic {SUBJECT}")
    assert (await browser.ask("GET", "/topics/jobs/schemas"))[0] == 404
    await shop.allow(browser, "READ topic jobs")
    assert (await browser.get("/topics/jobs/schemas"))["value"]["subject"] == "jobs-value"
    writer = await shop.user("WRITE topic jobs", "READ topic jobs")
    assert "denied" in (await writer.get("/topics/jobs/schemas"))["value"]["problem"]
    for each in (browser, writer):
        assert (await each.ask("POST", "/topics/jobs/messages", body))[0] == 403

    await shop.allow(writer, f"READ topic {SUBJECT}")
    assert (await writer.change("POST", "/topics/jobs/messages", body))["offset"] == 0
    assert (await writer.get("/topics/jobs/partitions/0/messages/0"))["value"]["text"].encode() == HI


async def test_a_user_who_may_write_nowhere_is_told_the_topic(shop):
    browser = await shop.user("READ topic payments")
    status, refusal = await browser.ask("POST", "/topics/payments/messages", {"value": "v"})
    assert (status, refusal["error"]["code"]) == (403, "TOPIC_AUTHORIZATION_FAILED")
    assert "payments" in refusal["error"]["message"]
