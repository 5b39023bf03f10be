"""A standby whose link has copied `orders` and `bills`. A test sets what the source and the nodes here answer.

No duty of the link runs, so only the test changes anything. Each log has the offsets 0 to 9 on both sides.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import cache
from random import Random
from types import SimpleNamespace

import pytest

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.metadata.apply import apply_all
from raftkafka.metadata.commands import InitializeCluster, SetLink, SetMirror
from raftkafka.metadata.links import Link, Mirror
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.api.links import LinkSettings, MirrorState, PromoteLink
from raftkafka.model.api.mirrors import CopyOffsets, CopyOffsetsResponse, DescribeMirrorsResponse, FinalState, LedMirror
from raftkafka.model.api.offsets import EARLIEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import SUPPORTED
from raftkafka.model.source_rights import SourceAcls, SourceQuotas
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.peer import PeerUnavailableError
from raftkafka.ports.source import FirstBatch, Leader, SourceCluster, SourceConfig, SourceGroup, SourceTopic
from raftkafka.record.header import HEADER, BatchHeader
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.services.links.controller.promotion.forced import ForcedPromotion
from raftkafka.services.links.controller.promotion.planned import PlannedPromotion
from raftkafka.settings.values import LogSettings, Settings
from tests.unit.metadata.clusters import Cluster
from tests.unit.services.links.followed import USUAL

PARTITIONS = (("orders", 0), ("orders", 1), ("bills", 0))
SETTINGS = LinkSettings(bootstrap_servers="source:1", copies_acls=False, copies_quotas=False)
LINK = Link(name="move", settings=SETTINGS, sealed_access=b"sealed", security_protocol="", source_cluster_id="source")
SEALED = (MirrorState.PROMOTING, MirrorState.FORCING)
UNTOLD = ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "its leader has moved")
GONE = ApiError(ErrorCode.NETWORK_EXCEPTION, "the source is gone")


def header(**fields):
    """That of the batch with the offset 9, unless the fields say otherwise."""
    return HEADER.pack(*BatchHeader(9, 100, 0, 2, 1, 0, 0, 5, 5, -1, -1, -1, 1)._replace(**fields))


def source_id(name):
    return name.encode().ljust(16)


class FakeSource:
    """Three brokers. By the name of a method, or by that and a broker, `faults` has an ApiError or a delay."""

    def __init__(self, standby):
        self.standby = standby
        self.logs = {each: {"start": 0, "end": 10, "last": header()} for each in PARTITIONS}
        self.topic_ids = {}
        self.own_configs = {}
        self.group_configs = {}
        self.listed = {"billing": SourceGroup(1)}
        self.group_offsets = {"billing": {("orders", 0): (7, "note")}}
        self.undecided = set()
        """The topics in which a transaction may still change the offsets of groups."""
        self.offsets_leader = None
        """None while the source has no offsets topic."""
        self.outdated = set()
        """The brokers that name other leaders."""
        self.rights = {each: SourceAcls() for each in (1, 2, 3)}
        self.faults = {}

    async def _request(self, name, node_id=None):
        fault = self.faults.get((name, node_id), self.faults.get(name, self.standby.delay_s / 4))
        if isinstance(fault, ApiError):
            raise ApiError(fault.code, fault.message)
        if fault:
            await asyncio.sleep(fault)
        self.standby.reach(name)

    async def metadata(self, topics, *, node_id=None):
        await self._request("metadata", node_id)
        leader = Leader(1, int(node_id in self.outdated))
        found = {}
        for name, index in self.logs:
            topic_id = self.topic_ids.get(name, source_id(name))
            found[name] = SourceTopic(name=name, topic_id=topic_id, leaders=(leader,) * (index + 1))
        if self.offsets_leader is None and OFFSETS_TOPIC in (topics or ()):
            self.offsets_leader = Leader(-1, -1)  # Kafka before 2.8 creates it.
        if self.offsets_leader is not None:
            found[OFFSETS_TOPIC] = SourceTopic(name=OFFSETS_TOPIC, is_internal=True, leaders=(self.offsets_leader,))
        found = {name: each for name, each in found.items() if topics is None or name in topics}
        return SourceCluster(cluster_id="source", brokers=dict.fromkeys(self.rights, ("source", 1)), topics=found)

    async def offsets(self, cluster, places, timestamp, *, read_committed=False):
        await self._request("offsets")
        field = "start" if timestamp == EARLIEST else "stable" if read_committed else "end"
        return {each: self.logs[each].get(field, self.logs[each]["end"]) for each in places}

    async def first_batches(self, cluster, offsets):
        if offsets:
            await self._request("first_batches")
        lasts = {each: self.logs[each]["last"] for each in offsets}
        return {key: FirstBatch(each, False) if isinstance(each, bytes) else each for key, each in lasts.items()}

    async def configs(self, resource_type, names):
        if resource_type == ResourceType.GROUP:
            return {name: self.group_configs.get(name, {}) for name in names}
        configs = {
            key: SourceConfig(value, key in self.own_configs) for key, value in (USUAL | self.own_configs).items()
        }
        return dict.fromkeys(names, configs)

    async def groups(self, node_id):
        return {name: each for name, each in self.listed.items() if each.coordinator == node_id}

    async def coordinator(self, group):
        return 1

    async def committed(self, groups, *, stable_in=()):
        if groups:
            await self._request("committed")
        if self.undecided.intersection(stable_in):
            return dict.fromkeys(groups, ApiError(ErrorCode.UNSTABLE_OFFSET_COMMIT, "a transaction is undecided"))
        return {name: self.group_offsets.get(name, {}) for name in groups}

    async def acls(self, follower, *, node_id=None):
        await self._request("acls", node_id)
        return self.rights[node_id or 1]

    async def quotas(self, follower, *, node_id=None):
        await self._request("quotas", node_id)
        return SourceQuotas()

    def prefer_another_broker(self):
        self.standby.reach("another broker")


@cache
def _linked():
    cluster = Cluster()
    cluster.apply(InitializeCluster(cluster_id="here", feature_level=SUPPORTED.highest), SetLink(link=LINK))
    for node_id in (1, 2, 3):
        cluster.start(node_id)
    cluster.create(OFFSETS_TOPIC, (1,))
    for name, partitions in (("orders", [(1, 2), (2, 1)]), ("bills", [(3,)])):
        mirror = Mirror(link=LINK.name, source_topic_id=source_id(name))
        cluster.apply(SetMirror(topic_id=cluster.create(name, *partitions), mirror=mirror))
    return cluster


class Standby(Cluster):
    """`reports` and `finals` have the fields in which a leader's report differs from that of a sound copy."""

    def __init__(self):
        self.image, self.index = _linked().image, _linked().index
        self.source = FakeSource(self)
        self.reports = {each: {} for each in PARTITIONS}
        self.finals = {each: {} for each in PARTITIONS}
        self.silent = set()
        self.delay_s = 0.25
        """How long a node here takes to answer. The source takes a quarter of that."""
        self.stored = {}
        """The offsets that the coordinator here has, by group, topic and partition."""
        self.sent_groups = []
        self.coordinator_errors = {}
        self.meanwhile = {}
        """What happens once at a moment that `reach` names, such as the seal or a request to the source."""
        self._controller = None
        self.context = ControllerContext(
            store=self,
            live=SimpleNamespace(file=Settings(), log=LogSettings()),
            peers=self,
            sources=self,
            submit=self._submit,
            create_offsets_topic=None,
            new_topic_id=lambda: self.index.to_bytes(16),
            random=Random(1),
            disks=SimpleNamespace(glance=lambda: asyncio.sleep(0), shares=dict),
            new_schema_check=None,
        )

    @property
    def link(self):
        return self.image.links[LINK.name]

    @property
    def controller(self):
        """Each version of the link has its own."""
        link = self.image.links.get(LINK.name)
        if link is not None and (self._controller is None or self._controller.link != link):
            self._controller = LinkController(self.context, link)
        return self._controller

    @property
    def states(self):
        return tuple([self.mirror(name).state for name in ("orders", "bills")])

    def mirror(self, name="orders"):
        return self.image.topic_by_name(name).mirror

    def alter_link(self, **changes):
        state = changes.pop("state", self.link.state)
        settings = replace(self.link.settings, **changes)
        self.apply(SetLink(link=replace(self.link, state=state, settings=settings, epoch=self.link.epoch + 1)))

    def mark(self, name="orders", **changes):
        mirror = replace(self.mirror(name), epoch=self.mirror(name).epoch + 1, **changes)
        self.apply(SetMirror(topic_id=self.image.topic_ids[name], mirror=mirror))

    async def promote(self, *topics, force=False, quiet_ms=0, wait_ms=0):
        request = PromoteLink(name=LINK.name, topics=topics, force=force, quiet_ms=quiet_ms, wait_ms=wait_ms)
        promotion = ForcedPromotion if force else PlannedPromotion
        return await promotion(self.controller, request, self.context.commit).run()

    def reach(self, moment):
        if moment in self.meanwhile:
            self.meanwhile.pop(moment)(self)

    async def open(self, *_):
        return self.source

    async def _submit(self, decide):
        self.reach("decision")
        self.index += 1
        self.image = apply_all(self.image, self.index, decide(self.image).commands).image
        if any(each.mirror and each.mirror.state in SEALED for each in self.image.topics.values()):
            self.reach("sealed")

    async def request(self, node_id, request, *, timeout_s, purpose):
        if node_id in self.silent:
            await asyncio.sleep(timeout_s)
            raise PeerUnavailableError("no answer")
        if self.delay_s:
            await asyncio.sleep(self.delay_s)
        if isinstance(request, CopyOffsets):
            self.sent_groups += request.groups
            codes = tuple(map(self._store, request.groups))
            self.reach("offsets stored")
            return CopyOffsetsResponse(error_codes=codes)
        topics = filter(None, map(self.image.topics.get, request.topic_ids))
        led = [(topic, state) for topic in topics for state in topic.partitions if state.leader == node_id]
        rows = tuple([self._report(topic, state, is_final=request.is_final) for topic, state in led])
        if request.is_final:
            asyncio.get_running_loop().call_soon(self.reach, "final report")
        return DescribeMirrorsResponse(partitions=rows)

    def _store(self, group):
        code = self.coordinator_errors.get(group.group_id, ErrorCode.NONE)
        for topic in () if code else group.topics:
            for row in topic.partitions:
                self.stored[group.group_id, self.image.topics[topic.topic_id].name, row.partition] = row.offset
        return code

    def _report(self, topic, state, *, is_final):
        final = None
        if is_final and topic.mirror.state in SEALED:
            counts = {"open_transactions": 0, "aborted_transactions": 0, "highest_producer_id": 5}
            final = FinalState(is_settled=True, last_batch=header(), **counts)
            final = replace(final, **self.finals.get((topic.name, state.index), {}))
        row = LedMirror(
            topic_id=topic.topic_id,
            partition=state.index,
            leader_epoch=state.leader_epoch,
            mirror_epoch=topic.mirror.epoch,
            log_start_offset=0,
            high_watermark=10,
            is_verified=True,
            final=final,
        )
        return replace(row, **self.reports.get((topic.name, state.index), {}))


def theirs(**fields):
    """A change of the source's log `orders-1`."""
    return lambda standby: standby.source.logs["orders", 1].update(fields)


def ours(**fields):
    """A change of the reports on `orders-1`."""
    return lambda standby: standby.reports["orders", 1].update(fields)


def final(**fields):
    """A change of the final report on `orders-1`."""
    return lambda standby: standby.finals["orders", 1].update(fields)


async def refusal(promoting):
    with pytest.raises(ApiError) as raised:
        await promoting
    return raised.value
