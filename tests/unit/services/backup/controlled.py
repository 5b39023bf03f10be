"""A controller with a store in memory, whose two nodes answer as a test tells them, and backups to put into that store."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import cache
from random import Random
from types import SimpleNamespace

from crc32c import crc32c

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.metadata.apply import apply_all
from raftkafka.metadata.commands import NoteTime, SetClaim
from raftkafka.metadata.image import PartitionState, Topic
from raftkafka.model.api.backup_steps import (
    CutLog,
    CutLogsResponse,
    CutStep,
    FilledLog,
    FillLogsResponse,
    RestoreGroupsResponse,
    SavedLog,
    SaveLogsResponse,
)
from raftkafka.model.api.log_dirs import DescribeLogDirsResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import BACKUP
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.tiers import Claim
from raftkafka.ports.consensus import NotLeaderError
from raftkafka.ports.object_store import StoreError
from raftkafka.ports.peer import PeerUnavailableError
from raftkafka.services.backup.reader import BackupReader
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.object_store.token_watch import TokenWatch
from raftkafka.settings.values import LogSettings, ObjectStoreSettings, Settings
from raftkafka.storage.backup import kept_points, names, points
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import Ledger, Point
from raftkafka.storage.backup.trail import Trail
from tests.support.stores.memory_store import MemoryStore
from tests.unit.metadata.clusters import Cluster
from tests.unit.metadata.restoring import new_cluster
from tests.unit.storage.backup.trails import row, trail

OWN = "own"
"""The prefix of the controller's cluster."""


@cache
def _empty():
    cluster = new_cluster()
    cluster.apply(SetClaim(claim=Claim(prefix=OWN, token="token"), replaces=""))
    return cluster


class Owner:
    """`has_lost` is known at once. A store that `is_exchanged` shows only when the object `owner` is read."""

    has_lost = is_exchanged = False
    mismatches = 0

    def __init__(self):
        self.watch = TokenWatch(30)

    async def confirm(self, *, reads_store=False):
        await self.watch.until_released()
        if self.has_lost or (reads_store and self.is_exchanged):
            raise StoreError("another cluster owns the objects")

    async def renew(self):
        await self.confirm(reads_store=True)


class Controlled(Cluster):
    """`answers` has a function for each kind of request, which a test may replace. It gets the node and the request."""

    def __init__(self, **store_settings):
        self.image, self.index = _empty().image, _empty().index
        self.time_ms = 1_000_000
        self.is_controller = True
        self.before_decision = lambda: None
        self.ends = {}
        """The end of each log, by its topic's name. It is 10 otherwise."""
        self.requests = []
        self.answers = {
            "CutLogs": self.cut,
            "SaveLogs": self.upload,
            "FillLogs": self.fill,
            "RestoreGroups": lambda _, request: RestoreGroupsResponse(
                error_codes=(ErrorCode.NONE,) * len(request.groups)
            ),
            "DescribeLogDirs": lambda *_: DescribeLogDirsResponse(),
        }
        self.bucket = MemoryStore()
        self.owner = Owner()
        self.objects = Objects(self.bucket, cache_bytes=1, prefix=lambda: OWN, settings=LogSettings)
        self.reader = BackupReader(self.bucket, LogSettings, is_own=True)
        self.settings = Settings(object_store=ObjectStoreSettings(**{"url": "file:///objects"} | store_settings))
        self.context = ControllerContext(
            store=self,
            live=SimpleNamespace(file=self.settings, log=LogSettings()),
            peers=self,
            sources=None,
            submit=self._submit,
            create_offsets_topic=lambda: asyncio.sleep(0),
            new_topic_id=lambda: self.context.random.randbytes(16),
            random=Random(1),
            disks=SimpleNamespace(glance=lambda: asyncio.sleep(0), rooms=dict, shares=dict),
            new_schema_check=None,
        )
        self.services = SimpleNamespace(
            store=self, clock=self, consensus=self, peers=self, settings=self.settings, replicas=[], timeout_s=1.0
        )

    def key(self, name="orders", index=0):
        return TopicIdPartition(self.image.topic_ids[name], index)

    def sent(self, kind):
        return [request for _, request in self.requests if type(request).__name__ == kind]

    def now_ms(self):
        return self.time_ms

    async def barrier(self, *, timeout_s):
        if not self.is_controller:
            raise NotLeaderError("another node leads")

    async def wait_for(self, condition, *, timeout_s):
        if not condition(self.image):
            await asyncio.sleep(timeout_s)

    async def _submit(self, decide):
        self.before_decision()
        self.index += 1
        entry = [NoteTime(time_ms=self.time_ms), *decide(self.image).commands]
        self.image = apply_all(self.image, self.index, entry).image

    async def request(self, node_id, request, **_):
        self.requests.append((node_id, request))
        answer = self.answers[type(request).__name__](node_id, request)
        answer = await answer if asyncio.iscoroutine(answer) else answer
        if answer is None:
            raise PeerUnavailableError("no answer")
        return answer

    def cut(self, node_id, request):
        if request.step is not CutStep.RELEASE:
            return CutLogsResponse()
        rows = []
        for key, state in self.image.partitions():
            if state.leader == node_id:
                end = self.ends.get(self.image.topics[key.topic_id].name, 10)
                fields = {"leader_epoch": state.leader_epoch, "start": 0, "end": end, "last_epoch": 0, "reach": 0}
                rows.append(CutLog(topic_id=key.topic_id, partition=key.partition, size_bytes=100, **fields))
        return CutLogsResponse(logs=tuple(rows), committing=(100 + node_id,))

    def upload(self, _, request):
        object_id = (request.generation, self.context.random.getrandbits(64))
        self.bucket.objects[names.name_of(OWN, object_id)] = b"batches"
        fields = {"generation": request.generation, "token": object_id[1], "written_s": self.time_ms // 1_000}
        rows = [row(job.offset, end=job.end, epoch=job.last_epoch, **fields) for job in request.jobs]
        return SaveLogsResponse(logs=tuple([SavedLog(extents=each) for each in rows]))

    def fill(self, _, request):
        states = [self.image.partition(TopicIdPartition(job.topic_id, job.partition)) for job in request.jobs]
        rows = [
            FilledLog(end=job.end, leader_epoch=state.leader_epoch, is_done=job.is_last)
            for job, state in zip(request.jobs, states, strict=True)
        ]
        return FillLogsResponse(logs=tuple(rows))


def topic(name, *, life=1, partitions=1, **fields):
    """A topic of a backup. Each `life` of a name has another id."""
    states = tuple([PartitionState(index=at, replicas=(1,), isr=(1,), leader=1) for at in range(partitions)])
    topic_id = name.encode()[:15].ljust(15) + bytes([life])
    return Topic(**{"name": name, "topic_id": topic_id, "configs": {}, "partitions": states} | fields)


class Backup:
    """Writes the restore points of a cluster, whose id is its prefix with `-id`."""

    def __init__(self, bucket, prefix="lost"):
        self.bucket, self.prefix = bucket, prefix
        self.newest = None

    def add(self, time_ms, *topics, is_complete=True, trails=None, committing=(), **metadata):
        """`topics` are names or from `topic`. Unless `trails` has another one for its name, a log ends at 10.

        Unless `metadata` has a later feature level, a partial point is partial for every topic.
        """
        topics = [topic(each) if isinstance(each, str) else each for each in topics]
        tables = {"topics": {t.topic_id: t for t in topics}, "topic_ids": {t.name: t.topic_id for t in topics}}
        image = replace(
            _empty().image, **{"cluster_id": f"{self.prefix}-id", "feature_level": BACKUP} | tables | metadata
        )
        by_key = {
            key: (trails or {}).get(image.topics[key.topic_id].name, trail(0, 10)) for key, _ in image.partitions()
        }
        earlier = [] if self.newest is None else self.newest.kept
        departed = {} if self.newest is None else kept_points.departed_after(self.newest, image)
        point_id = PointId(len(earlier) + 1, time_ms, 0, is_complete)
        self.newest = Point(0, [*earlier, point_id], departed, committing, Ledger(), by_key, image)
        name = point_id.name(self.prefix)
        self.bucket.objects[name] = points.encode(name, self.newest, points.encode_trails(by_key, {}))
        return self

    def damage(self, number):
        self.bucket.objects[self.newest.kept[number - 1].name(self.prefix)] = b"damaged"

    def upload(self, batches, end):
        """The trail of a log with these batches."""
        token = len(self.bucket.objects)
        self.bucket.objects[names.name_of(self.prefix, (1, token))] = bytes(batches)
        return Trail(0, end, True, rows=row(0, end=end, token=token, size=len(batches), crc=crc32c(batches)))


async def refusal(awaitable):
    """The ApiError that it raises, or None."""
    try:
        await awaitable
    except ApiError as error:
        return error
    return None
