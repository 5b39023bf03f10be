"""A link's controller in virtual time, between an image and a source whose connections are scripted."""

from __future__ import annotations

import asyncio
from collections import Counter
from dataclasses import dataclass, field, replace
from random import Random
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

from raftkafka.adapters.source.cluster import OtherCluster
from raftkafka.adapters.source.connection import Options
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.client.connection.address import Address
from raftkafka.metadata.commands import InitializeCluster, SetLink
from raftkafka.metadata.links import Link
from raftkafka.model.api.configs import ConfigSource
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.api.mirrors import DescribeMirrorsResponse, LedMirror
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import SUPPORTED
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.settings.values import LogSettings, Settings
from tests.unit.metadata.clusters import Cluster

TIMEOUT_S = 15.0
CLOSES, SILENT = "closes", "silent"
USUAL = {
    "cleanup.policy": "delete",
    "retention.bytes": "-1",
    "retention.ms": str(LogSettings().retention_ms),
    "max.message.bytes": str(LogSettings().message_max_bytes),
    "min.insync.replicas": "1",
}
"""What a topic of the source inherits."""


@dataclass
class Theirs:
    """A topic of the source. A config of None is hidden, and `isr` is all replicas unless it is given."""

    partitions: int = 1
    replicas: tuple[int, ...] = (1,)
    isr: tuple[int, ...] | None = None
    configs: dict[str, str | None] = field(default_factory=dict)
    error: ErrorCode = ErrorCode.NONE
    config_error: ErrorCode = ErrorCode.NONE
    topic_id: bytes | None = b"t" * 16


class ScriptedSource:
    """It has no cluster id and no leader epochs. By API name, `faults` are CLOSES, SILENT, an error or a delay.
    `hidden` topics are described only by name.
    """

    def __init__(self) -> None:
        self.topics: dict[str, Theirs] = {}
        self.brokers = [1, 2, 3, 4]
        self.faults: dict[str, object] = {}
        self.hidden: set[str] = set()
        self.end = 0
        self.asked: Counter[str] = Counter()

    def connection(self, address, options, **_):
        turn = asyncio.Lock()

        async def request(api, **fields):
            async with turn:
                self.asked[api.name] += 1
                fault = self.faults.get(api.name, 0.0)
                if isinstance(fault, ErrorCode):
                    raise ApiError(fault, "refused")
                await asyncio.sleep({CLOSES: 0.01, SILENT: TIMEOUT_S}.get(fault, fault))
                if fault in (CLOSES, SILENT):
                    raise ApiError(ErrorCode.NETWORK_EXCEPTION, f"{address} has failed")
                return getattr(self, api.name.lower())(**fields)

        async def serves(api):
            async with turn:
                return True

        return SimpleNamespace(address=address, request=request, serves=serves, close=lambda: None)

    def client(self) -> OtherCluster:
        options = Options(security=Mock(), client_id="test", timeout_s=TIMEOUT_S, security_option="")
        return OtherCluster([Address("source", 1)], options)

    def metadata(self, topics, **_):
        names = (
            [each for each in self.topics if each not in self.hidden]
            if topics is None
            else [each["name"] for each in topics]
        )
        return {
            "cluster_id": None,
            "brokers": [{"node_id": each, "host": "source", "port": each} for each in self.brokers],
            "topics": [self._described(name, self.topics[name]) for name in names],
        }

    def _described(self, name, topic):
        row = {"leader_id": 1, "leader_epoch": None, "replica_nodes": topic.replicas}
        row["isr_nodes"] = topic.isr or topic.replicas
        rows = [{"partition": index, **row} for index in range(0 if topic.error else topic.partitions)]
        return {
            "name": name,
            "topic_id": topic.topic_id,
            "error_code": topic.error,
            "is_internal": False,
            "partitions": rows,
        }

    def listoffsets(self, topics, **_):
        end = {"error_code": ErrorCode.NONE, "offset": self.end}
        return {"topics": [{**each, "partitions": [row | end for row in each["partitions"]]} for each in topics]}

    def describeconfigs(self, resources):
        def described(name):
            topic = self.topics[name]
            sources = dict.fromkeys(topic.configs, ConfigSource.DYNAMIC_TOPIC_CONFIG)
            rows = [{"name": k, "value": v, "source": sources.get(k)} for k, v in (USUAL | topic.configs).items()]
            return {"resource_name": name, "error_code": topic.config_error, "configs": rows}

        return {"resources": [described(each["resource_name"]) for each in resources]}

    def describeacls(self, **_):
        return {
            "error_code": ErrorCode.NONE,
            "resources": [],
            "copies": [],
            "inherited": [],
            "founded_ms": 0,
            "has_taken_over": False,
        }


class Followed(Cluster):
    """Three brokers with a link that copies only topics. All logs are empty."""

    def __init__(self, source: ScriptedSource) -> None:
        super().__init__()
        self.source = source
        self.is_verified = True
        self.controller: LinkController | None = None
        self.apply(InitializeCluster(cluster_id="here", feature_level=SUPPORTED.highest))
        for node_id in (1, 2, 3):
            self.start(node_id)
        random = Random(1)
        self.context = ControllerContext(
            store=self,
            live=SimpleNamespace(file=Settings(), log=LogSettings()),
            peers=SimpleNamespace(request=self._report),
            sources=SimpleNamespace(open=AsyncMock(side_effect=lambda *_: source.client())),
            submit=self._submit,
            create_offsets_topic=AsyncMock(),
            new_topic_id=lambda: random.randbytes(16),
            random=random,
            disks=SimpleNamespace(glance=AsyncMock(), shares=dict),
            new_schema_check=Mock(),
        )

    async def follow(self, seconds: float = 10.0, **changes) -> None:
        """Start a new controller with these changes of the link's settings, and let it run."""
        settings = LinkSettings(bootstrap_servers="source:1", groups=(), copies_acls=False, copies_quotas=False)
        link = Link(name="move", settings=settings, sealed_access=b"", security_protocol="", source_cluster_id="")
        if self.controller is not None:
            self.controller.stop()
            link = replace(link, epoch=self.controller.link.epoch + 1)
        link = replace(link, state=changes.pop("state", link.state))
        link = replace(link, settings=replace(settings, **changes))
        self.apply(SetLink(link=link))
        self.controller = LinkController(self.context, link)
        self.controller.start()
        await asyncio.sleep(seconds)

    async def finish(self) -> str:
        """The notes of a promotion."""
        return "\n".join(await self.controller.finish(await self.controller.mirrors(), only=()))

    @property
    def problems(self) -> list[str]:
        return self.controller.problems + list(self.controller.topics.config_problems.values())

    @property
    def notes(self) -> str:
        return "\n".join(self.controller.topics.notes)

    def topic(self, name: str = "orders"):
        return self.image.topic_by_name(name)

    async def _submit(self, decide) -> None:
        self.apply(*decide(self.image).commands)

    async def _report(self, node_id, request, **_):
        rows = [
            LedMirror(
                topic_id=topic.topic_id,
                partition=state.index,
                leader_epoch=state.leader_epoch,
                mirror_epoch=-1 if topic.mirror is None else topic.mirror.epoch,
                log_start_offset=0,
                high_watermark=0,
                is_verified=self.is_verified,
            )
            for topic in map(self.image.topics.get, request.topic_ids)
            for state in topic.partitions
        ]
        return DescribeMirrorsResponse(partitions=tuple(rows))
