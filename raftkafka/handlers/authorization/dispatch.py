"""Passes only the authorized parts of a request to its handler."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.responses.pending import Outcome, Pending
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.handlers.authorization.rules import Access, at_controller, in_handler, unrestricted
from raftkafka.handlers.authorization.table import CONTROLLER_RULES, RULES
from raftkafka.handlers.requests.services import Routes
from raftkafka.model.api import Request, Response, name_of
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode, InvariantViolationError
from raftkafka.model.ids import NO_NODE
from raftkafka.settings.values import Settings

NOT_READY: Final = "this broker has not read the metadata yet"
LOOK_S: Final = 0.01
METADATA_WAIT_S: Final = 10.0
"""How long a request waits for a newly started node to load the ACLs."""
_DEFAULTS: Final = Settings()


def _has_rules(kind: type[Request]) -> bool:
    return kind in RULES and (RULES[kind] is not at_controller or kind in CONTROLLER_RULES)


async def wait_for_acls(is_current: Callable[[], bool]) -> None:
    """Raises ApiError after METADATA_WAIT_S."""
    until = asyncio.get_running_loop().time() + METADATA_WAIT_S
    while not is_current():
        if asyncio.get_running_loop().time() >= until:
            raise ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, NOT_READY)
        await sleep(LOOK_S)


class AuthorizedDispatch:
    """Raises InvariantViolationError for an API that has no rule.

    `is_current`: whether the node has read all metadata that was there when it started. Earlier it would refuse clients that have rights, or
    admit some whose rights were removed. It must stay true once it is.
    """

    def __init__(
        self,
        dispatch: Callable[[RequestContext, Request], Outcome],
        *,
        routes: Routes,
        authorizer: Authorizer,
        store: MetadataStore,
        is_current: Callable[[], bool],
        settings: Settings = _DEFAULTS,
    ) -> None:
        missing = [name_of(each) for each in routes if not _has_rules(each)]
        if missing:
            raise InvariantViolationError(
                f"in handlers/authorization/table.py, these APIs have no authorization rule: {', '.join(missing)}"
            )
        self._dispatch = dispatch
        self._authorizer = authorizer
        self._store = store
        self._settings = settings
        self._is_current = is_current
        self._was_current = False
        self._rules = {request: (name_of(request), rule) for request, rule in RULES.items()}

    def __call__(self, context: RequestContext, request: Request) -> Outcome:
        if context.node_id != NO_NODE:
            return self._dispatch(context, request)
        try:
            api, rule = self._rules[type(request)]
        except KeyError:
            raise ApiError(ErrorCode.UNSUPPORTED_VERSION, f"{type(request).__name__} is not served here") from None
        if not self._was_current:
            self._was_current = self._is_current()
            if (
                not self._was_current
                and rule not in (unrestricted, in_handler)
                and not self._authorizer.is_super_user(context)
            ):
                return self._later(context, request)
        access = Access(
            authorizer=self._authorizer, image=self._store.image, settings=self._settings, context=context, api=api
        )
        return rule(access, request, partial(self._dispatch, context))

    def _later(self, context: RequestContext, request: Request) -> Pending[Response]:
        # A copy, because later requests change the context of the connection.
        return Pending.of(self._once_current(replace(context), request))

    async def _once_current(self, context: RequestContext, request: Request) -> Response:
        await wait_for_acls(self._is_current)
        outcome = await in_slices(self, context, request)
        assert outcome is not None, "only Produce has no answer"
        return await outcome.sliced_result() if isinstance(outcome, Pending) else outcome
