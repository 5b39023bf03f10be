"""Refuses requests for delegation tokens, as Apache Kafka does without `delegation.token.secret.key`."""

from __future__ import annotations

from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.delegation_tokens import DescribeDelegationToken, DescribeDelegationTokenResponse
from raftkafka.model.context import ANONYMOUS, RequestContext
from raftkafka.model.errors import ErrorCode


def refuse(context: RequestContext, request: DescribeDelegationToken) -> DescribeDelegationTokenResponse:
    code = ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED
    if context.principal == ANONYMOUS:
        code = ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
    return DescribeDelegationTokenResponse(error_code=code, requester=context.principal)


def routes(services: Services) -> Routes:
    return {DescribeDelegationToken: refuse}
