"""A share group with a worker for each connection, on a topic with as many partitions: from the joins to their death."""

from __future__ import annotations

import asyncio
from typing import Any, Final

from benchmarks.members import assigned
from benchmarks.stalls.contents import adopt_topics, batch, create_topics, delete_topics, once_loaded, produce
from benchmarks.stalls.links import Link, demand
from benchmarks.stalls.row import in_protocols
from benchmarks.stalls.rows.records import values
from benchmarks.stalls.rows.share_groups import MEMBERS_MAX
from benchmarks.stalls.rows.share_records import ACCEPT, Queue, unfinished
from benchmarks.stalls.scene import PATIENCE_MS, Scene
from benchmarks.stalls.workers import Worker, acknowledgements, acquired, joining, leaving, share_group
from raftkafka.model.api.share_fetch import RECORD_LIMIT, ShareFetch
from raftkafka.model.api.share_groups import (
    DescribeShareGroupOffsets,
    ShareGroupDescribe,
    ShareGroupHeartbeat,
    ShareOffsetsGroup,
)
from raftkafka.model.api.share_state import RecordState
from raftkafka.model.errors import ErrorCode

_ONE_JOB: Final = {"max_records": 1, "acquire_mode": RECORD_LIMIT, "max_wait_ms": PATIENCE_MS}


class _Member:
    """As in Kafka's clients, heartbeats and fetches have a connection each."""

    def __init__(self, queue: Queue, topic: str, name: str, links: list[Link]) -> None:
        self.name = name
        self.partitions: list[dict[str, Any]] = []
        self._heartbeats, self._heartbeat = links[0], joining(queue.group, name, [topic])
        self._worker = Worker(links[1], queue.group, name)

    async def beat(self, scene: Scene) -> None:
        sent = self._heartbeat
        [told] = await once_loaded(scene, [sent], self._heartbeats)
        if (rows := assigned(told)) is not None:
            self.partitions = [{"topic_id": row.topic_id, "partition": at} for row in rows for at in row.partitions]
        self._heartbeat = ShareGroupHeartbeat(
            group_id=sent.group_id, member_id=sent.member_id, member_epoch=told["member_epoch"]
        )

    async def work(self, accepted: asyncio.Queue[object], holds_from: asyncio.Event) -> None:
        """Accept one job after another. Keep the first that arrives after `holds_from` is set."""
        worker, new = self._worker, self.partitions
        while True:
            held, new = acquired(await worker.link.ask(worker.fetch(new, **_ONE_JOB))), []
            if held and holds_from.is_set():
                return
            if held:
                await worker.link.ask(worker.acknowledge(acknowledgements(held, lambda _: ACCEPT)))
            for topic_id, partition, first, last in held:
                for offset in range(first, last + 1):
                    accepted.put_nowait((topic_id, partition, offset))


async def _crowd(scene: Scene, protocol: str) -> None:
    count, topic = min(scene.crowd, MEMBERS_MAX), scene.fresh("sjobs")
    await scene.operator.ask(create_topics({topic: count}))
    partitions = await adopt_topics(scene, {topic: count})
    links = await scene.links(protocol, 2 * count)
    async with share_group(scene, [topic], ("share.session.timeout.ms", str(PATIENCE_MS))) as group:
        queue = Queue(group, partitions, 0)
        members = [_Member(queue, topic, f"w{at}", links[at::count]) for at in range(count)]
        async with scene.measured():
            for _ in range(2):  # the second heartbeat brings the assignment of the whole group
                await asyncio.gather(*[each.beat(scene) for each in members])
            read = {row["partition"] for each in members for row in each.partitions}
            demand(len(read) == count and all(each.partitions for each in members), "the assignment has gaps")
            await _work_and_die(scene, queue, members)
            await scene.settle()
            states = await unfinished(scene, queue)
            gone = [leaving(group, each.name) for each in members]
            await scene.operator.ask_all(gone, allowed=[ErrorCode.UNKNOWN_MEMBER_ID])
        demand(set(states) == {RecordState.AVAILABLE}, "the jobs of the dead workers are not released")
    await scene.operator.ask(delete_topics([topic]))


async def _work_and_die(scene: Scene, queue: Queue, members: list[_Member]) -> None:
    """All wait. Each partition gets a job, and then one partition gets a job for each worker. Half die with a job."""
    count, partitions = len(members), queue.partitions
    accepted: asyncio.Queue[object] = asyncio.Queue()
    holds_from = asyncio.Event()
    try:
        async with asyncio.TaskGroup() as running:
            tasks = [running.create_task(each.work(accepted, holds_from)) for each in members]
            for jobs in (produce(partitions, batch(scene)), produce(partitions[:1], batch(scene, count))):
                await scene.settle()
                await scene.operator.ask(jobs)
                demand(len({await accepted.get() for _ in range(count)}) == count, "a job was delivered twice")
            holds_from.set()
            await scene.operator.ask(produce(partitions[::2], batch(scene)))
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            await asyncio.gather(_describe(scene, queue, count), *[each.beat(scene) for each in members])
            await scene.settle()
            for task in tasks:
                task.cancel()
    except ExceptionGroup as errors:  # the table reports a row's own error, not a group of them
        raise errors.exceptions[0] from None
    finally:
        scene.close_links()


async def _describe(scene: Scene, queue: Queue, count: int) -> None:
    described = await scene.operator.ask(ShareGroupDescribe(group_ids=(queue.group,)))
    demand(len(values(described, "member_id")) == count, "the description lacks members")
    await scene.operator.ask(DescribeShareGroupOffsets(groups=(ShareOffsetsGroup(group_id=queue.group),)))
    demand(RecordState.ACQUIRED in await unfinished(scene, queue), "no worker holds a job")


ROWS = in_protocols(ShareFetch, _crowd, "a worker for each partition")
