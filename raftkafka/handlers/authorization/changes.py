"""Checks the rights to a change of the metadata against the image on which the change is decided.

Invariant: no other change, of a topic or of an ACL, comes between the check and the decision.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.handlers.authorization.rules import Access
from raftkafka.handlers.authorization.table import CONTROLLER_RULES
from raftkafka.metadata.image import Image
from raftkafka.model.api import Request, name_of
from raftkafka.model.api.facts import SentBy
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.settings.values import Settings


class ChangeRights:
    """Implements `controller.Guard`."""

    def __init__(self, *, authorizer: Authorizer, settings: Settings) -> None:
        self._authorizer = authorizer
        self._settings = settings

    def __call__(self, caller: RequestContext, image: Image, request: Request, proceed: Callable[[Any], Any]) -> Any:
        api, rule = name_of(type(request)), CONTROLLER_RULES.get(type(request))
        if rule is None or request.facts.sent_by is SentBy.NODES:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"{api} cannot be forwarded for a client")
        authorizer = self._authorizer.at(image)
        access = Access(authorizer=authorizer, image=image, settings=self._settings, context=caller, api=api)
        return rule(access, request, proceed)
