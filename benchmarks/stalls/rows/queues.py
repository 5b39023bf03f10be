"""The queues of tasks: the console's routes for jobs, and the check of backlogs."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from itertools import batched
from typing import Any, Final

from benchmarks.stalls.contents import adopt_topics, alter_topics, create_topics, delete_topics, produce, write_all
from benchmarks.stalls.links import demand
from benchmarks.stalls.row import Row, job
from benchmarks.stalls.rows.http import call, request
from benchmarks.stalls.scene import USER, Scene, until
from benchmarks.stalls.workers import Worker, acknowledgements, acquired, joining, leaving, share_group
from raftkafka.client.jobs.calls import Call, topic_of
from raftkafka.console.api.jobs import JOBS_MAX
from raftkafka.model.api.acls import CreateAcls, DeleteAcls
from raftkafka.model.api.share_fetch import RECORD_LIMIT, AcknowledgeType
from raftkafka.model.queues import GROUPS_CONFIG, marks_topic
from raftkafka.model.retry_topics import retry_topic
from raftkafka.model.rights import AclBinding, AclFilter, AclOperation, AclResourceType
from raftkafka.record.build import encode_values
from raftkafka.record.header import ZSTD

BATCH_BYTES: Final = 16 << 20
_RESOURCES: Final = (AclResourceType.TOPIC, AclResourceType.GROUP)
"""The names of a queue's topics lack the prefix on which the user has rights."""
_LARGEST_ITEMS: Final = 300_000
"""So many empty lists make a job of nearly the largest size."""

Shape = Callable[[Scene], list[bytes]]
"""The jobs of a queue. Their ids are their offsets, so a search reads the queue from its start."""


def _tiny(scene: Scene) -> list[bytes]:
    return [Call(str(each), "t", (), {}).encoded() for each in range(20 * scene.size)]


def _largest(scene: Scene) -> list[bytes]:
    value = Call("ID", "t", [[[]] * _LARGEST_ITEMS], {}).encoded()
    return [value.replace(b"ID", b"%d" % each) for each in range(max(2, scene.size // 100))]


@asynccontextmanager
async def _queue(scene: Scene, values: list[bytes]) -> AsyncIterator[str]:
    """Yields the name of a queue whose first job is dead, and whose others wait."""
    topic, letters = topic_of(queue := scene.fresh("queue")), f"dlq.{queue}"
    mine = {"principal": f"User:{USER}", "operation": AclOperation.ALL}
    rights = [AclBinding(resource_type=kind, resource_name="*", **mine) for kind in _RESOURCES]
    await scene.operator.ask(CreateAcls(creations=tuple(rights)))
    await scene.operator.ask(create_topics({letters: 1}, ("errors.deadletterqueue.group.enable", "true")))
    await scene.operator.ask(create_topics({topic: 1}))
    places = await adopt_topics(scene, {topic: 1})
    for some in batched(values, BATCH_BYTES // len(values[-1]), strict=False):
        records = encode_values(some, timestamp_ms=scene.now_ms(), compression=ZSTD)
        await scene.operator.ask(produce(places, memoryview(records)))
    configs = ("errors.deadletterqueue.topic.name", letters), ("errors.deadletterqueue.copy.record.enable", "true")
    async with share_group(scene, [topic], *configs) as group:
        await _reject_first(scene, group, topic, places)

        async def has_letter() -> bool:
            return json.loads(await request(scene, f"/api/v1/jobs/job?queue={queue}&id=0"))["state"] == "dead"

        await until(has_letter)
        yield queue
    known = json.loads(await request(scene, f"/api/v1/topics?limit=1000&search={queue}"))["topics"]
    made = {marks_topic(topic), retry_topic(group, topic)} & {each["name"] for each in known}
    await scene.operator.ask(delete_topics([topic, letters, *made]))
    await scene.operator.ask(DeleteAcls(filters=(AclFilter(resource_name="*", **mine),)))


async def _reject_first(scene: Scene, group: str, topic: str, places: list[dict[str, Any]]) -> None:
    worker = Worker(scene.operator, group)
    await scene.operator.ask(joining(group, "worker", [topic]))

    async def first() -> Any:
        return acquired(await scene.operator.ask(worker.fetch(places, max_records=1, acquire_mode=RECORD_LIMIT)))

    rows = acknowledgements(await until(first), lambda _: bytes([AcknowledgeType.REJECT]))
    for each in (worker.acknowledge(rows), worker.close(), leaving(group, "worker")):
        await scene.operator.ask(each)


async def _list(shape: Shape, scene: Scene) -> None:
    async with _queue(scene, values := shape(scene)) as queue:
        found = json.loads(await call(scene, f"/api/v1/jobs?queue={queue}&limit={JOBS_MAX}"))
        demand(len(found["jobs"]) == min(len(values), 1 + JOBS_MAX), "jobs are missing")


async def _show(shape: Shape, scene: Scene) -> None:
    async with _queue(scene, values := shape(scene)) as queue:
        found = json.loads(await call(scene, f"/api/v1/jobs/job?queue={queue}&id={len(values) - 1}"))
        demand(found["state"] == "waiting", "the last job does not wait")


async def _change(action: str, state: str, scene: Scene) -> None:
    async with _queue(scene, _tiny(scene)) as queue:
        await call(scene, f"/api/v1/jobs/{action}", {"queue": queue, "id": "0"})
        found = json.loads(await request(scene, f"/api/v1/jobs/job?queue={queue}&id=0"))
        demand(found["state"] == state, f"the job is {found['state']}")


async def _backlogs(scene: Scene) -> None:
    """Every topic keeps its records for a group, on a disk that counts as nearly full."""
    await write_all(scene)
    async with share_group(scene, [*scene.topics][:1]) as group:
        await alter_topics(scene, {GROUPS_CONFIG: group})
        await scene.rest()
        async with scene.measured():
            kept_bytes = await scene.node.order("backlogs")
        demand(kept_bytes >= 100 * scene.size, "the check has not found all backlogs")
        await alter_topics(scene, {GROUPS_CONFIG: None})
    await scene.node.order("duty", "retention of backlogs")  # ends the problem


ROWS = [
    Row("http GET /jobs, tiny jobs", partial(_list, _tiny)),
    Row("http GET /jobs, largest jobs", partial(_list, _largest)),
    Row("http GET /jobs/job, tiny jobs", partial(_show, _tiny)),
    Row("http GET /jobs/job, largest jobs", partial(_show, _largest)),
    Row("http POST /jobs/cancel", partial(_change, "cancel", "cancelled")),
    Row("http POST /jobs/retry", partial(_change, "retry", "waiting")),
    job("retention of backlogs", _backlogs),
]
