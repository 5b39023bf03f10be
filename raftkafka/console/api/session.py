"""Sessions, login and logout."""

from __future__ import annotations

from http import HTTPStatus
from typing import Annotated, Final

from starlette.responses import JSONResponse, Response

from raftkafka import __version__
from raftkafka.console.api.errors import HttpError, bad_request
from raftkafka.console.api.routes import Call, NoQuery, Nothing, Routes
from raftkafka.console.api.schema import Says, Size, as_json
from raftkafka.model.errors import LoginUndecidedError
from raftkafka.model.frozen import frozen
from raftkafka.ports.access import UNDECIDED_RETRY_AFTER, TooManyFailuresError


@frozen
class Session:
    csrf_token: Annotated[
        str, Says("send as X-CSRF-Token with every modifying request of this session; a login starts a new session")
    ]
    login_required: bool
    has_users: Annotated[bool, Says("users log in with their passwords")]
    user: str | None
    node_id: int
    cluster_id: str
    version: str


@frozen
class Login:
    """The token, or user and password."""

    token: Annotated[str | None, Size(1, 4_096)] = None
    user: Annotated[str | None, Size(1, 1_000)] = None
    password: Annotated[str | None, Size(1, 1_000)] = None


_WRONG: Final = ("that is not the token of this node", "unknown user or wrong password")


ROUTES: Final = Routes()


@ROUTES.add("GET", "/session", "The current session and its CSRF token", answer=Session)
async def get_session(call: Call[NoQuery, None]) -> Response:
    node, caller = call.context.node, call.caller
    known = caller.session_id
    session_id = known or node.sessions.new_session(logged_in=False)
    session = Session(
        csrf_token=node.sessions.csrf_token(session_id),
        login_required=node.sessions.login_required,
        has_users=node.sessions.has_users,
        user=caller.user,
        node_id=node.node_id,
        cluster_id=node.cluster_id(),
        version=__version__,
    )
    answer = JSONResponse(as_json(session), headers={"cache-control": "no-store"})
    if known is None:
        _set_cookie(answer, node.sessions.cookie_name, session_id)
    return answer


@ROUTES.add("POST", "/login", "Log in with the token of http.auth.token.file, or with a user name and password")
async def log_in(call: Call[NoQuery, Login]) -> Response:
    sessions, given = call.context.node.sessions, call.body
    if (given.token is None) == (given.user is None or given.password is None):
        raise bad_request("log in with a token, or with user and password")
    try:
        if given.token is not None:
            right = sessions.is_token(given.token, call.caller.address)
        else:
            right = await sessions.is_password(given.user or "", given.password or "", call.caller.address)
    except TooManyFailuresError as error:
        raise HttpError(
            HTTPStatus.TOO_MANY_REQUESTS, "TOO_MANY_REQUESTS", str(error), {"retry-after": error.retry_after}
        ) from error
    except LoginUndecidedError as error:
        raise HttpError(
            HTTPStatus.SERVICE_UNAVAILABLE, "BROKER_NOT_AVAILABLE", str(error), {"retry-after": UNDECIDED_RETRY_AFTER}
        ) from error
    if not right:
        raise HttpError(HTTPStatus.UNAUTHORIZED, "LOGIN_FAILED", _WRONG[given.token is None])
    if call.caller.session_id is not None:
        sessions.log_out(call.caller.session_id)
    answer = Response(status_code=HTTPStatus.NO_CONTENT, headers={"cache-control": "no-store"})
    user = given.user if given.token is None else None  # a name beside the token has not been verified
    _set_cookie(answer, sessions.cookie_name, sessions.new_session(logged_in=True, user=user))
    return answer


@ROUTES.add("POST", "/logout", "End this session")
async def log_out(call: Call[NoQuery, Nothing]) -> Response:
    sessions = call.context.node.sessions
    if call.caller.session_id is not None:
        sessions.log_out(call.caller.session_id)
    answer = Response(status_code=HTTPStatus.NO_CONTENT, headers={"cache-control": "no-store"})
    answer.delete_cookie(sessions.cookie_name, path="/", httponly=True, samesite="strict")
    return answer


def _set_cookie(answer: Response, name: str, value: str) -> None:
    # No max-age: the cookie ends with the browser session, and the node expires it independently.
    answer.set_cookie(name, value, path="/", httponly=True, samesite="strict")
