"""The ZooKeeper port, and the APIs with which a broker passes its clients' changes to the controller."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from benchmarks.stalls.kafka_forms import plain
from benchmarks.stalls.links import Link, breadth, demand
from benchmarks.stalls.row import Row, ask, job, nothing, whole
from benchmarks.stalls.scene import PASSWORD, USER, Scene, until
from raftkafka.model.api.znodes import AlterZkSession, ChangeZnodes, HeardSession, SessionStep, TouchZkSessions
from raftkafka.model.zookeeper.acl import OPEN_ACL, Identity
from raftkafka.model.zookeeper.modes import CreateMode
from raftkafka.model.zookeeper.ops import Create, Delete, Multi
from raftkafka.model.zookeeper.requests import (
    Auth,
    CloseSession,
    GetAllChildrenNumber,
    GetChildren,
    GetData,
    GetEphemerals,
    MultiRead,
    SetWatches,
)
from raftkafka.model.zookeeper.sessions import ConnectRequest
from raftkafka.wire.zookeeper.four_letter_words import Word
from raftkafka.wire.zookeeper.session import ClientSession

TIMEOUT_MS = 40_000


class ZooKeeperLink(Link):
    """A session without watch events. An error of ZooKeeper appears as `error_code`."""

    def encode(self, request: Any) -> bytes:
        return ClientSession().encode_request(1, request)

    def decode(self, request: Any, frame: bytes) -> Any:
        session = ClientSession()
        session.encode_request(1, request)
        _, outcome = session.receive(memoryview(self._greeting + len(frame).to_bytes(4) + frame))[0]
        answer = plain(outcome.reply.answer)
        codes = [each.get("code") for each in (answer, *answer.get("results", ()))]
        return answer | {"error_codes": tuple(filter(None, codes))}

    async def begin(self) -> None:
        [frame] = await self.exchange([ClientSession.encode_connect(ConnectRequest(timeout_ms=TIMEOUT_MS))])
        self._greeting = len(frame).to_bytes(4) + frame
        await self.ask(Auth(scheme="digest", auth=f"{USER}:{PASSWORD}".encode()))


async def _session(scene: Scene) -> ZooKeeperLink:
    link = scene.closed_after_row(await ZooKeeperLink.open(scene.node.zookeeper_port, {}))
    await link.begin()
    return link


def _creations(scene: Scene, parent: str, mode: CreateMode, **fields: int) -> list[Any]:
    """A parent with `size` children, in two requests: one may have 5,000 operations."""
    new = [Create(path=f"{parent}/{at}", data=b"x", acl=OPEN_ACL, mode=mode, **fields) for at in range(scene.size)]
    return [Create(path=parent, data=None, acl=OPEN_ACL), *[Multi(operations=tuple(new[at::2])) for at in (0, 1)]]


def _ephemerals(scene: Scene) -> list[Any]:
    return _creations(scene, scene.fresh("/s"), CreateMode.EPHEMERAL)


def _states(scene: Scene) -> list[str]:
    return [f"/brokers/topics/{name}/partitions/0/state" for name in scene.topics]


def _set_watches(scene: Scene) -> list[SetWatches]:
    return [SetWatches(relative_zxid=1 << 62, data=tuple(_states(scene)))]


def _operation(
    name: str,
    build: Callable[[Scene], Sequence[Any]],
    items: Callable[[Scene], int] = whole,
    before: Callable[[Scene], Sequence[Any]] = lambda scene: [],
    **row: Any,
) -> Row:
    async def play(scene: Scene) -> None:
        link = await _session(scene)
        await link.ask_all(before(scene))
        requests = build(scene)
        found = breadth(await scene.measure([(link, requests)]))
        demand(found >= items(scene), f"the responses have {found} items instead of {items(scene)}")
        if requests != [CloseSession()]:
            await link.ask(CloseSession())

    return Row(f"zookeeper {name}", play, **row)


async def _sessions(scene: Scene) -> None:
    async with scene.measured():
        links = [await _session(scene) for _ in range(scene.crowd - 1)]
        await asyncio.gather(*[link.ask(CloseSession()) for link in links])


async def _words(scene: Scene) -> None:
    link = await _session(scene)
    await link.ask_all([*_ephemerals(scene), *_set_watches(scene)])
    async with scene.measured():
        for word in Word:
            reader, writer = await asyncio.open_connection("127.0.0.1", scene.node.zookeeper_port)
            scene.closed_after_row(writer).write(word.value)
            demand(await reader.read(), f"no answer to {word.name}")
    await link.ask(CloseSession())


async def _reaping(scene: Scene) -> None:
    link, parent = await _session(scene), scene.fresh("/s")
    await link.ask_all(_creations(scene, parent, CreateMode.PERSISTENT_WITH_TTL, ttl_ms=3_600_000, with_stat=True))

    async def is_empty() -> bool:
        await scene.node.order("reap")
        return not (await link.ask(GetAllChildrenNumber(path=parent)))["count"]

    async with scene.measured():
        await scene.pass_days(1)
        await until(is_empty)
    await link.ask_all([Delete(path=parent), CloseSession()])


def _opened(number: int) -> list[AlterZkSession]:
    fields = {"broker_id": 1, "password": bytes(16), "timeout_ms": TIMEOUT_MS, "step": SessionStep.CREATE}
    return [AlterZkSession(session_id=at + 1, **fields) for at in range(number)]


def _ended(number: int) -> list[AlterZkSession]:
    return [replace(each, step=SessionStep.END) for each in _opened(number)]


async def _change(scene: Scene) -> list[Any]:
    await (await scene.as_node(1)).ask_all(_opened(1))
    fields = {"broker_id": 1, "session_id": 1, "identities": (Identity(scheme="sasl", id=USER),)}
    changes = _creations(scene, "/changed", CreateMode.EPHEMERAL)
    return [ChangeZnodes(cxid=(1 << 40) + at, change=change, **fields) for at, change in enumerate(changes)]


async def _are_created(scene: Scene, responses: object) -> bool:
    link = await _session(scene)
    counted, _ = await link.ask_all([GetAllChildrenNumber(path="/changed"), CloseSession()])
    await (await scene.as_node(1)).ask_all(_ended(1))
    return counted["count"] == scene.size


async def _touch(scene: Scene) -> TouchZkSessions:
    """The cluster may have 5,000 sessions."""
    await (await scene.as_node(1)).ask_all(opened := _opened(scene.size // 2 - 1))
    return TouchZkSessions(
        broker_id=1, heard=tuple([HeardSession(session_id=at.session_id, age_ms=0) for at in opened])
    )


async def _end_sessions(scene: Scene, responses: object) -> Any:
    return await (await scene.as_node(1)).ask_all(_ended(scene.size // 2 - 1))


ROWS = [
    Row("zookeeper sessions", _sessions, covers=("zookeeper clients", "zookeeper sessions", "zookeeper upkeep")),
    _operation("getChildren", lambda s: [GetChildren(path="/brokers/topics")]),
    _operation("getData", lambda s: [GetData(path=path, watch=True) for path in _states(s)]),
    _operation("getAllChildrenNumber", lambda s: [GetAllChildrenNumber(path="/")], nothing),
    _operation(
        "multiRead",
        lambda s: [MultiRead(reads=tuple([GetData(path=path) for path in _states(s)[::2]]))],
        lambda s: s.size // 2,
    ),
    _operation("setWatches", _set_watches, nothing),
    _operation("multi", _ephemerals),
    _operation("getEphemerals", lambda s: [GetEphemerals(prefix="/")], before=_ephemerals),
    _operation("closeSession", lambda s: [CloseSession()], nothing, before=_ephemerals),
    Row("zookeeper four-letter words", _words),
    job("expiry of znodes", _reaping),
    *ask(AlterZkSession, lambda s: _opened(s.size // 2 - 1), as_node=1, items=nothing, check=_end_sessions),
    *ask(TouchZkSessions, _touch, as_node=1, items=nothing, check=_end_sessions),
    *ask(ChangeZnodes, _change, as_node=1, items=nothing, check=_are_created),
]
