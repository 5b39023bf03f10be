"""Decides which topics that exist here may become mirrors. Layer 3. Invariant: such a log is a prefix of the source's."""

from __future__ import annotations

from collections.abc import Sequence

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.links.controller.status.progress import Key, Progress
from raftkafka.broker.links.remote import Remote
from raftkafka.metadata.image import Topic
from raftkafka.model.api.offsets import EARLIEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicId
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.ports.source import SourceCluster, SourceTopic, TopicPartitionTuple
from raftkafka.record.copying import is_same_batch
from raftkafka.record.header import BatchHeader, read_header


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
        image = self._context.store.image
        refusals: dict[str, ApiError] = {}
        existing = []
        for theirs in new:
            if (ours := image.topic_by_name(theirs.name)) is None:
                continue
            if ours.mirror is not None and ours.is_mirrored:
                refusals[ours.name] = _exists(ours, f"and link {ours.mirror.link!r} mirrors it")
            elif len(ours.partitions) > len(theirs.leaders):
                refusals[ours.name] = _exists(ours, "with more partitions")
            else:
                existing.append(ours)
        led = await self._progress.ask_leaders(existing, is_final=continues_logs) if existing else {}
        by_name = {each.name: each for each in existing}
        lasts: dict[TopicPartitionTuple, BatchHeader] = {}
        emptied: dict[TopicPartitionTuple, int] = {}
        for ours in existing:
            for state in ours.partitions:
                key: Key = ours.topic_id, state.index
                if (row := led.get(key)) is None:
                    text = f"topic {ours.name!r} exists here, and its partition {state.index} has no leader"
                    refusals.setdefault(ours.name, ApiError(ErrorCode.LEADER_NOT_AVAILABLE, text))
                elif row.final is not None and row.final.last_batch:
                    lasts[ours.name, state.index] = read_header(row.final.last_batch)
                elif continues_logs and 0 < row.log_start_offset == row.high_watermark:
                    emptied[ours.name, state.index] = row.high_watermark
                elif row.high_watermark > 0:
                    refusals[ours.name] = _exists(ours, "with other data")
        for place, start in (await self._remote.source.offsets(cluster, emptied, EARLIEST)).items():
            if isinstance(start, ApiError):
                refusals.setdefault(place[0], start)
            elif start < emptied[place]:
                refusals[place[0]] = _exists(by_name[place[0]], "and starts above the source's first record")
        wanted = {place: (each.last_offset, each.batch_size) for place, each in lasts.items()}
        for place, first in (await self._remote.source.first_batches(cluster, wanted)).items():
            if isinstance(first, ApiError) and first.code is not ErrorCode.OFFSET_OUT_OF_RANGE:
                refusals.setdefault(place[0], first)
            elif not isinstance(first, tuple) or not is_same_batch(
                lasts[place], read_header(first.header), compacts=False
            ):
                refusals[place[0]] = _exists(by_name[place[0]], "with other data")
        self._checked = {each.name: each.topic_id for each in existing}
        self.with_records = {name for name, _ in lasts}
        return refusals


def _exists(topic: Topic, how: str) -> ApiError:
    text = f"topic {topic.name!r} exists here {how}; delete it here, or exclude it from the link"
    if topic.name == SCHEMAS_TOPIC:
        text += (
            f". Two registries cannot be merged: --exclude-topics {SCHEMAS_TOPIC} keeps the schemas here, but not the "
            "source's ids. To delete the topic with its schemas, first remove schema.registry.listener from all nodes"
        )
    return ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, text)
