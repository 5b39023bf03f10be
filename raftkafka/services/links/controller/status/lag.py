"""How far the copies of one link have come: asks the leaders here and at the source.

All of it is soft state, which a new controller gathers again.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Container, Mapping, Sequence
from math import inf
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.inquiry import NoResponse, ask_node
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.image import PartitionState, Topic
from raftkafka.model.api.mirrors import DescribeMirrors, LedMirror
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NO_NODE, NodeId, TopicId
from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.ports.peer import MIRRORS
from raftkafka.ports.source import SourceCluster, TopicPartitionTuple
from raftkafka.services.links.source_cluster import Remote

POLL_TIMEOUT_S: Final = 3.0
FINAL_TIMEOUT_S: Final = 10.0
"""For a leader that has to read its last batches."""
IDLE_WEIGHT: Final = 0.05
"""The share of the throttled rate that a node without lag gets, against 1 for a node with lag."""
CURRENT_S: Final = 15.0
"""An older end offset of the source does not prove that nothing is missing."""
DOUBT_S: Final = 60.0
"""A partition that a new controller first sees later than this is taken for a new one."""
UNKNOWN: Final = -1
"""An offset or a lag that is not known."""

Key = tuple[TopicId, int]
"""A partition here. The source's partitions are known by the topic's name instead."""
Led = dict[Key, LedMirror]
"""The reports of the leaders here."""
_TopicsByNode = dict[NodeId, list[TopicId]]
_Answers = Mapping[NodeId, Sequence[LedMirror]]


class SourceEnd(NamedTuple):
    """The end offset of a partition at the source. Times are those of the event loop's clock."""

    offset: int
    since: float
    """When this offset was first seen."""
    seen_at: float
    """When the source has last told it to the controller."""


class _Position(NamedTuple):
    """The highest high watermark of a partition here."""

    high_watermark: int
    since: float
    """Since when it has stood there with a lag. It is inf while there is no lag, and -inf if the time is unknown."""


def partition_keys(topics: Sequence[Topic]) -> dict[TopicPartitionTuple, Key]:
    """The keys of all partitions of these topics, by their names at the source. May pause."""
    return {
        (topic.name, state.index): (topic.topic_id, state.index)
        for topic in sliced(topics)
        for state in topic.partitions
    }


class Progress:
    """The latest offsets of a link's partitions on both sides."""

    def __init__(self, context: ControllerContext, remote: Remote) -> None:
        self.led: Led = {}
        """The latest report of each partition whose leader has answered."""
        self.source_ends: dict[Key, SourceEnd] = {}
        self.failures: dict[TopicPartitionTuple, ApiError] = {}
        """Why the source has not told the ends of some partitions."""
        self._context = context
        self._remote = remote
        self._lagging: set[NodeId] = set()
        """The nodes that lead a partition with a lag."""
        self._positions: dict[Key, _Position] = {}
        self._doubts_until = -inf
        self._now = asyncio.get_running_loop().time

    def succeed(self, before: Progress) -> None:
        """Keep what was seen under the link's earlier settings."""
        self.source_ends = before.source_ends
        self._positions = before._positions
        self._doubts_until = before._doubts_until

    def doubt(self) -> None:
        """A new controller cannot know how long a partition has stood still, so it assumes the worst until it advances."""
        self._doubts_until = self._now() + DOUBT_S

    def keep_only(self, topics: Sequence[Topic]) -> None:
        """Forget all other topics. May pause."""
        kept = {each.topic_id for each in sliced_sparsely(topics)}
        for table in (self.led, self.source_ends, self._positions):
            for key in sliced_sparsely(list(table)):
                topic_id, _ = key
                if topic_id not in kept:
                    table.pop(key, None)

    def source_end(self, key: Key) -> int:
        """The highest end that the controller or the leader has seen, or UNKNOWN."""
        seen = self.source_ends.get(key)
        report = self.led.get(key)
        by_controller = UNKNOWN if seen is None else seen.offset
        by_leader = UNKNOWN if report is None else report.source_end_offset
        return max(by_controller, by_leader)

    def lag(self, key: Key) -> int:
        """The offsets that are not committed here, or UNKNOWN."""
        report = self.led.get(key)
        seen = self.source_ends.get(key)
        if report is None or seen is None:
            return UNKNOWN
        lag = self.source_end(key) - report.high_watermark
        if lag > 0:
            return lag
        return 0 if self._now() - seen.seen_at < CURRENT_S else UNKNOWN

    def standstill_s(self, key: Key) -> float:
        """How long the partition has had a lag, or an unknown one, without advancing. Infinite after a `doubt`."""
        position = self._positions.get(key)
        if position is None or self.lag(key) == 0:
            return 0.0
        return max(0.0, self._now() - position.since)

    # The source

    async def read_source_ends(self, cluster: SourceCluster, topics: Sequence[Topic]) -> dict[Key, int]:
        """The ends that the source tells now. The other partitions are in `failures`."""
        keys = await in_slices(partition_keys, topics)
        found = await self._remote.source.offsets(cluster, keys, LATEST)
        return await in_slices(self._note_ends, keys, found)

    def _note_ends(
        self, keys: Mapping[TopicPartitionTuple, Key], found: Mapping[TopicPartitionTuple, int | ApiError]
    ) -> dict[Key, int]:
        ends = {}
        now = self._now()
        for name, key in sliced(keys.items()):
            end = found[name]
            if isinstance(end, ApiError):
                self.failures[name] = end
                continue
            self.failures.pop(name, None)
            ends[key] = end
            before = self.source_ends.get(key)
            since = before.since if before is not None and before.offset == end else now
            self.source_ends[key] = SourceEnd(offset=end, since=since, seen_at=now)
        return ends

    # The nodes here

    async def ask_leaders(self, topics: Sequence[Topic], *, is_final: bool = False) -> Led:
        """The reports of the current leaders. A partition whose leader does not answer is missing."""
        of_leaders = await in_slices(_topics_by_node, topics, _leader)
        answers = await self._ask(of_leaders, of_leaders, is_final=is_final)
        return await in_slices(self._note_reports, topics, answers)

    async def ask_replicas(self, topics: Sequence[Topic]) -> tuple[Led, set[NodeId]]:
        """Have every in-sync replica save its log start. Returns the leaders' final reports and the silent nodes."""
        of_leaders = await in_slices(_topics_by_node, topics, _leader)
        of_replicas = await in_slices(_topics_by_node, topics, _in_sync)
        answers = await self._ask(of_replicas, of_leaders, is_final=True)
        reports = await in_slices(self._note_reports, topics, answers)
        return reports, of_replicas.keys() - answers.keys()

    async def _ask(self, topics: _TopicsByNode, leaders: Container[NodeId], *, is_final: bool) -> _Answers:
        """Ask each node about its topics, and tell it its share of the throttle. A node that does not answer is missing."""
        rates = {} if is_final else self._throttled_rates(topics)

        async def ask(node_id: NodeId) -> tuple[LedMirror, ...] | None:
            request = DescribeMirrors(
                broker_id=self._context.live.file.node_id,
                link=self._remote.link.name,
                topic_ids=tuple(topics[node_id]),
                throttled_rate=rates.get(node_id, 0),
                is_final=is_final,
            )
            timeout_s = FINAL_TIMEOUT_S if is_final and node_id in leaders else POLL_TIMEOUT_S
            response = await ask_node(
                self._context.peers, node_id, request, timeout_s=timeout_s, purpose=MIRRORS, extends_timeout=True
            )
            if isinstance(response, NoResponse):
                self._lagging.discard(node_id)
                return None
            return response.partitions

        answers = await asyncio.gather(*[ask(node_id) for node_id in topics])
        return {node_id: rows for node_id, rows in zip(topics, answers, strict=True) if rows is not None}

    def _throttled_rates(self, node_ids: Collection[NodeId]) -> dict[NodeId, int]:
        """Divide the link's throttle, if it has one. The nodes with a lag get most of it."""
        rate = self._remote.link.settings.throttled_rate
        if not rate or not node_ids:
            return {}
        weights = {node_id: 1.0 if node_id in self._lagging else IDLE_WEIGHT for node_id in node_ids}
        unit = rate / sum(weights.values())
        return {node_id: min(rate, max(1, int(unit * weight))) for node_id, weight in weights.items()}

    def _note_reports(self, topics: Sequence[Topic], answers: _Answers) -> Led:
        """Keep the reports that come from the current leaders, and forget the older ones of these topics."""
        reports: Led = {}
        by_id = {each.topic_id: each for each in topics}
        for node_id, rows in answers.items():
            has_lag = False
            for row in sliced(rows):
                state = by_id[row.topic_id].partition(row.partition)
                if state is None or state.leader != node_id or state.leader_epoch != row.leader_epoch:
                    continue
                key = (row.topic_id, row.partition)
                reports[key] = row
                if self._note_report(key, row) > 0:
                    has_lag = True
            if has_lag:
                self._lagging.add(node_id)
            else:
                self._lagging.discard(node_id)

        for topic in sliced(topics):
            for state in topic.partitions:
                key = (topic.topic_id, state.index)
                if key not in reports:
                    self.led.pop(key, None)
        return reports

    def _note_report(self, key: Key, report: LedMirror) -> int:
        """Return the partition's lag."""
        now = self._now()
        if report.source_end_offset >= 0 and key not in self.source_ends:
            # The leader may have heard this long ago, so it cannot prove a lag of 0.
            self.source_ends[key] = SourceEnd(offset=report.source_end_offset, since=now, seen_at=-inf)
        self.led[key] = report

        lag = self.lag(key)
        before = self._positions.get(key)
        if before is None:
            before = _Position(high_watermark=report.high_watermark, since=-inf if now < self._doubts_until else now)
        if lag == 0:
            since = inf
        elif report.high_watermark > before.high_watermark:
            since = now
        else:
            since = min(before.since, now)
        self._positions[key] = _Position(high_watermark=max(before.high_watermark, report.high_watermark), since=since)
        return lag


def _topics_by_node(topics: Sequence[Topic], nodes_of: Callable[[PartitionState], Sequence[NodeId]]) -> _TopicsByNode:
    by_node: _TopicsByNode = {}
    for topic in sliced(topics):
        node_ids: set[NodeId] = set()
        for state in topic.partitions:
            if state.leader != NO_NODE:
                node_ids.update(nodes_of(state))
        for node_id in sorted(node_ids):
            by_node.setdefault(node_id, []).append(topic.topic_id)
    return by_node


def _leader(state: PartitionState) -> Sequence[NodeId]:
    return (state.leader,)


def _in_sync(state: PartitionState) -> Sequence[NodeId]:
    return state.isr
