"""A link from a second cluster to the node of a scene. The source is a scene too, and has all the topics and groups."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import Any, Final

from benchmarks.stalls import contents
from benchmarks.stalls.links import demand
from benchmarks.stalls.scene import Scene
from raftkafka.model.api.links import (
    AlterLink,
    CreateLink,
    DeleteLink,
    DescribeLinks,
    LinkSettings,
    LinkState,
    MirrorState,
    PromoteLink,
)
from raftkafka.model.errors import ErrorCode

NAME: Final = "bench"
DESCRIBE: Final = DescribeLinks(name=NAME, include_partitions=True)
DELETE: Final = DeleteLink(name=NAME, deletes_topics=True)
PROMOTE: Final = PromoteLink(name=NAME, quiet_ms=0, wait_ms=10_000)
ASKING_S: Final = 2.0
"""Each question makes the controller ask about every partition, which takes time from the copy."""


class Mirroring:
    """`port` is that of the source. All its `groups` have offsets."""

    def __init__(self, scene: Scene, port: int, groups: int) -> None:
        assert scene.source is not None
        self.scene = scene
        self.source = scene.source
        self.groups = groups
        self.settings = LinkSettings(bootstrap_servers=f"127.0.0.1:{port}")
        self.creation = CreateLink(name=NAME, settings=self.settings)

    async def described(self) -> dict[str, Any] | None:
        found = await self.scene.operator.ask(DescribeLinks())
        return found["links"][0] if found["links"] else None

    async def has_caught_up(self) -> bool:
        link = await self.described()
        demand(link, "there is no link")
        demand(not (stopped := [each for each in link["topics"] if each["state"] == MirrorState.STOPPED]), str(stopped))
        return (link["lag"], len(link["topics"]), link["group_count"]) == (0, len(self.source.topics), self.groups)

    async def catch_up(self) -> None:
        while not await self.has_caught_up():
            await asyncio.sleep(ASKING_S)

    async def absent(self) -> None:
        """Leave the node without a link and without topics."""
        await self.scene.operator.ask(DELETE, allowed=[ErrorCode.RESOURCE_NOT_FOUND])
        gone = [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
        await self.scene.operator.ask(contents.delete_topics(self.source.topics), allowed=gone)

    async def following(self) -> None:
        """Leave the node with a link that has copied everything."""
        link = await self.described()
        if link is None or link["state"] != LinkState.ACTIVE:
            await self.absent()
            await self.scene.operator.ask(self.creation)
        await self.catch_up()

    async def pause_and_resume(self) -> None:
        """Each partition of the source gets a record in between."""
        [link] = await self.scene.links("native", 1)
        await link.ask(AlterLink(name=NAME, is_paused=True))
        await contents.write_all(self.source)
        await link.ask(AlterLink(name=NAME, is_paused=False))

    async def promote(self, *, force: bool = False) -> None:
        [link] = await self.scene.links("native", 1)
        while (response := await link.ask(replace(PROMOTE, force=force)))["waiting_for"]:
            pass
        demand(len(response["partitions"]) == self.source.size, "not all partitions are promoted")
