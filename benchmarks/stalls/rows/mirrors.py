"""The APIs and the work of a link. The node has no topics of its own, and mirrors those of a second cluster."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable
from typing import Any

from benchmarks.stalls import contents
from benchmarks.stalls.links import demand
from benchmarks.stalls.mirroring import ASKING_S, DELETE, DESCRIBE, NAME, Mirroring
from benchmarks.stalls.row import Row, ask, in_protocols, job, nothing
from benchmarks.stalls.rows.http import call
from benchmarks.stalls.rows.records import values
from benchmarks.stalls.scene import PATIENCE_MS, Scene
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.delete_records import DeleteRecords, DeleteRecordsPartition
from raftkafka.model.api.links import (
    AlterLink,
    CheckLink,
    CreateLink,
    DeleteLink,
    DescribeLinks,
    PromoteLink,
)
from raftkafka.model.api.mirrors import CopiedGroup, CopiedOffset, CopiedTopic, CopyOffsets, DescribeMirrors

_NO_TOPICS: dict[str, Any] = {"without": "topics", "spends": ("topics",)}


async def _mirroring(scene: Scene) -> Mirroring:
    if "second" in scene.present:
        # The broker of earlier rows would get half of the mirrored partitions.
        await contents.CLEAR["second"](scene)
        contents.forget(scene, ["second"])
    if scene.source is None:
        (scene.directory / "source").mkdir()
        source = scene.source = Scene(scene.directory / "source", scene.size)
        await source.start()
        await source.node.order("end")
        for name in ("login", "topics", "records", "groups", "acls"):
            await contents.patiently(contents.FILL[name], source)
    return Mirroring(scene, scene.source.node.port, scene.size)


async def _absent(scene: Scene) -> Mirroring:
    await (mirroring := await _mirroring(scene)).absent()
    return mirroring


async def _following(scene: Scene) -> Mirroring:
    await (mirroring := await _mirroring(scene)).following()
    return mirroring


async def _has_caught_up(scene: Scene) -> bool:
    return await (await _mirroring(scene)).has_caught_up()


def _on_link(request: object) -> Callable[[Scene], Awaitable[object]]:
    async def build(scene: Scene) -> object:
        await _following(scene)
        return request

    return build


async def _check(scene: Scene) -> CheckLink:
    return CheckLink(settings=(await _absent(scene)).settings)


def _counts_all(scene: Scene, responses: list[Any]) -> bool:
    return responses[0]["partition_count"] == responses[0]["group_count"] == scene.size


async def _create(scene: Scene) -> CreateLink:
    """The link also brings the ACLs."""
    mirroring = await _absent(scene)
    await contents.CLEAR["acls"](scene)
    return mirroring.creation


async def _topic_ids(scene: Scene) -> list[bytes]:
    names = tuple((await _following(scene)).source.topics)
    return values(await scene.operator.ask(Metadata(topics=names)), "topic_id")


async def _describe_mirrors(scene: Scene) -> DescribeMirrors:
    return DescribeMirrors(broker_id=1, link=NAME, topic_ids=tuple(await _topic_ids(scene)), is_final=True)


async def _copy_offsets(scene: Scene) -> CopyOffsets:
    """One group has offsets in all topics, and each of the others in one."""
    request = await _describe_mirrors(scene)
    led = (await (await scene.as_node(1)).ask(request))["partitions"]
    first = (CopiedOffset(partition=0, offset=1),)
    topics = [
        CopiedTopic(topic_id=each["topic_id"], mirror_epoch=each["mirror_epoch"], partitions=first) for each in led
    ]
    shares = [tuple(topics), *[(each,) for each in topics[1:]]]
    return CopyOffsets(
        broker_id=1, groups=tuple([CopiedGroup(group_id=scene.fresh("sg"), topics=each) for each in shares])
    )


async def _copy_records(scene: Scene) -> None:
    mirroring = await _following(scene)
    async with scene.measured():
        await contents.write_all(mirroring.source)
        await scene.until_idle_and(mirroring.has_caught_up)


async def _trim(scene: Scene) -> None:
    """The source deletes all but the last batch of each partition."""
    source = (mirroring := await _following(scene)).source
    ends = values(await source.operator.ask(contents.list_offsets(source.partitions())), "offset")
    await contents.write_all(source)
    await mirroring.catch_up()
    rows = [DeleteRecordsPartition(**each, offset=end) for each, end in zip(source.partitions(), ends, strict=True)]
    await source.operator.ask(DeleteRecords(partitions=tuple(rows), timeout_ms=PATIENCE_MS))
    request = DescribeMirrors(broker_id=1, link=NAME, topic_ids=tuple(await _topic_ids(scene)))
    while sum(values(await (await scene.as_node(1)).ask(request), "log_start_offset")) < sum(ends):
        await asyncio.sleep(ASKING_S)

    def stored_bytes() -> int:
        return sum(each.stat().st_size for each in scene.node.home.glob("logs/[!_]*/*.log"))

    before = stored_bytes()
    async with scene.measured():
        await scene.node.order("duty", "retention")
    demand(stored_bytes() < before, "no segment is trimmed")


def _promotion(variant: str, *, force: bool) -> list[Row]:
    async def play(scene: Scene, protocol: str) -> None:
        mirroring = await _following(scene)
        async with scene.measured():
            await mirroring.promote(force=force)

    return in_protocols(PromoteLink, play, variant, **_NO_TOPICS)


async def _has_no_topics(scene: Scene, responses: object) -> bool:
    names = values(await scene.operator.ask(Metadata(topics=None)), "name")
    return set(names).isdisjoint(contents.layout(scene))


async def _pause_and_resume(scene: Scene, protocol: str) -> None:
    mirroring = await _following(scene)
    async with scene.measured():
        await mirroring.pause_and_resume()
        await scene.until_idle_and(mirroring.has_caught_up)


async def _show_link(scene: Scene) -> None:
    await _following(scene)
    shown = json.loads(await call(scene, f"/api/v1/links/{NAME}"))
    demand(shown["total"] == scene.size, f"the link has {shown['total']} topics")


async def _scrape(scene: Scene) -> None:
    await _following(scene)
    demand(f'link="{NAME}"'.encode() in await call(scene, "/metrics"), "the metrics lack the link")


ROWS = [
    *ask(CheckLink, _check, items=nothing, check=_counts_all, **_NO_TOPICS),
    *ask(CreateLink, _create, items=nothing, check=_counts_all, done=_has_caught_up, **_NO_TOPICS),
    job(
        "copying by a link",
        _copy_records,
        "link follower",
        "link copier",
        "link fetcher",
        "copy of a partition",
        **_NO_TOPICS,
    ),
    job("trimming of mirrors", _trim, "retention", **_NO_TOPICS),
    *ask(DescribeLinks, _on_link(DESCRIBE), **_NO_TOPICS),
    Row("http GET /links/{link}", _show_link, **_NO_TOPICS),
    Row("http GET /metrics, with a link", _scrape, **_NO_TOPICS),
    *ask(DescribeMirrors, _describe_mirrors, as_node=1, **_NO_TOPICS),
    *ask(CopyOffsets, _copy_offsets, as_node=1, **_NO_TOPICS),
    *in_protocols(AlterLink, _pause_and_resume, "pause and resume", **_NO_TOPICS),
    *ask(DeleteLink, _on_link(DELETE), items=nothing, check=_has_no_topics, **_NO_TOPICS),
    *_promotion("", force=False),
    *_promotion("by force", force=True),
]
