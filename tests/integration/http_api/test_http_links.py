"""The HTTP routes of links, with a real link. `Browser` compares every response with the OpenAPI document."""

from __future__ import annotations

import pytest

from tests.support.console.http_client import Browser
from tests.support.links.linked import LINK, RECORDS, link_to

pytestmark = pytest.mark.release


async def test_every_node_shows_and_steers_a_link(cluster, new_cluster):
    source = new_cluster(1, {})
    await link_to(source, cluster, ["orders"])
    controller = await cluster.controller()
    browser = Browser(cluster, next(each for each in cluster.node_ids if each != controller))
    (link,) = (await browser.get("/links"))["links"]
    assert (link["name"], link["state"], link["source"], link["lag"]) == (LINK, "active", source.bootstrap, 0)

    topic = await browser.get("/topics/orders")
    assert (topic["read_only"], topic["link"], topic["partitions"][0]["latest"]) == (True, LINK, RECORDS)
    status, refusal = await browser.ask("POST", "/topics/orders/messages", {"value": "x"})
    assert (status, refusal["error"]["code"]) == (400, "POLICY_VIOLATION")
    status, refusal = await browser.ask("POST", "/topics/orders/purge", {"confirm": "orders"})
    assert (status, f"link '{LINK}' mirrors it" in refusal["error"]["message"]) == (400, True)
    assert (await browser.get("/topics/orders"))["partitions"][0]["earliest"] == 0
    for method, path in (("GET", "/links/other"), ("POST", "/links/other/pause")):
        assert (await browser.ask(method, path, {} if method == "POST" else None))[0] == 404

    for action, state in (("pause", "paused"), ("resume", "active")):
        await browser.change("POST", f"/links/{LINK}/{action}", {})
        assert (await browser.get(f"/links/{LINK}"))["link"]["state"] == state
    assert (await browser.ask("POST", f"/links/{LINK}/pause", None))[0] == 204
    retry = {"fingerprint": link["fingerprint"], "state": "active"}
    assert (await browser.ask("POST", f"/links/{LINK}/resume", retry))[0] == 409
