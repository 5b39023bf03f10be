"""How far the copies of one link have come: asks the leaders here and at the source.

Layer 3. All of it is soft state, which a new controller gathers again.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Container, Mapping, Sequence
from math import inf
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.links.remote import Remote
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.image import PartitionState, Topic
from raftkafka.model.api.mirrors import DescribeMirrors, DescribeMirrorsResponse, LedMirror
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NO_NODE, NodeId, TopicId
from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.ports.peer import MIRRORS, PeerUnavailableError
from raftkafka.ports.source import SourceCluster, TopicPartitionTuple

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
Led = dict[Key, LedMirror]
_ByNode = dict[NodeId, list[TopicId]]
_Answers = Mapping[NodeId, Sequence[LedMirror]]


class SourceEnd(NamedTuple):
    """The end offset of a partition at the source. `since` is the loop's time at which this offset was first seen,
    and `seen_at` the latest.
    """

    offset: int
    since: float
    seen_at: float


def partition_keys(topics: Sequence[Topic]) -> dict[TopicPartitionTuple, Key]:
    return {(t.name, p.index): (t.topic_id, p.index) for t in sliced(topics) for p in t.partitions}


class Progress:
    """`led` has the latest report of each partition whose leader has answered. `failures` are by the source's places."""

    def __init__(self, context: ControllerContext, remote: Remote) -> None:
        self.led: Led = {}
        self.source_ends: dict[Key, SourceEnd] = {}
        self.failures: dict[TopicPartitionTuple, ApiError] = {}
        self._context = context
        self._remote = remote
        self._lagging: set[NodeId] = set()
        self._stood: dict[Key, tuple[int, float]] = {}
        """The high watermark of each partition, and the loop's time since which it has had that and no lag of 0."""
        self._doubts_until = -inf
        self._now = asyncio.get_running_loop().time

    def source_end(self, key: Key) -> int:
        """The highest end that the controller or the leader has seen, or -1."""
        seen, led = self.source_ends.get(key), self.led.get(key)
        return max(-1 if seen is None else seen.offset, -1 if led is None else led.source_end_offset)

    def succeed(self, before: Progress) -> None:
        """Keep what was seen under the link's earlier settings."""
        self.source_ends, self._stood = before.source_ends, before._stood
        self._doubts_until = before._doubts_until

    def doubt(self) -> None:
        """A new controller cannot know how long a partition has stood still, so it assumes the worst until it advances."""
        self._doubts_until = self._now() + DOUBT_S

    def lag(self, key: Key) -> int:
        """-1 if it is unknown."""
        end, led, seen = self.source_end(key), self.led.get(key), self.source_ends.get(key)
        if led is None or seen is None:
            return -1
        if end > led.high_watermark:
            return end - led.high_watermark
        return 0 if self._now() - seen.seen_at < CURRENT_S else -1

    def standstill_s(self, key: Key) -> float:
        """How long the partition has had a lag, or an unknown one, without advancing. Infinite if nobody has watched it."""
        return max(0.0, self._now() - self._stood[key][1]) if key in self._stood and self.lag(key) else 0.0

    def keep_only(self, topics: Sequence[Topic]) -> None:
        """May pause."""
        ids = {each.topic_id for each in sliced_sparsely(topics)}
        for table in (self.led, self.source_ends, self._stood):
            for key in sliced_sparsely(list(table)):
                if key[0] not in ids:
                    table.pop(key, None)

    async def read_source_ends(self, cluster: SourceCluster, topics: Sequence[Topic]) -> dict[Key, int]:
        """The ends that the source has told now. It notes the failures."""
        places = await in_slices(partition_keys, topics)
        found = await self._remote.source.offsets(cluster, places, LATEST)
        return await in_slices(self._note_ends, places, found)

    def _note_ends(
        self, places: Mapping[TopicPartitionTuple, Key], found: Mapping[TopicPartitionTuple, int | ApiError]
    ) -> dict[Key, int]:
        ends, now = {}, self._now()
        for place, key in sliced(places.items()):
            if isinstance(end := found[place], ApiError):
                self.failures[place] = end
                continue
            self.failures.pop(place, None)
            ends[key] = end
            before = self.source_ends.get(key)
            self.source_ends[key] = SourceEnd(end, before.since if before and before.offset == end else now, now)
        return ends

    async def ask_leaders(self, topics: Sequence[Topic], *, is_final: bool = False) -> Led:
        """The reports of the current leaders. A partition whose leader does not answer is missing."""
        by_node = await in_slices(_by_node, topics, _leader)
        return await in_slices(self._note_reports, topics, await self._ask(by_node, by_node, is_final=is_final))

    async def ask_replicas(self, topics: Sequence[Topic]) -> tuple[Led, set[NodeId]]:
        """Have every in-sync replica save its log start. Returns the leaders' final reports and the silent nodes."""
        leaders = await in_slices(_by_node, topics, _leader)
        by_node = await in_slices(_by_node, topics, _in_sync)
        answers = await self._ask(by_node, leaders, is_final=True)
        return await in_slices(self._note_reports, topics, answers), by_node.keys() - answers.keys()

    async def _ask(self, by_node: _ByNode, leaders: Container[NodeId], *, is_final: bool) -> _Answers:
        """A node that does not answer is missing."""
        rate = 0 if is_final else self._remote.link.settings.throttled_rate
        weights = {each: 1.0 if each in self._lagging else IDLE_WEIGHT for each in by_node}
        unit = rate / sum(weights.values()) if weights else 0

        async def ask(node_id: NodeId) -> tuple[LedMirror, ...] | None:
            request = DescribeMirrors(
                broker_id=self._context.live.file.node_id,
                link=self._remote.link.name,
                topic_ids=tuple(by_node[node_id]),
                throttled_rate=rate and min(rate, max(1, int(unit * weights[node_id]))),
                is_final=is_final,
            )
            timeout_s = FINAL_TIMEOUT_S if is_final and node_id in leaders else POLL_TIMEOUT_S
            try:
                response = await self._context.peers.request(node_id, request, timeout_s=timeout_s, purpose=MIRRORS)
            except (PeerUnavailableError, ApiError):
                self._lagging.discard(node_id)
                return None
            assert isinstance(response, DescribeMirrorsResponse)
            return response.partitions

        answers = await asyncio.gather(*map(ask, by_node))
        return {node_id: rows for node_id, rows in zip(by_node, answers, strict=True) if rows is not None}

    def _note_reports(self, topics: Sequence[Topic], answers: _Answers) -> Led:
        found: Led = {}
        by_id = {each.topic_id: each for each in topics}
        for node_id, rows in answers.items():
            has_lag = False
            for row in sliced(rows):
                key, state = (row.topic_id, row.partition), by_id[row.topic_id].partition(row.partition)
                if state is not None and (state.leader, state.leader_epoch) == (node_id, row.leader_epoch):
                    if row.source_end_offset >= 0 and key not in self.source_ends:
                        self.source_ends[key] = SourceEnd(row.source_end_offset, self._now(), -inf)
                    found[key] = self.led[key] = row
                    has_lag = self._note_advance(key, row.high_watermark) > 0 or has_lag
            (self._lagging.add if has_lag else self._lagging.discard)(node_id)
        for topic in sliced(topics):
            for state in topic.partitions:
                if (topic.topic_id, state.index) not in found:
                    self.led.pop((topic.topic_id, state.index), None)
        return found

    def _note_advance(self, key: Key, end: int) -> int:
        """Return the lag."""
        now, lag = self._now(), self.lag(key)
        before, since = self._stood.get(key, (end, -inf if now < self._doubts_until else now))
        self._stood[key] = max(before, end), inf if not lag else now if end > before else min(since, now)
        return lag


def _by_node(topics: Sequence[Topic], nodes_of: Callable[[PartitionState], Sequence[NodeId]]) -> _ByNode:
    by_node: _ByNode = {}
    for topic in sliced(topics):
        for node_id in sorted({one for each in topic.partitions if each.leader != NO_NODE for one in nodes_of(each)}):
            by_node.setdefault(node_id, []).append(topic.topic_id)
    return by_node


def _leader(state: PartitionState) -> Sequence[NodeId]:
    return (state.leader,)


def _in_sync(state: PartitionState) -> Sequence[NodeId]:
    return state.isr
