"""Refuses the changes that would make `_schemas` lose or refuse schemas.

It judges the commands that a request leads to. The caller does not count: a node's own request looks like a forwarded one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, Final

from raftkafka.broker.responses.partial_refusals import Proceed, refuse_rows
from raftkafka.metadata import commands
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.metadata.topic_configs import kept_for_schemas, why_not_for_schemas
from raftkafka.model.api.configs import IncrementalAlterConfigs
from raftkafka.model.api.links import MirrorState
from raftkafka.model.api.partitions import CreatePartitions
from raftkafka.model.api.topics import CreateTopics, DeleteTopics
from raftkafka.model.api.znodes import ChangeZnodes
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.model.topics import SCHEMAS_TOPIC

_TOPIC_FIELDS: Final[dict[type, tuple[str, ...]]] = {
    CreateTopics: ("name",),
    CreatePartitions: ("name",),
    DeleteTopics: ("name", "topic_id"),
    IncrementalAlterConfigs: ("resource_name",),
}
"""The fields with which a row of the request names its topic."""


class SchemasProtection:
    """The `controller.Protection` of a node that runs a schema registry."""

    def concerns(self, image: Image, request: Any) -> bool:
        """Whether the request names `_schemas`. May pause."""
        if isinstance(request, ChangeZnodes):
            return any(
                SCHEMAS_TOPIC in each.path for each in sliced(getattr(request.change, "operations", [request.change]))
            )
        keys = _TOPIC_FIELDS.get(type(request), ())
        names = SCHEMAS_TOPIC, image.topic_ids.get(SCHEMAS_TOPIC, SCHEMAS_TOPIC)
        return any(
            getattr(row, key) in names for key in keys for row in sliced(getattr(request, request.facts.rows.asked))
        )

    def without_harm(
        self, image: Image, decide: Callable[[Image, Any], Decision], proceed: Proceed, request: Any
    ) -> Any:
        """What `proceed` returns for the harmless rows, with the refusals added. Raises ApiError for a change of znodes."""
        if isinstance(request, ChangeZnodes):
            if why := _why_not(image, decide(image, request).commands):
                raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, kept_for_schemas(why).message)
            return proceed(request)

        def refusal(row: Any, code: ErrorCode = ErrorCode.NONE) -> Any:
            alone = type(request)(**{request.facts.rows.asked: (row,)})
            why = _why_not(image, decide(image, alone).commands) if self.concerns(image, alone) else None
            return why and request.refused_row(row, code, kept_for_schemas(why).message)

        codes = ErrorCode.POLICY_VIOLATION, ErrorCode.NONE
        return refuse_rows(request, proceed, lambda row: codes[refusal(row) is None], refusal)


def _why_not(image: Image, changes: Iterable[commands.Command]) -> str | None:
    topic, why = image.topic_by_name(SCHEMAS_TOPIC), None
    for each in changes:
        if isinstance(each, commands.ChangeKafkaNodes):
            why = _why_not(image, each.effects)
        elif isinstance(each, commands.CreateTopic) and each.name == SCHEMAS_TOPIC:
            configs = {"cleanup.policy": None, **each.configs}
            why = "it must have one partition" if len(each.partitions) > 1 else why_not_for_schemas(configs)
        elif topic is None or getattr(each, "topic_id", None) != topic.topic_id:
            continue
        elif isinstance(each, commands.AlterTopicConfigs):
            why = why_not_for_schemas({key: it for key, it in each.configs.items() if topic.configs.get(key) != it})
        elif isinstance(each, commands.AddPartitions):
            why = "it must have one partition"
        elif isinstance(each, commands.DeleteTopic):
            # A link mends a broken copy only by copying it again.
            mirror = topic.mirror if topic.is_mirrored else None
            is_broken = mirror is not None and (mirror.state is MirrorState.STOPPED or mirror.misses_tombstones)
            why = None if is_broken else "it cannot be deleted, except by `rk schema delete-all`"
        if why is not None:
            break
    return why
