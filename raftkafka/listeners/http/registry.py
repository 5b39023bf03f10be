"""The HTTP side of the schema registry: identifies the caller, and passes its request on.

Invariant: the bodies that are being received or answered take a bounded amount of memory.
"""

from __future__ import annotations

from typing import Final

from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from raftkafka.broker.access.audit import visitor
from raftkafka.broker.access.logins import CheckToken
from raftkafka.listeners.http.access import Access
from raftkafka.listeners.http.credentials import address_of, authorization_of, user_and_password
from raftkafka.listeners.http.hosts import AllowedHosts
from raftkafka.listeners.http.limits import HttpLimits
from raftkafka.model.api.registry import AskRegistry
from raftkafka.model.context import ANONYMOUS
from raftkafka.model.errors import ApiError, LoginRefusedError, LoginUndecidedError
from raftkafka.model.frozen import frozen
from raftkafka.ports.access import CONNECTION, Caller, TooManyFailuresError
from raftkafka.ports.tls import Tls
from raftkafka.schemas.errors import Code, RegistryError, refusal
from raftkafka.services.registry.service import ANSWER_MAX_S, BODY_MAX_BYTES
from raftkafka.services.schema_log.callers import Callers

LIMITS: Final = HttpLimits(head_s=65.0, exchange_s=ANSWER_MAX_S + 30, idle_s=65.0, connections_max=4096)
"""A client's pool should drop an idle connection before the server does."""
BODIES_MAX_BYTES: Final = 64 << 20
_MEDIA_TYPE: Final = "application/vnd.schemaregistry.v1+json"
_ACCEPTED: Final = (_MEDIA_TYPE, "application/vnd.schemaregistry+json", "application/json", "application/octet-stream")
_HEADERS: Final = {"x-content-type-options": "nosniff"}


@frozen
class Logins:
    """The cluster's ways to log in. `check_token` verifies an OAuth token, and raises LoginRefusedError."""

    access: Access
    is_required: bool
    tls: Tls | None = None
    check_token: CheckToken | None = None

    async def user(self, request: Request) -> str:
        """Raises RegistryError."""
        (scheme, credentials), address = authorization_of(request), address_of(request)
        try:
            user = await self._verified(request, scheme, credentials, address)
        except TooManyFailuresError as error:
            raise RegistryError(Code.TOO_MANY_REQUESTS, str(error)) from None
        except LoginUndecidedError as error:
            raise RegistryError(Code.UNAVAILABLE, str(error)) from None
        if user is None or (user == ANONYMOUS and self.is_required):
            api = f"{request.method} {request.scope['path']}"
            self.access.refusals.request(Caller(address=address), api=api, reason="LOGIN_REQUIRED")
            raise RegistryError(Code.UNAUTHORIZED, "Unauthorized: send the name and password of a user of the cluster")
        return user

    async def _verified(self, request: Request, scheme: str, credentials: str, address: str) -> str | None:
        if scheme == "basic":
            return (await self.access.caller_with_password(*user_and_password(credentials), address)).user
        if scheme == "bearer" and self.check_token is not None:
            try:
                return (await self.check_token(credentials)).user
            except LoginRefusedError as error:
                self.access.refusals.login(address, user="", mechanism="OAUTHBEARER", reason=str(error))
        if scheme:
            return None
        return ANONYMOUS if self.tls is None else self.tls.principal_of(request.scope["state"][CONNECTION].transport)


class RegistryApp:
    """Without `logins`, credentials are ignored. `hosts` guards a port on loopback against DNS rebinding."""

    def __init__(
        self, callers: Callers, listener: str, *, logins: Logins | None = None, hosts: AllowedHosts | None = None
    ) -> None:
        self._callers = callers
        self._listener = listener
        self._logins = logins
        self._hosts = hosts
        self._held_bytes = 0

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request, body = Request(scope, receive), bytearray()
        try:
            self._check_origin(request)
            user = ANONYMOUS if self._logins is None else await self._logins.user(request)
            await self._receive(request, body)
            target = b"?".join(filter(None, (scope["raw_path"], scope["query_string"]))).decode("latin-1")
            asked = AskRegistry(method=request.method, target=target, body=bytes(body))
            answer = await self._callers.ask(visitor(self._listener, address_of(request), user), asked)
        except RegistryError as error:
            answer = refusal(error)
        except ApiError as error:
            answer = refusal(RegistryError(Code.STORE_FAILED, error.message))
        except ClientDisconnect:
            return
        finally:
            self._held_bytes -= len(body)
        # Some clients send their password only after a challenge.
        challenge = {"www-authenticate": 'Basic realm="schema registry"'} if answer.status == 401 else {}
        kind = None if answer.status == 204 else _MEDIA_TYPE
        await Response(answer.body, answer.status, _HEADERS | challenge, kind)(scope, receive, send)

    async def stop(self) -> None:
        """It holds nothing beyond its requests."""

    def _check_origin(self, request: Request) -> None:
        """The registry serves no page, so any page that calls it is foreign. A browser may add a remembered password."""
        if "origin" in request.headers or request.headers.get("sec-fetch-site", "none") != "none":
            raise RegistryError(Code.FORBIDDEN, "Web pages may not call the registry")
        host = request.headers.get("host")
        if host is not None and self._hosts is not None and not self._hosts.allow(host):
            raise RegistryError(Code.FORBIDDEN, "This listener does not answer to that name; see http.allowed.hosts")

    async def _receive(self, request: Request, body: bytearray) -> None:
        async for chunk in request.stream():
            if len(body) + len(chunk) > BODY_MAX_BYTES:
                raise RegistryError(Code.SCHEMA_TOO_LARGE, f"The request is larger than {BODY_MAX_BYTES} bytes")
            if body and self._held_bytes + len(chunk) > BODIES_MAX_BYTES:
                raise RegistryError(Code.TOO_MANY_REQUESTS, "Too many large requests at once")
            body += chunk
            self._held_bytes += len(chunk)
        if body and request.headers.get("content-type", _MEDIA_TYPE).partition(";")[0].strip().lower() not in _ACCEPTED:
            raise RegistryError(Code.UNSUPPORTED_MEDIA_TYPE, f"Content-Type must be {_MEDIA_TYPE} or application/json")
