"""DescribeUserScramCredentials and CheckPasswords from this broker's image; changes are sent to the controller.

The response to a change is delayed until this broker's own image shows it, so that the user can log in here.
"""

from __future__ import annotations

import hmac

from raftkafka.broker.access.audit import audit
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.handlers.apis.forwarding import forward
from raftkafka.handlers.apis.metadata import APPLY_WAIT_S
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.metadata.decide.users import describe_users
from raftkafka.metadata.image import Image
from raftkafka.model.api import scram as api
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import CredentialKey, ScramMechanism
from raftkafka.model.slices import sliced
from raftkafka.security.scram import password_proof


class UsersHandler:
    def __init__(self, *, store: MetadataStore, channel: ControllerChannel) -> None:
        self._store = store
        self._channel = channel

    def describe(
        self, context: RequestContext, request: api.DescribeUserScramCredentials
    ) -> api.DescribeUserScramCredentialsResponse:
        return describe_users(self._store.image, request)

    def check(self, context: RequestContext, request: api.CheckPasswords) -> api.CheckPasswordsResponse:
        image = self._store.image
        return api.CheckPasswordsResponse(results=tuple([checked(image, each) for each in sliced(request.proofs)]))

    async def alter(
        self, context: RequestContext, request: api.AlterUserScramCredentials
    ) -> api.AlterUserScramCredentialsResponse:
        answer = await forward(self._channel, context, request, timeout_ms=request.timeout_ms)
        made = {each.user for each in answer.results if each.error_code is ErrorCode.NONE}
        if made:
            changed = {each.name for each in request.upsertions}
            audit("credentials changed", context, set=sorted(made & changed), deleted=sorted(made - changed))
        changes: list[api.ScramDeletion | api.ScramUpsertion] = [*request.deletions, *request.upsertions]
        await self._store.wait_for_each((each for each in changes if each.name in made), _shows, timeout_s=APPLY_WAIT_S)
        return answer


def checked(image: Image, asked: api.PasswordProof) -> api.CheckedPassword:
    known = image.credentials.get(CredentialKey(asked.name, asked.mechanism))
    if known is None:
        return api.CheckedPassword()
    matches = hmac.compare_digest(asked.proof, password_proof(ScramMechanism(asked.mechanism), known))
    return api.CheckedPassword(salt=known.salt, iterations=known.iterations, matches=matches)


def _shows(image: Image, change: api.ScramDeletion | api.ScramUpsertion) -> bool:
    known = image.credentials.get(CredentialKey(change.name, change.mechanism))
    return known is None if isinstance(change, api.ScramDeletion) else known is not None and known.salt == change.salt


def routes(services: Services) -> Routes:
    handler = UsersHandler(store=services.store, channel=services.channel)
    return {
        api.DescribeUserScramCredentials: handler.describe,
        api.CheckPasswords: handler.check,
        api.AlterUserScramCredentials: handler.alter,
    }
