"""The rights in force on this broker, from the ACLs in the metadata."""

from __future__ import annotations

from collections.abc import Callable
from copy import copy
from itertools import compress
from typing import Final

from raftkafka.broker.access.audit import Refusals
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.context import RequestContext
from raftkafka.model.ids import NO_NODE, NodeId, TopicId
from raftkafka.model.rights import CLUSTER_NAME, OPERATIONS_OF, USER_PREFIX, AclOperation, AclResourceType
from raftkafka.model.shared import Memo, Shared, map_once
from raftkafka.model.users import spellings_of
from raftkafka.security.acls import Caller, Rights
from raftkafka.settings.values import AuthorizerSettings

DECISIONS_MAX: Final = 100_000
"""The number of cached decisions. Clients repeat the same requests, and one request may name every topic."""
TEST_WEIGHT: Final = 20
"""The test for one caller and operation takes the memory of so many decisions."""
CACHED_NAME_MAX_CHARS: Final = 255
LISTINGS_MAX: Final = 128
"""The number of cached lists of visible topics."""


class Authorizer:
    """Follows the ACLs of the image in `store`."""

    def __init__(self, *, settings: AuthorizerSettings, store: MetadataStore, now: Callable[[], float]) -> None:
        self._settings = settings
        self._now = now
        self._refusals = Refusals()
        self.generation = 0
        """Counts the changes of the ACLs."""
        self._adopt(store.image)
        store.subscribe(self._on_change)

    def _adopt(self, image: Image) -> None:
        self.generation += 1
        self._acls = image.acls
        self._rights = Rights(
            image.acls, super_users=self._settings.super_users, allow_without_acls=self._settings.allow_without_acls
        )
        self._decisions: dict[tuple[tuple[str, ...], str, int, int], tuple[dict[str, bool], Callable[[str], bool]]] = {}
        """For each caller, operation and resource type: the decisions by name, and the test that makes them."""
        self._weight = 0
        self._listed: tuple[TopicMetadata, ...] = ()
        self._visible: Memo = {}

    def _on_change(self, image: Image, changes: Changes) -> None:
        if image.acls is not self._acls:
            self._adopt(image)

    def at(self, image: Image) -> Authorizer:
        """The rights in `image`, which may hold changes that are decided but not yet committed."""
        if image.acls is self._acls:
            return self
        ahead = copy(self)
        ahead._adopt(image)
        return ahead

    def allows(self, context: RequestContext, operation: int, resource_type: int, name: str) -> bool:
        """Nodes of the cluster may do everything."""
        if context.node_id != NO_NODE:
            return True
        key = (spellings_of(context.principal), context.client_host, operation, resource_type)
        known = self._decisions.get(key)
        if known is not None and name in known[0]:
            return known[0][name]
        if self._weight >= DECISIONS_MAX:
            self._decisions, self._weight, known = {}, 0, None
        if known is None:
            known = self._decisions[key] = {}, self._rights.test_for(caller_of(context), operation, resource_type)
            self._weight += TEST_WEIGHT
        decisions, test = known
        decision = test(name)
        if len(name) <= CACHED_NAME_MAX_CHARS:
            decisions[name] = decision
            self._weight += 1
        return decision

    def visible_topics(self, context: RequestContext, topics: tuple[TopicMetadata, ...]) -> tuple[TopicMetadata, ...]:
        """The topics that the caller may describe. Callers with equal rights share the result. May pause."""
        rights, caller = self._rights, caller_of(context)
        if context.is_node or rights.is_super_user(caller):
            return topics
        if topics is not self._listed or len(self._visible) >= LISTINGS_MAX:
            self._listed, self._visible = topics, {}
        memo = self._visible
        if caller not in memo:
            grants = rights.grants(caller, AclOperation.DESCRIBE, AclResourceType.TOPIC)
            allows = rights.test_of(grants)

            def chosen(verdicts: list[bool]) -> tuple[TopicMetadata, ...]:
                return topics if all(verdicts) else Shared(compress(topics, verdicts))

            memo[caller] = map_once(memo, grants, topics, lambda topic: allows(topic.name), chosen)
        visible: tuple[TopicMetadata, ...] = memo[caller]
        return visible

    def is_super_user(self, context: RequestContext) -> bool:
        """Depends only on the settings, not on the metadata."""
        return self._rights.is_super_user(caller_of(context))

    def allows_on_any(self, context: RequestContext, operation: int, resource_type: int) -> bool:
        return context.is_node or self._rights.allows_on_any(caller_of(context), operation, resource_type)

    def refused(self, context: RequestContext, operation: int, resource_type: int, name: str, *, api: str) -> None:
        """Write the refusal to the audit log."""
        self._refusals.note(
            context,
            self._now(),
            operation=AclOperation(operation).name,
            resource_type=AclResourceType(resource_type).name,
            resource_name=name,
            api=api,
        )


def caller_of(context: RequestContext) -> Caller:
    principal, *aliases = [f"{USER_PREFIX}{each}" for each in spellings_of(context.principal)]
    return Caller(principal=principal, host=context.client_host, aliases=tuple(aliases))


class Latched:
    """Stays true after `condition` has been true once."""

    def __init__(self, condition: Callable[[], bool]) -> None:
        self._condition = condition
        self._was_true = False

    def __call__(self) -> bool:
        if not self._was_true:
            self._was_true = self._condition()
        return self._was_true


class CallerNames:
    """The topics as one Kafka client may see them; implements `wire.kafka.api.TopicNames`."""

    def __init__(self, store: MetadataStore, authorizer: Authorizer, context: RequestContext) -> None:
        self._store = store
        self._authorizer = authorizer
        self._context = context

    @property
    def feature_level(self) -> int:
        return self._store.feature_level

    def topic_id(self, name: str) -> TopicId | None:
        return self._store.topic_id(name)

    def topic_name(self, topic_id: TopicId) -> str | None:
        return self._store.topic_name(topic_id)

    def address(self, node_id: NodeId, listener: str) -> tuple[str, int, str | None] | None:
        return self._store.address(node_id, listener)

    def allowed(self, resource_type: AclResourceType, name: str = CLUSTER_NAME) -> int:
        """The operations that the client may carry out, as Kafka's bit field."""

        def may(operation: int) -> bool:
            return self._authorizer.allows(self._context, operation, resource_type, name)

        if resource_type is AclResourceType.CLUSTER and not may(AclOperation.DESCRIBE):
            return 0
        return sum([1 << each for each in OPERATIONS_OF[resource_type] if may(each)])
