"""Refuses the requests that would harm a topic with the cluster's own state. `metadata.protected_topics` has the rules.

It judges the commands that a request leads to. The caller does not count: a node's own request looks like a forwarded one.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from raftkafka.broker.responses.partial_refusals import Proceed, refuse_rows
from raftkafka.metadata.commands import effects_of
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.metadata.protected_topics import harm_of, protected_topics
from raftkafka.model.api.configs import IncrementalAlterConfigs
from raftkafka.model.api.partitions import CreatePartitions
from raftkafka.model.api.topics import CreateTopics, DeleteTopics
from raftkafka.model.api.znodes import ChangeZnodes
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.model.topics import INTERNAL_TOPICS

_TOPIC_FIELDS: Final[dict[type, tuple[str, ...]]] = {
    CreateTopics: ("name",),
    CreatePartitions: ("name",),
    DeleteTopics: ("name", "topic_id"),
    IncrementalAlterConfigs: ("resource_name",),
}
"""The fields with which a row of the request names its topic."""


class TopicsProtection:
    """The `controller.Protection` of the internal topics, and of `_schemas` on a node that runs a schema registry."""

    def __init__(self, *, has_registry: bool) -> None:
        self._topics = protected_topics(has_registry=has_registry)
        self.applies_before_forwarding = has_registry  # the controller may run no registry

    def concerns(self, image: Image, request: Any) -> bool:
        """Whether the request names a protected topic. May pause."""
        topics = self._protected_from(request)
        if isinstance(request, ChangeZnodes):
            operations = getattr(request.change, "operations", [request.change])
            return any(name in each.path for each in sliced(operations) for name in topics)
        if (keys := _TOPIC_FIELDS.get(type(request))) is None:
            return False
        names = {*topics, *[image.topic_ids[each] for each in topics if each in image.topic_ids]}
        return any(
            getattr(row, key) in names for key in keys for row in sliced(getattr(request, request.facts.rows.asked))
        )

    def without_harm(
        self,
        caller: RequestContext | None,
        image: Image,
        decide: Callable[[Image, Any], Decision],
        proceed: Proceed,
        request: Any,
    ) -> Any:
        """What `proceed` returns for the harmless rows, with the refusals added. Raises ApiError for a change of znodes."""
        topics = self._protected_from(request)

        def why_not(asked: Any) -> str | None:
            harms = (harm_of(image, each, topics) for each in effects_of(decide(image, asked).commands))
            return next((each.message for each in harms if each is not None), None)

        if isinstance(request, ChangeZnodes):
            if why := why_not(request):
                raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, why)
            return proceed(request)

        def refusal(row: Any, code: ErrorCode = ErrorCode.NONE) -> Any:
            alone = type(request)(**{request.facts.rows.asked: (row,)})
            why = why_not(alone) if self.concerns(image, alone) else None
            return why and request.refused_row(row, code, why)

        codes = ErrorCode.POLICY_VIOLATION, ErrorCode.NONE
        return refuse_rows(request, proceed, lambda row: codes[refusal(row) is None], refusal)

    def _protected_from(self, request: Any) -> frozenset[str]:
        # Only nodes can ask to create an internal topic, and their settings decide its configs.
        if isinstance(request, CreateTopics) or (isinstance(request, DeleteTopics) and request.allows_internal):
            return self._topics - INTERNAL_TOPICS
        return self._topics
