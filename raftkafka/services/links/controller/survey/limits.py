"""Which settings of the source's brokers allow more than ours do. Broker configs do not follow.

Only settings whose default here is at least that of every release of Kafka are compared, so two clusters with their
defaults give no finding.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.errors import ApiError
from raftkafka.ports.source import SourceConfig
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.services.links.controller.metadata.config_translation import number_of
from raftkafka.services.links.controller.survey.findings import Findings
from raftkafka.settings.keys import BY_NAME, consumer_groups
from raftkafka.settings.keys.key import MINUTE_MS
from raftkafka.settings.parsers import split_list
from raftkafka.settings.values import Settings

_Configs = Mapping[str, SourceConfig]

_MAXIMA: Final[Mapping[str, Mapping[str, str]]] = {
    "": {
        "transaction.max.timeout.ms": "a producer with a longer transaction.timeout.ms cannot start",
        "transactional.id.expiration.ms": "an idle transactional producer is forgotten sooner",
        "producer.id.expiration.ms": "an idle idempotent producer is forgotten sooner",
        "group.max.session.timeout.ms": "a consumer with a longer session.timeout.ms cannot join",
        "group.max.size": "a larger group refuses members",
        "offsets.retention.minutes": "an idle group loses its offsets sooner",
        "offset.metadata.max.bytes": "a commit with more metadata fails",
        "socket.request.max.bytes": "a larger request is refused",
        "message.max.bytes": "mirrors keep their limit, but a topic that is created here refuses larger batches",
        "num.partitions": "a topic that is created here without a number of partitions gets fewer",
    },
    "consumer": {
        "group.consumer.session.timeout.ms": "a silent member is removed sooner",
        "group.consumer.max.size": "a larger group refuses members",
    },
    "share": {
        "group.share.session.timeout.ms": "a silent member is removed sooner",
        "group.share.max.size": "a larger group refuses members",
        "group.share.max.share.sessions": "a broker serves fewer members",
        "group.share.record.lock.duration.ms": "a slow member loses its records sooner",
        "group.share.delivery.count.limit": "a record is given up sooner",
        "group.share.partition.max.record.locks": "fewer records are in flight",
    },
}
"""What follows from a lower value here, by the kind of group that it concerns."""


async def read(node_id: int, controller: LinkController) -> _Configs:
    """The configs of the broker at which `controller` begins. Raises ApiError."""
    [theirs] = (await controller.remote.source.configs(ResourceType.BROKER, [str(node_id)])).values()
    if isinstance(theirs, ApiError):
        raise theirs
    return theirs


def examine(found: Findings, context: ControllerContext, theirs: _Configs, *, kinds: Collection[str]) -> None:
    """`kinds` are those of the source's groups."""
    ours = replace(context.live.file, log=context.live.log)
    for name, value, effect in (*_numbers(theirs, ours, kinds), *_switches(theirs, ours, kinds)):
        found.note("limits", f"{name} is {theirs[name].value[:200]} at the source and {value} here, so {effect}")
    refuses_all = ours.authorizer.enabled and not ours.authorizer.allow_without_acls and not context.store.image.acls
    if refuses_all and _text(theirs, "authorizer.class.name") == "":
        found.note("limits", "the source has no authorizer and this cluster has one, so applications need ACLs here")


def _numbers(theirs: _Configs, ours: Settings, kinds: Collection[str]) -> Iterator[tuple[str, object, str]]:
    """The name, our value and the effect of each limit that is tighter here."""
    for kind in ("", *kinds):
        for name, effect in _MAXIMA.get(kind, {}).items():
            value = BY_NAME[name].value_in(ours) // (MINUTE_MS if name.endswith(".minutes") else 1)
            if number_of(theirs, name) > value:
                yield name, value, effect
    name = "group.min.session.timeout.ms"
    least = ours.groups.min_session_timeout_ms
    if name in theirs and number_of(theirs, name) < least:
        yield name, least, "a consumer with a shorter session.timeout.ms cannot join"


def _switches(theirs: _Configs, ours: Settings, kinds: Collection[str]) -> Iterator[tuple[str, object, str]]:
    """The same for what the source allows and this cluster does not."""
    authorizer = ours.authorizer
    for name, is_on, effect in (
        ("auto.create.topics.enable", ours.auto_create_topics_enable, "a client that relies on it finds no topic"),
        ("delete.topic.enable", ours.delete_topic_enable, "an application cannot delete its topics"),
        ("transaction.two.phase.commit.enable", False, "a producer that needs it cannot start"),
        (
            "allow.everyone.if.no.acl.found",
            authorizer.allow_without_acls or not authorizer.enabled,
            "clients are refused where no ACL exists",
        ),
    ):
        if _text(theirs, name) == "true" and not is_on:
            yield name, "false", effect
    named = {each.strip() for each in (_text(theirs, "super.users") or "").split(";")} - {""}
    if authorizer.enabled and not named <= set(authorizer.super_users):
        yield "super.users", ";".join(authorizer.super_users) or "empty", "the others need ACLs here"
    assignors = ours.groups.consumer.assignors
    listed = split_list(_text(theirs, "group.consumer.assignors") or "") if "consumer" in kinds else ()
    if any(not _has_assignor(each, assignors) for each in listed):
        yield "group.consumer.assignors", ",".join(assignors), "a consumer that asks for another one cannot join"


def _has_assignor(name: str, ours: Collection[str]) -> bool:
    try:
        return consumer_groups.assignors(name)[0] in ours
    except ValueError:
        return False


def _text(configs: _Configs, name: str) -> str | None:
    return configs[name].value.strip() if name in configs else None
