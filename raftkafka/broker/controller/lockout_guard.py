"""Refuses the requests that would lock out the last administrator.

A request is refused as a whole, because no single row need be at fault.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from raftkafka.broker.controller.administrators import Administrators
from raftkafka.broker.responses.partial_refusals import Proceed
from raftkafka.metadata import commands
from raftkafka.metadata.apply import apply_all
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.metadata.quotas import REQUEST_PERCENTAGE, REQUEST_PERCENTAGE_MIN
from raftkafka.model.api.acls import CreateAcls, DeleteAcls
from raftkafka.model.api.quotas import AlterClientQuotas
from raftkafka.model.api.scram import AlterUserScramCredentials
from raftkafka.model.api.znodes import ChangeZnodes
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import RaftIndex
from raftkafka.model.rights import LOCKOUT, AclResourceType
from raftkafka.model.slices import sliced
from raftkafka.settings.values import Settings


class LockoutProtection:
    """The `controller.Protection` of the last administrator."""

    def __init__(self, settings: Settings) -> None:
        self._administrators = Administrators(settings)
        # Without an authorizer, a forwarded request does not tell the controller its caller.
        self.applies_before_forwarding = not settings.authorizer.enabled

    def concerns(self, image: Image, request: Any) -> bool:
        """May pause."""
        match request:
            case ChangeZnodes(change=change):
                paths = [each.path for each in sliced(getattr(change, "operations", [change]))]
                return any(each.startswith(("/config/users/", "/config/clients/")) for each in paths)
            case AlterUserScramCredentials():
                return bool(request.deletions) and not request.allows_lockout
            case CreateAcls() | DeleteAcls() | AlterClientQuotas():
                return not request.allows_lockout
        return False

    def without_harm(
        self,
        caller: RequestContext | None,
        image: Image,
        decide: Callable[[Image, Any], Decision],
        proceed: Proceed,
        request: Any,
    ) -> Any:
        """What `proceed` returns, or the refusal. Raises ApiError for a change of znodes."""
        changes = [each for each in sliced(commands.effects_of(decide(image, request).commands)) if _matters(each)]
        if not changes:
            return proceed(request)
        if not self._administrators.lose_the_last(image, apply_all(image, RaftIndex(0), changes).image, caller):
            return proceed(request)
        message = f"{LOCKOUT}: {_remedy(changes[0])}"
        if isinstance(request, ChangeZnodes):
            raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, message)
        return request.refusal(ErrorCode.POLICY_VIOLATION, message)


def _matters(command: commands.Command) -> bool:
    if isinstance(command, commands.AddAcl | commands.RemoveAcl):
        return command.acl.resource_type == AclResourceType.CLUSTER
    if isinstance(command, commands.AlterClientQuotas):
        return REQUEST_PERCENTAGE in command.quotas
    return isinstance(command, commands.SetScramCredential | commands.SetIpRate)


def _remedy(command: commands.Command) -> str:
    if isinstance(command, commands.SetScramCredential):
        return "no user that may alter the cluster could log in. First create another one."
    if isinstance(command, commands.AddAcl | commands.RemoveAcl):
        return "no user that can log in could alter the cluster. First allow that to another one."
    return (
        f"it needs a {REQUEST_PERCENTAGE} of at least {REQUEST_PERCENTAGE_MIN:g}, and a connection_creation_rate above 0. "
        "First give it a quota of its own."
    )
