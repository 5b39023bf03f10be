"""What an HTTP request says about its caller. Pure."""

from __future__ import annotations

from base64 import b64decode

from starlette.requests import Request


def address_of(request: Request) -> str:
    return "" if request.client is None else request.client.host


def authorization_of(request: Request) -> tuple[str, str]:
    """The scheme in lower case, and the credentials."""
    scheme, _, credentials = request.headers.get("authorization", "").partition(" ")
    return scheme.lower(), credentials.strip()


def user_and_password(credentials: str) -> tuple[str, str]:
    """Parse Basic credentials (RFC 7617). Both values are empty if the input is malformed."""
    try:
        user, _, password = b64decode(credentials, validate=True).decode().partition(":")
    except ValueError:
        return "", ""
    # Without a password, the name is probably a secret (`curl -u TOKEN:`), which must not reach the audit log.
    return (user, password) if password else ("", "")
