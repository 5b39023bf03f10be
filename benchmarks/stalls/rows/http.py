"""The HTTP routes whose work grows with the node, each with its largest page."""

from __future__ import annotations

import asyncio
import json
from base64 import b64encode
from collections.abc import Callable
from typing import Any

from benchmarks.stalls.contents import WIDE_TOPIC
from benchmarks.stalls.links import breadth, demand
from benchmarks.stalls.row import Row, nothing, whole
from benchmarks.stalls.rows.admin import quota_changes
from benchmarks.stalls.rows.groups import reader_of_all
from benchmarks.stalls.scene import PASSWORD, USER, Scene

_LOGIN = b64encode(f"{USER}:{PASSWORD}".encode()).decode()


async def call(scene: Scene, target: str, body: object = None) -> bytes:
    """Measure a `request`."""
    async with scene.measured():
        return await request(scene, target, body)


async def request(scene: Scene, target: str, body: object = None) -> bytes:
    """Returns the body of the response."""
    received = await (await send(scene, target, body)).read()
    demand(received[9:11] == b"20", f"the response is {received[:12]!r} ... {received[-300:]!r}")
    return received.partition(b"\r\n\r\n")[2]


async def send(scene: Scene, target: str, body: object = None) -> asyncio.StreamReader:
    """Send a GET, or a POST if there is a body."""
    sent = "" if body is None else json.dumps(body)
    head = [
        f"{'GET' if body is None else 'POST'} {target} HTTP/1.0",
        f"Host: 127.0.0.1:{scene.node.http_port}",
        f"Authorization: Basic {_LOGIN}",
        "Content-Type: application/json",
        f"Content-Length: {len(sent)}",
    ]
    reader, writer = await asyncio.open_connection("127.0.0.1", scene.node.http_port, limit=1 << 24)
    scene.closed_after_row(writer).write("\r\n".join([*head, "", sent]).encode())
    return reader


def _route(
    target: str, items: Callable[[Scene], int] = nothing, body: Callable[[Scene], object] | None = None, **row: Any
) -> Row:
    async def play(scene: Scene) -> None:
        group = await reader_of_all(scene) if "{group}" in target else ""
        path = target.format(group=group, topic=WIDE_TOPIC, now=scene.now_ms())
        found = breadth(json.loads(await call(scene, f"/api/v1{path}", body and body(scene))))
        demand(found >= items(scene), f"the response has {found} items instead of {items(scene)}")

    return Row(f"http {'POST' if body else 'GET'} {target.partition('?')[0]}", play, **row)


def _page(limit: int) -> Callable[[Scene], int]:
    return lambda scene: min(limit, scene.size)


async def _scrape(scene: Scene) -> None:
    demand((await call(scene, "/metrics")).count(b"\n") > scene.size, "the metrics lack partitions")


async def _show_quotas(scene: Scene) -> None:
    await scene.operator.ask_all(quota_changes(scene))
    demand(len(json.loads(await call(scene, "/api/v1/quotas"))["quotas"]) >= scene.size, "the page lacks quotas")
    await scene.operator.ask_all(quota_changes(scene, remove=True))


async def _purge(scene: Scene) -> None:
    await call(scene, f"/api/v1/topics/{WIDE_TOPIC}/purge", {"confirm": WIDE_TOPIC})
    partitions = json.loads(await request(scene, f"/api/v1/topics/{WIDE_TOPIC}"))["partitions"]
    demand(all(each["earliest"] == each["latest"] > 0 for each in partitions), "records are left")


_WIDE = {"needs": ("wide",)}

ROWS = [
    Row("http GET /metrics", _scrape),
    _route("/cluster"),
    _route("/brokers/1"),
    _route("/topics?limit=1000", _page(1_000)),
    Row("http GET /topics by size", _route("/topics?sort=size&limit=1000", _page(1_000)).play),
    _route("/partition-map?limit=1000", _page(1_000)),
    _route("/groups?limit=500", _page(500)),
    _route("/groups/{group}", whole, covers=("work for the console",)),
    _route("/transactions?limit=500", _page(500), needs=("transactions",)),
    _route("/transactions/hanging"),
    _route("/upkeep"),
    _route("/reassignments"),
    _route("/reassignments/plan", body=lambda s: {"topics": [*s.topics][:1_000], "brokers": [1]}),
    _route("/elections/plan", body=lambda s: {}),
    _route("/elections/preferred", body=lambda s: {}),
    _route("/timeline?limit=2000"),
    _route("/timeline/state?limit=1000&at_ms={now}", _page(1_000)),
    _route("/rights", whole),
    _route("/users", whole),
    Row("http GET /quotas", _show_quotas),
    _route("/topics/{topic}", whole, **_WIDE),
    _route("/topics/{topic}/messages?limit=500&from=earliest", _page(500), **_WIDE),
    Row("http POST /topics/{topic}/purge", _purge, spends=("records",), **_WIDE),
]
