"""The rights in force on this broker, from the ACLs in the metadata. Layer 3."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from typing import Final

from raftkafka.broker.audit import Refusals
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NodeId, TopicId
from raftkafka.model.rights import CLUSTER_NAME, OPERATIONS_OF, USER_PREFIX, AclOperation, AclResourceType
from raftkafka.model.settings.values import AuthorizerSettings
from raftkafka.model.users import spellings_of
from raftkafka.security.acls import Caller, Rights

DECISIONS_MAX: Final = 10_000
"""The number of cached decisions. Clients repeat the same requests."""
SESSIONS_MAX: Final = 10_000


Owner = tuple[str, str, int]
"""Principal and host of a client, and the generation of the ACLs."""


class FetchSessionOwners:
    """The owner of each fetch session."""

    def __init__(self) -> None:
        self._owners: OrderedDict[int, Owner] = OrderedDict()

    def note(self, session_id: int, owner: Owner) -> None:
        self._owners[session_id] = owner
        if len(self._owners) > SESSIONS_MAX:
            self._owners.popitem(last=False)

    def get(self, session_id: int) -> Owner | None:
        return self._owners.get(session_id)


class Authorizer:
    """`generation` rises whenever an ACL changes."""

    def __init__(self, *, settings: AuthorizerSettings, store: MetadataStore, now: Callable[[], float]) -> None:
        self._settings = settings
        self._now = now
        self._refusals = Refusals()
        self._decisions: dict[tuple[tuple[str, ...], str, int, int, str], bool] = {}
        self.generation = 0
        self.fetch_sessions = FetchSessionOwners()
        self._rights = self._of(store.image)
        store.subscribe(self._on_change)

    def _of(self, image: Image) -> Rights:
        return Rights(
            image.acls,
            super_users=self._settings.super_users,
            allow_without_acls=self._settings.allow_without_acls,
        )

    def _on_change(self, image: Image, changes: Changes) -> None:
        if changes.acls:
            self._rights = self._of(image)
            self._decisions.clear()
            self.generation += 1

    def allows(self, context: RequestContext, operation: int, resource_type: int, name: str) -> bool:
        """Nodes of the cluster may do everything."""
        if context.is_node:
            return True
        key = (spellings_of(context.principal), context.client_host, operation, resource_type, name)
        decision = self._decisions.get(key)
        if decision is None:
            if len(self._decisions) >= DECISIONS_MAX:
                self._decisions.clear()
            decision = self._rights.allows(caller_of(context), operation, resource_type, name)
            self._decisions[key] = decision
        return decision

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

    def __init__(
        self, store: MetadataStore, authorizer: Authorizer, is_current: Callable[[], bool], context: RequestContext
    ) -> None:
        self._store = store
        self._is_current = is_current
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

    def why_missing(self, name: str, operation: int) -> ErrorCode:
        """Hides from unauthorized clients whether the topic exists. Until the node has read the metadata, clients get a
        retriable error.
        """
        if not self._is_current() or self._authorizer.allows(self._context, operation, AclResourceType.TOPIC, name):
            return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return ErrorCode.TOPIC_AUTHORIZATION_FAILED

    def allowed(self, resource_type: AclResourceType, name: str = CLUSTER_NAME) -> int:
        """The operations that the client may carry out, as Kafka's bit field."""

        def may(operation: int) -> bool:
            return self._authorizer.allows(self._context, operation, resource_type, name)

        if not may(AclOperation.DESCRIBE):
            return 0
        return sum([1 << each for each in OPERATIONS_OF[resource_type] if may(each)])
