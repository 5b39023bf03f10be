"""How a mirror would differ from its topic at the source, in its configs and its replicas."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.metadata.decide.mirror_replicas import broker_count
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.ports.source import SourceConfig, SourceTopic
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.services.links.controller.metadata.config_translation import mirrored_configs, number_of, untold_configs
from raftkafka.services.links.controller.metadata.tiering import tiering_of
from raftkafka.services.links.controller.metadata.topic_configs import WITHOUT_CONFIGS, holds_up_mirror
from raftkafka.services.links.controller.survey.findings import Findings
from raftkafka.services.links.controller.survey.topics import OLD_FORMAT
from raftkafka.services.links.source_cluster import is_unsupported
from raftkafka.settings.values import NetworkSettings

_BY_HAND: Final = "set them here after the promotion (rk config set)"

_Configs = Mapping[str, SourceConfig]
_ByTopic = Mapping[str, _Configs | ApiError]


async def read(names: Collection[str], controller: LinkController) -> _ByTopic:
    """The configs of these topics at the source. Raises ApiError."""
    return await controller.remote.source.configs(ResourceType.TOPIC, sorted(names))


def examine(
    found: Findings, context: ControllerContext, topics: Sequence[SourceTopic], answer: _ByTopic | ApiError
) -> set[str]:
    """Note the differences, and return the topics that are tiered here. May pause."""
    brokers = broker_count(context.store.image)
    tiered: set[str] = set()
    for topic in sliced(topics):
        theirs = answer if isinstance(answer, ApiError) else answer[topic.name]
        if isinstance(theirs, ApiError):
            _unread(found, topic.name, theirs, is_of_all=theirs is answer)
        elif _configs(found, context, topic.name, theirs):
            tiered.add(topic.name)
        if 0 < brokers < topic.replication_factor:
            least = 0 if isinstance(theirs, ApiError) else number_of(theirs, "min.insync.replicas")
            found.note("replicas", _fewer_replicas(brokers, topic.replication_factor, least), topic=topic.name)
    return tiered


def _unread(found: Findings, name: str, error: ApiError, *, is_of_all: bool) -> None:
    if error.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED or (not is_of_all and holds_up_mirror(error)):
        found.refused(name, error, "DescribeConfigs")
    elif not is_unsupported(error):
        text = f"the source does not tell its configs ({error.code.name}), and a promotion waits for them"
        found.note("config", f"{text}; {WITHOUT_CONFIGS}", topic=name)
    else:
        text = f"the source does not tell its configs ({error.code.name}), so retention, compaction and the limits"
        found.note("config", f"{text} of sizes and timestamps do not follow; {_BY_HAND}", topic=name)


def _configs(found: Findings, context: ControllerContext, name: str, theirs: _Configs) -> bool:
    """Note how the configs of one mirror would differ. Returns whether it would be tiered."""
    others, refusals = mirrored_configs(theirs, context.live.log)
    for refusal in refusals:
        found.note("config", f"a config is left out: {refusal}", topic=name)
    untold = untold_configs(theirs)
    if untold:
        text = f"some configs do not follow, because the source does not tell them: {', '.join(untold)}; {_BY_HAND}"
        found.note("config", text, topic=name)
    tiering, why = tiering_of(context, name, theirs, {}, others)
    if why is not None:
        found.note("config", why, topic=name)
    most = context.live.file.network.request_max_bytes
    # With Kafka's default or more here, a larger request needs a higher limit at the source too, which `limits` reports.
    if most < min(number_of(theirs, "max.message.bytes"), NetworkSettings().request_max_bytes):
        found.note("limits", f"its max.message.bytes exceeds socket.request.max.bytes={most} here", topic=name)
    version = theirs.get("message.format.version")
    if version is not None and version.value.startswith(("0.8", "0.9", "0.10")):
        found.note("format", OLD_FORMAT, topic=name)
    return bool(tiering)


def _fewer_replicas(ours: int, theirs: int, least: int) -> str:
    text = f"has {theirs} replicas at the source, and only {ours} here"
    if least > ours:
        return f"{text}, so acks=all waits for fewer than its min.insync.replicas={least}"
    if least == ours:
        return f"{text}, so with min.insync.replicas={least} one failed node stops its writes"
    return text
