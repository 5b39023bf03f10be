"""A bundle has only a node's own metrics under its name, and says truly why it has none."""

from __future__ import annotations

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from raftkafka.cli.commands.debug import from_cluster
from raftkafka.cli.commands.debug.bundle import Bundle
from raftkafka.client.http_request import HttpResponse
from raftkafka.model.api.cluster import DescribedBroker
from raftkafka.model.errors import ApiError, ErrorCode

METRICS = 'raftkafka_build_info{version="1"} 1\nraftkafka_node_info{cluster_id="%s",node_id="%d"} 1\n'


async def collected(monkeypatch, page: str, listener: str | None = "HTTP://127.0.0.1:1") -> Bundle:
    """Of the cluster `ours` with node 1. Without a `listener`, the user may not read the settings."""

    async def describe_cluster():
        return SimpleNamespace(cluster_id="ours", brokers=[DescribedBroker(node_id=1, host="127.0.0.1", port=2)])

    async def describe_configs(resources):
        if listener is None:
            raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "denied")
        return {resources[0]: [SimpleNamespace(name="http.listener", value=listener, is_default=False)]}

    async def send(*_):
        return HttpResponse(status=200, reason="OK", headers={}, body=page.encode())

    monkeypatch.setattr(from_cluster, "send", send)
    monkeypatch.setattr(from_cluster, "_command", lambda *_: None)
    client = nullcontext(SimpleNamespace(describe_cluster=describe_cluster, describe_configs=describe_configs))
    bundle = Bundle()
    await from_cluster.collect(bundle, from_cluster.Access(client=client, options={}, variables={}, timeout_ms=1), {})
    return bundle


@pytest.mark.parametrize("cluster_id", ["ours", ""])
async def test_the_own_metrics_are_kept(monkeypatch, cluster_id):
    bundle = await collected(monkeypatch, METRICS % (cluster_id, 1))
    assert "node-1/metrics.txt" in bundle
    assert bundle.missing() == []


@pytest.mark.parametrize(
    ("page", "who"),
    [(METRICS % ("ours", 2), "node 2"), (METRICS % ("b", 1), "a node of the cluster b"), ("up 1", "another program")],
)
async def test_the_pages_of_a_stranger_are_left_out(monkeypatch, page, who):
    bundle = await collected(monkeypatch, page)
    assert bundle.missing() == [f"the metrics of node 1 at http://127.0.0.1:1: {who} answers there"]
    assert not any(f"node-1/{each}.txt" in bundle for each in ("health", "metrics", "version"))


@pytest.mark.parametrize(("listener", "why"), [("", "it has no HTTP listener"), (None, "without its settings")])
async def test_a_listener_that_is_off_differs_from_one_that_is_unknown(monkeypatch, listener, why):
    assert why in (await collected(monkeypatch, "", listener)).missing()[-1]
