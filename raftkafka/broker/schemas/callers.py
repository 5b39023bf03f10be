"""Judges the callers of a registry by the cluster's ACLs; implements `ports.registry.SubjectRights`. Layer 3."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from raftkafka.broker.access.audit import audit, visitor
from raftkafka.broker.authorization.authorizer import Authorizer
from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.topics import SCHEMAS_TOPIC, SUBJECT_PREFIX
from raftkafka.ports.registry import Registry


@frozen
class Callers:
    """`is_current`: whether the node has read the ACLs that were there when it started."""

    registry: Registry
    authorizer: Authorizer | None
    is_current: Callable[[], bool]

    async def ask(self, context: RequestContext, request: AskRegistry) -> AskRegistryResponse:
        """Raises ApiError."""
        if request.user is not None:
            if not context.is_node:
                raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "only a node may ask in the name of a user")
            context = visitor(context.listener, request.host, request.user)
        if self.authorizer is not None and not self.is_current():
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, "this node has not read the ACLs yet")
        api = f"{request.method} {request.target.partition('?')[0]}"
        # A copy, because later requests change the context of a connection.
        return await self.registry.answer(
            request, _Rights(authorizer=self.authorizer, context=replace(context), api=api)
        )


@frozen
class _Rights:
    authorizer: Authorizer | None
    context: RequestContext
    api: str

    @property
    def user(self) -> str:
        return self.context.principal

    @property
    def host(self) -> str:
        return self.context.client_host

    def may(self, operation: AclOperation, subject: str) -> bool:
        authorizer = self.authorizer
        return authorizer is None or authorizer.allows(self.context, operation, AclResourceType.TOPIC, _name(subject))

    def admits(self, operation: AclOperation, subject: str) -> bool:
        if self.authorizer is None or self.may(operation, subject):
            return True
        self.authorizer.refused(self.context, operation, AclResourceType.TOPIC, _name(subject), api=self.api)
        return False

    def note_change(self) -> None:
        if self.authorizer is not None:
            audit("schemas changed", self.context, api=self.api)


def _name(subject: str) -> str:
    return SUBJECT_PREFIX + subject if subject else SCHEMAS_TOPIC
