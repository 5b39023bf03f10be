"""Whether the selected topics exist, can be read and can get mirrors. It needs only the required requests."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.decide.sized_defaults import default_factor
from raftkafka.model.api.links import MirrorState
from raftkafka.model.api.offsets import EARLIEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.ports.source import SourceCluster, SourceTopic
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.services.links.controller.survey.findings import Findings

SAMPLE_BYTES: Final = 32 << 10
SAMPLES_AT_ONCE: Final = 128
OLD_FORMAT: Final = (
    "records in a format before Kafka 0.11 cannot be kept byte for byte; they are converted, with the same offsets"
)
_NOWHERE: Final = 1 << 62


async def examine(
    found: Findings, controller: LinkController, cluster: SourceCluster, topics: Sequence[SourceTopic]
) -> None:
    """Note the topics that are missing, conflict with one here, or cannot be read. Raises ApiError."""
    await _absent(found, controller, cluster, topics)
    context = controller.context
    image = context.store.image
    new = [each for each in topics if not decide.has_mirror(image, controller.link.name, each.name)]
    for refusal in (await controller.topics.conflicts(cluster, new, continues_logs=True)).values():
        found.note("topic", refusal.message, refusal.code)

    def compare() -> None:
        for theirs in sliced(new):
            why = decide.why_not_created(image, theirs.name, default_factor(context.live.file, image))
            if why:
                found.note("topic", why.message, why.code, topic=theirs.name)
        for theirs in sliced(topics):
            if any(each.node_id not in cluster.brokers for each in theirs.leaders):
                text = "has a partition without a leader at the source, for which the copy and the promotion wait"
                found.note("promotion", text, topic=theirs.name)

    await in_slices(compare)
    # A fetch beyond the end of a log shows the right to read, and returns no records.
    wanted = {(each.name, 0): (_NOWHERE, 1) for each in topics}
    for (name, _), first in (await controller.remote.source.first_batches(cluster, wanted)).items():
        if isinstance(first, ApiError) and first.code is not ErrorCode.OFFSET_OUT_OF_RANGE:
            found.refused(name, first, "Read")


async def _absent(
    found: Findings, controller: LinkController, cluster: SourceCluster, topics: Sequence[SourceTopic]
) -> None:
    """Note what the operator may expect to follow, but the source does not list or the patterns leave out."""
    mirrors = {each.name: None for each in await controller.mirrors(MirrorState.COPYING)}
    absent = [each for each in dict.fromkeys(controller.selection.named_topics) | mirrors if each not in cluster.topics]
    for each in (await controller.remote.metadata(absent)).topics.values():
        if each.error_code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
            found.refused(each.name, ApiError(each.error_code), "Read")  # it implies Describe
        elif each.name in mirrors:
            text = "is missing at the source, so a promotion is refused; promote it by force, or delete it here"
            found.note("promotion", text, topic=each.name)
        elif "." not in each.name or not topics:
            found.note("topic", "does not exist at the source, and follows once it does", topic=each.name)
    if SCHEMAS_TOPIC in cluster.topics and all(each.name != SCHEMAS_TOPIC for each in topics):
        text = "holds the source's schema registry and is left behind, so the schema ids in copied records stay there"
        found.note("topic", f"{text}; select it with --topics, and do not exclude it", topic=SCHEMAS_TOPIC)
    if not topics and not absent:
        found.note("topic", "no topic that the link's user may describe matches the patterns")


async def examine_formats(
    found: Findings, controller: LinkController, cluster: SourceCluster, topics: Sequence[SourceTopic]
) -> None:
    """Formats only rise, so the oldest batch of a log has its oldest format."""
    partitions = [(each.name, index) for each in topics for index in range(len(each.leaders))]
    starts = await controller.remote.source.offsets(cluster, partitions, EARLIEST)
    partitions.sort(key=lambda each: each[1])  # one partition of each topic first
    for at in range(0, len(partitions), SAMPLES_AT_ONCE):
        some = partitions[at : at + SAMPLES_AT_ONCE]
        wanted = {}
        for partition in some:
            start = starts[partition]
            if isinstance(start, int):
                wanted[partition] = (start, SAMPLE_BYTES)
        for (name, _), first in (await controller.remote.source.first_batches(cluster, wanted)).items():
            if isinstance(first, tuple) and first.is_converted:
                found.note("format", OLD_FORMAT, topic=name)
