"""AskRegistry (key 10021, ours) and SyncSchemas (key 10022, ours): the schema registry and its log."""

from __future__ import annotations

from typing import ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen


@frozen
class AskRegistry(Request):
    """One request of the registry's REST API, sent to any node. `target` is the encoded path with its query.

    Only a node may set `user` and `host`, to pass a caller's write on to the leader of `_schemas`.
    """

    api_key: ClassVar[int] = 10_021

    method: str = "GET"
    target: str = "/"
    body: bytes = b""
    user: str | None = None
    host: str = ""


@frozen
class AskRegistryResponse(Response):
    """`status` and `body` are those of HTTP. A node without a registry answers UNSUPPORTED_VERSION."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    status: int = 0
    body: bytes = b""
