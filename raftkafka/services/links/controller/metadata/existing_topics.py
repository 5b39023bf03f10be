"""Decides which topics that exist here may become mirrors. Invariant: such a log is a prefix of the source's."""

from __future__ import annotations

from collections.abc import Sequence

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.metadata.image import Topic
from raftkafka.model.api.offsets import EARLIEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicId
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.ports.source import SourceCluster, SourceTopic, TopicPartitionTuple
from raftkafka.record.copying import is_same_batch
from raftkafka.record.header import BatchHeader, read_header
from raftkafka.services.links.controller.status.lag import Led, Progress
from raftkafka.services.links.source_cluster import Remote

_Refusals = dict[str, ApiError]
_Batches = dict[TopicPartitionTuple, BatchHeader]
_Ends = dict[TopicPartitionTuple, int]


class Conflicts:
    """Compares topics here with those of the same names at the source."""

    def __init__(self, context: ControllerContext, remote: Remote, progress: Progress) -> None:
        self.with_records: set[str] = set()
        """The topics in which the last `find` has met a batch."""
        self._context = context
        self._remote = remote
        self._progress = progress
        self._checked: dict[str, TopicId] = {}

    def has_examined(self, topic: Topic) -> bool:
        """Whether the last `find` has seen this very topic."""
        return self._checked.get(topic.name) == topic.topic_id

    async def find(
        self, cluster: SourceCluster, new: Sequence[SourceTopic], *, continues_logs: bool
    ) -> dict[str, ApiError]:
        """Why topics that exist here cannot become the mirrors of `new`."""
        refusals: _Refusals = {}
        existing = self._candidates(new, refusals)
        led = await self._progress.ask_leaders(existing, is_final=continues_logs) if existing else {}
        last_batches, emptied = _ends_here(existing, led, refusals, continues_logs=continues_logs)
        await self._compare_starts(cluster, emptied, refusals)
        await self._compare_last_batches(cluster, last_batches, refusals)
        self._checked = {each.name: each.topic_id for each in existing}
        self.with_records = {name for name, _ in last_batches}
        return refusals

    def _candidates(self, new: Sequence[SourceTopic], refusals: _Refusals) -> list[Topic]:
        """The topics here that have these names, unless their metadata already rules them out."""
        image = self._context.store.image
        existing = []
        for theirs in new:
            ours = image.topic_by_name(theirs.name)
            if ours is None:
                continue
            if ours.mirror is not None and ours.is_mirrored:
                refusals[ours.name] = _exists(ours.name, f"and link {ours.mirror.link!r} mirrors it")
            elif len(ours.partitions) > len(theirs.leaders):
                refusals[ours.name] = _exists(ours.name, "with more partitions")
            else:
                existing.append(ours)
        return existing

    async def _compare_starts(self, cluster: SourceCluster, emptied: _Ends, refusals: _Refusals) -> None:
        """An emptied log continues the source's only if the source has no record below its end."""
        starts = await self._remote.source.offsets(cluster, emptied, EARLIEST)
        for (topic, index), start in starts.items():
            if isinstance(start, ApiError):
                refusals.setdefault(topic, start)
            elif start < emptied[topic, index]:
                refusals[topic] = _exists(topic, "and starts above the source's first record")

    async def _compare_last_batches(self, cluster: SourceCluster, last_batches: _Batches, refusals: _Refusals) -> None:
        """A log with records continues the source's only if the source has its last batch."""
        wanted = {name: (each.last_offset, each.batch_size) for name, each in last_batches.items()}
        found = await self._remote.source.first_batches(cluster, wanted)
        for (topic, index), theirs in found.items():
            ours = last_batches[topic, index]
            if isinstance(theirs, ApiError) and theirs.code is not ErrorCode.OFFSET_OUT_OF_RANGE:
                refusals.setdefault(topic, theirs)
            elif not isinstance(theirs, tuple) or not is_same_batch(ours, read_header(theirs.header), compacts=False):
                refusals[topic] = _exists(topic, "with other data")


def _ends_here(
    topics: Sequence[Topic], led: Led, refusals: _Refusals, *, continues_logs: bool
) -> tuple[_Batches, _Ends]:
    """The last batches of the logs with records, and the ends of those that retention has emptied."""
    last_batches: _Batches = {}
    emptied: _Ends = {}
    for ours in topics:
        for state in ours.partitions:
            report = led.get((ours.topic_id, state.index))
            if report is None:
                text = f"topic {ours.name!r} exists here, and its partition {state.index} has no leader"
                refusals.setdefault(ours.name, ApiError(ErrorCode.LEADER_NOT_AVAILABLE, text))
            elif report.final is not None and report.final.last_batch:
                last_batches[ours.name, state.index] = read_header(report.final.last_batch)
            elif continues_logs and 0 < report.log_start_offset == report.high_watermark:
                emptied[ours.name, state.index] = report.high_watermark
            elif report.high_watermark > 0:
                refusals[ours.name] = _exists(ours.name, "with other data")
    return last_batches, emptied


def _exists(topic: str, how: str) -> ApiError:
    remedy = "; delete it here, or exclude it from the link"
    if topic == SCHEMAS_TOPIC:
        remedy = (
            ". Two registries cannot be merged: `rk schema delete-all` empties the one here, and "
            f"--exclude-topics {SCHEMAS_TOPIC} keeps it, without the source's ids"
        )
    text = f"topic {topic!r} exists here {how}{remedy}"
    return ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, text)
