"""Whether the logs of the selected topics fit on the disks here.

It reports only what cannot fit: the source does not tell the size of its remote records, and disks that share their
space count twice.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.metadata.decide.available_brokers import available_brokers
from raftkafka.metadata.decide.sized_defaults import default_factor
from raftkafka.metadata.disks.readings import Reading
from raftkafka.model.disk_room import size_text
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.ports.source import SourceTopic, TopicPartitionTuple
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.services.links.controller.survey.findings import Findings


async def read(controller: LinkController) -> tuple[Mapping[int, Mapping[TopicPartitionTuple, int]], Reading]:
    """The sizes of the source's logs by broker, and the disks here. Raises ApiError."""
    remote = controller.remote
    brokers = list((await remote.metadata([])).brokers)
    answers = await asyncio.gather(*map(remote.source.log_sizes, brokers))
    return dict(zip(brokers, answers, strict=True)), await controller.context.disks.read()


def examine(
    found: Findings,
    context: ControllerContext,
    topics: Sequence[SourceTopic],
    theirs: Mapping[int, Mapping[TopicPartitionTuple, int]],
    ours: Reading,
) -> None:
    """Note a partition that fits on no disk, and a total that exceeds the free bytes. May pause."""
    brokers = [each.node_id for each in available_brokers(ours.image)]
    if not brokers or not all(each in ours.reports and ours.reports[each].disks for each in brokers):
        return
    free = [disk.free_bytes for each in brokers for disk in ours.reports[each].disks]
    needed = 0
    most = max(free)
    for topic in sliced(topics):
        here = ours.image.topic_by_name(topic.name)
        factor = max(
            default_factor(context.live.file, context.store.image), min(topic.replication_factor, len(brokers))
        )
        for index in sliced_rows(range(len(topic.leaders))):
            size = theirs.get(topic.leaders[index].node_id, {}).get((topic.name, index), 0)
            replicas = factor
            state = None if here is None else here.partition(index)
            if here is not None and state is not None:
                # What is copied already needs no further space.
                size -= ours.sizes.get(TopicIdPartition(here.topic_id, state.index), 0)
                replicas = len(state.replicas)
            needed += max(0, size) * replicas
            if size > most:
                text = f"has a partition that fits on no disk here, of which the emptiest has {size_text(most)} free"
                found.note("room", text, topic=topic.name)
    if needed > sum(free):
        text = f"the replicas need {size_text(needed)} more, and the disks here have {size_text(sum(free))} free"
        found.note("room", f"{text}, so the copy cannot catch up for a promotion")
