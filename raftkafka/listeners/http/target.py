"""Normalizes the request target, which may be in origin form or absolute form (RFC 9112, section 3.2). Pure."""

from __future__ import annotations

from starlette.types import Scope


def in_origin_form(scope: Scope) -> Scope:
    """Return the request with only a path as its target. `path` keeps its escapes, so %2F is not a slash.

    In absolute form, the host in the URL replaces the `Host` header.

    Raises:
        ValueError: the URL has no host, or has a user name, which could be mistaken for a host.
    """
    target: bytes = scope["raw_path"]
    scheme, separator, rest = target.partition(b"://")
    if target.startswith(b"/") or not separator or scheme.lower() not in {b"http", b"https"}:
        return dict(scope, path=target.decode("ascii"))
    host, slash, path = rest.partition(b"/")
    if not host or b"@" in host:
        raise ValueError("the address in the request line has to name a host, and no user")
    headers = [(name, value) for name, value in scope["headers"] if name != b"host"]
    path = slash + path or b"/"
    return dict(scope, raw_path=path, path=path.decode("ascii"), headers=[(b"host", host), *headers])
