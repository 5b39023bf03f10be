"""DescribeAcls from this broker's image; CreateAcls and DeleteAcls are sent to the controller.

The response to a change is delayed until this broker's own image shows it.
"""

from __future__ import annotations

import asyncio

from raftkafka.broker.access.audit import audit_acls
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.apis.forwarding import forward
from raftkafka.handlers.apis.metadata import APPLY_WAIT_S
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.metadata.decide.acls import describe_acls
from raftkafka.model.api import acls as api
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclBinding
from raftkafka.settings.values import AuthorizerSettings


class AclsHandler:
    def __init__(self, *, store: MetadataStore, channel: ControllerChannel, settings: AuthorizerSettings) -> None:
        self._store = store
        self._channel = channel
        self._enabled = settings.enabled

    def _check_enabled(self) -> None:
        if not self._enabled:
            raise ApiError(ErrorCode.SECURITY_DISABLED, "No Authorizer is configured: set authorizer.class.name")

    def describe(self, context: RequestContext, request: api.DescribeAcls) -> api.DescribeAclsResponse:
        self._check_enabled()
        return describe_acls(self._store.image, request)

    async def create(self, context: RequestContext, request: api.CreateAcls) -> api.CreateAclsResponse:
        self._check_enabled()
        answer = await forward(self._channel, context, request, timeout_ms=request.timeout_ms)
        made = [
            acl
            for acl, each in zip(request.creations, answer.results, strict=True)
            if each.error_code is ErrorCode.NONE
        ]
        await _audit("ACLs created", context, made)
        await self._store.wait_for_each(made, lambda image, acl: acl in image.acls, timeout_s=APPLY_WAIT_S)
        return answer

    async def delete(self, context: RequestContext, request: api.DeleteAcls) -> api.DeleteAclsResponse:
        self._check_enabled()
        answer = await forward(self._channel, context, request, timeout_ms=request.timeout_ms)
        gone = [acl for each in answer.filter_results for acl in each.matching_acls]
        await _audit("ACLs deleted", context, gone)
        await self._store.wait_for_each(gone, lambda image, acl: acl not in image.acls, timeout_s=APPLY_WAIT_S)
        return answer


async def _audit(event: str, context: RequestContext, acls: list[AclBinding]) -> None:
    # The change is made, so it is logged in full even if its client disconnects.
    await asyncio.shield(in_slices(audit_acls, event, context, acls))


def routes(services: Services) -> Routes:
    handler = AclsHandler(store=services.store, channel=services.channel, settings=services.settings.authorizer)
    return {api.DescribeAcls: handler.describe, api.CreateAcls: handler.create, api.DeleteAcls: handler.delete}
