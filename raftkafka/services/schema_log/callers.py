"""Judges the callers of a registry by the cluster's ACLs; implements `ports.registry.SubjectRights`."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from raftkafka.broker.access.audit import audit, visitor
from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.topics import SCHEMAS_TOPIC, SUBJECT_PREFIX
from raftkafka.ports.registry import Registry


@frozen
class Callers:
    """The entrance of a registry: it gives each request the ACLs of the user who has sent it."""

    registry: Registry
    authorizer: Authorizer | None
    """None if the cluster has no ACLs. Every caller may then do everything."""
    is_current: Callable[[], bool]
    """Whether the node has read the ACLs that were there when it started."""

    async def ask(self, context: RequestContext, request: AskRegistry) -> AskRegistryResponse:
        """Answer a client's request, or one that another node has passed on for its user. Raises ApiError."""
        if request.user is not None:
            if not context.is_node:
                raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "only a node may ask in the name of a user")
            context = visitor(context.listener, request.host, request.user)
        if self.authorizer is not None and not self.is_current():
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, "this node has not read the ACLs yet")
        path = request.target.partition("?")[0]
        # The context is copied, because later requests change the context of a connection.
        rights = _Rights(authorizer=self.authorizer, context=replace(context), api=f"{request.method} {path}")
        return await self.registry.answer(request, rights)


@frozen
class _Rights:
    """What the user of one request may do. The ACLs of a subject are those of a topic name, see `_name`."""

    authorizer: Authorizer | None
    context: RequestContext
    api: str
    """The request's method and path, for the audit log."""

    @property
    def user(self) -> str:
        return self.context.principal

    @property
    def host(self) -> str:
        return self.context.client_host

    def may(self, operation: AclOperation, subject: str) -> bool:
        """Whether the operation is allowed. A denial leaves no trace, so this serves to filter lists."""
        if self.authorizer is None:
            return True
        return self.authorizer.allows(self.context, operation, AclResourceType.TOPIC, _name(subject))

    def admits(self, operation: AclOperation, subject: str) -> bool:
        """Like `may`, but a denial is audited."""
        if self.authorizer is None or self.may(operation, subject):
            return True
        self.authorizer.refused(self.context, operation, AclResourceType.TOPIC, _name(subject), api=self.api)
        return False

    def note_change(self) -> None:
        if self.authorizer is not None:
            audit("schemas changed", self.context, api=self.api)


def _name(subject: str) -> str:
    """The topic name whose ACLs apply to a subject. The empty subject stands for the whole registry."""
    if not subject:
        return SCHEMAS_TOPIC
    return SUBJECT_PREFIX + subject
