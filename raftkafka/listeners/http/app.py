"""The entry point for HTTP requests: checks the host, the origin and the caller. Layer 4.

The read-only endpoints `/metrics` and `/health/*` are served here. With authorization enabled, the metrics require the
right to describe the cluster, because they contain names. All other paths go to the console, if enabled, which is
created on first use.
"""

from __future__ import annotations

from asyncio.tasks import sleep
from base64 import b64decode
from collections.abc import Callable, Iterable
from http import HTTPStatus
from typing import Final, Protocol

from starlette.requests import Request
from starlette.responses import Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from raftkafka.listeners.http.access import Access
from raftkafka.listeners.http.connection import error_body
from raftkafka.listeners.http.headers import SECURITY_HEADERS
from raftkafka.listeners.http.hosts import AllowedHosts, is_same_origin
from raftkafka.listeners.http.target import in_origin_form
from raftkafka.ports.access import CALLER, Caller, TooManyFailuresError

API: Final = "/api/"
WITHOUT_LOGIN: Final = frozenset({"/api/v1/session", "/api/v1/login", "/api/v1/openapi.json"})
_SAFE: Final = frozenset({"GET", "HEAD"})
_TEXT: Final = "text/plain; charset=utf-8"
_METRICS_TEXT: Final = "text/plain; version=0.0.4; charset=utf-8"


class Refused(Exception):  # noqa: N818 - it represents a response
    """Ends a request with an error response."""

    def __init__(self, status: HTTPStatus, code: str, message: str, **headers: str) -> None:
        super().__init__(message)
        self.status = status
        self.code = code
        self.message = message
        self.headers = {name.replace("_", "-"): value for name, value in headers.items()}


class Console(Protocol):
    """Serves all other paths."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None: ...

    async def stop(self) -> None: ...


class NodeApp:
    """`metrics` renders the text in pieces, and `ready` returns (ready, one-line reason); both run on the loop.
    `console` creates the console, or is None if it is disabled. If `may_read_metrics` is None, the metrics are public.
    """

    def __init__(
        self,
        *,
        metrics: Callable[[], Iterable[bytes]],
        ready: Callable[[], tuple[bool, str]],
        hosts: AllowedHosts,
        access: Access,
        console: Callable[[], Console] | None,
        may_read_metrics: Callable[[Caller], bool] | None = None,
    ) -> None:
        self._may_read_metrics = may_read_metrics
        self._metrics = metrics
        self._ready = ready
        self._hosts = hosts
        self._access = access
        self._make_console = console
        self._console: Console | None = None

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                message["headers"] = [*message["headers"], *SECURITY_HEADERS]
            await send(message)

        try:
            try:
                scope = in_origin_form(scope)
            except ValueError as error:
                raise Refused(HTTPStatus.BAD_REQUEST, "BAD_REQUEST", str(error)) from error
            app = await self._answer(Request(scope))
        except Refused as refused:
            app = _refusal(refused)
        await app(scope, receive, with_headers)

    async def _metrics_text(self) -> bytes:
        pieces = []
        for piece in self._metrics():
            pieces.append(piece)
            await sleep(0)  # yield to the loop: thousands of partitions take a while
        return b"".join(pieces)

    async def stop(self) -> None:
        """Release the console's resources. No request may follow."""
        console, self._console = self._console, None
        if console is not None:
            await console.stop()

    async def _answer(self, request: Request) -> ASGIApp:
        self._check_host(request)
        path = request.scope["path"]
        if path == "/metrics":
            _check_reading(request)
            if self._may_read_metrics is not None and not self._may_read_metrics(await self._caller(request)):
                raise self._unauthorized()
            return Response(await self._metrics_text(), media_type=_METRICS_TEXT, headers={"cache-control": "no-store"})
        if path == "/health/live":
            _check_reading(request)
            return _line(HTTPStatus.OK, "alive")
        if path == "/health/ready":
            _check_reading(request)
            ready, reason = self._ready()
            return _line(HTTPStatus.OK if ready else HTTPStatus.SERVICE_UNAVAILABLE, reason)
        if self._make_console is None:
            raise Refused(HTTPStatus.NOT_FOUND, "NOT_FOUND", "there are /metrics, /health/live and /health/ready")
        if path.startswith(API):
            await self._check_api(request)
        else:
            _check_reading(request)
        if self._console is None:
            self._console = self._make_console()
        return self._console

    def _check_host(self, request: Request) -> None:
        host = request.headers.get("host")
        # Only HTTP/1.0 may omit Host, and browsers do not use it.
        if host is not None and not self._hosts.allow(host):
            raise Refused(
                HTTPStatus.MISDIRECTED_REQUEST,
                "MISDIRECTED_REQUEST",
                "this listener does not answer to that name; see http.allowed.hosts",
            )

    async def _check_api(self, request: Request) -> None:
        if request.headers.get("sec-fetch-site", "none") not in {"same-origin", "none"}:
            raise _forbidden("FORBIDDEN_ORIGIN", "cross-origin requests are not allowed")
        caller = await self._caller(request)
        request.scope["state"][CALLER] = caller
        if request.scope["path"] not in WITHOUT_LOGIN and not self._access.may_ask(caller):
            raise self._unauthorized()
        if request.method not in _SAFE:
            self._check_change(request, caller)

    def _unauthorized(self) -> Refused:
        # Do not offer "Basic": browsers would prompt for the password and then send it with requests from any page.
        text = "log in, or send a user's name and password" if self._access.has_users else "log in, or send the token"
        return Refused(HTTPStatus.UNAUTHORIZED, "LOGIN_REQUIRED", text, www_authenticate="Bearer")

    async def _caller(self, request: Request) -> Caller:
        scheme, _, credentials = request.headers.get("authorization", "").partition(" ")
        bearer = credentials.strip() if scheme.lower() == "bearer" else None
        address = "" if request.client is None else request.client.host
        try:
            if scheme.lower() == "basic" and self._access.has_users:
                user, password = _user_and_password(credentials)
                is_right = await self._access.is_password(user, password, address)
                return Caller(address=address, user=user, by_token=True) if is_right else Caller(address=address)
            return self._access.caller(
                cookie=request.cookies.get(self._access.cookie_name), bearer=bearer, address=address
            )
        except TooManyFailuresError as error:
            raise Refused(
                HTTPStatus.TOO_MANY_REQUESTS, "TOO_MANY_REQUESTS", str(error), retry_after=error.retry_after
            ) from error

    def _check_change(self, request: Request, caller: Caller) -> None:
        origin = request.headers.get("origin")
        if origin is not None and not is_same_origin(origin, request.headers.get("host", "")):
            raise _forbidden("FORBIDDEN_ORIGIN", "cross-origin requests are not allowed")
        kind = request.headers.get("content-type", "").partition(";")[0].strip().lower()
        if kind != "application/json":
            raise Refused(
                HTTPStatus.UNSUPPORTED_MEDIA_TYPE,
                "UNSUPPORTED_MEDIA_TYPE",
                "the content type has to be application/json",
            )
        if caller.by_token:
            return
        token = request.headers.get("x-csrf-token")
        if token is None or caller.session_id is None or not self._access.is_csrf_token(caller.session_id, token):
            raise _forbidden(
                "CSRF_TOKEN_INVALID", "X-CSRF-Token does not match this session; GET /api/v1/session returns it"
            )


def _user_and_password(credentials: str) -> tuple[str, str]:
    """Parse Basic credentials (RFC 7617). Both values are empty if the input is malformed."""
    try:
        user, _, password = b64decode(credentials.strip(), validate=True).decode().partition(":")
    except ValueError:
        return "", ""
    return user, password


def _forbidden(code: str, message: str) -> Refused:
    return Refused(HTTPStatus.FORBIDDEN, code, message)


def _check_reading(request: Request) -> None:
    if request.method not in _SAFE:
        raise Refused(HTTPStatus.METHOD_NOT_ALLOWED, "METHOD_NOT_ALLOWED", "only GET and HEAD", allow="GET, HEAD")


def _line(status: HTTPStatus, sentence: str) -> Response:
    return Response(f"{sentence}\n", status, media_type=_TEXT, headers={"cache-control": "no-store"})


def _refusal(refused: Refused) -> Response:
    body = error_body(refused.code, refused.message)
    headers = {"cache-control": "no-store", **refused.headers}
    return Response(body, refused.status, media_type="application/json", headers=headers)
