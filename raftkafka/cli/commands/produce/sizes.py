"""The size limits of `rk produce`, and what to raise when a record exceeds one. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.escaping import shell_command

LARGE_LINE_BYTES: Final = 1_000_000
"""A longer line may not fit into a request of the default size, 1 MiB."""
_REQUEST_BYTES_MAX: Final = 100 << 20
"""The default of the brokers' `socket.request.max.bytes`."""
_REFUSED_BATCH: Final = re.compile(r"a batch of (\d+) bytes")
_MIB: Final = 1 << 20


def for_large_lines(settings: Mapping[str, Any]) -> dict[str, Any]:
    """The settings of a producer that leaves the limit to the topic, unless the user has set one."""
    return {"max_request_size": _REQUEST_BYTES_MAX, **settings}


def with_remedy(error: BaseException, topic: str) -> BaseException:
    """The error, with the setting to raise if it is about a size."""
    if not isinstance(error, ApiError) or error.code is not ErrorCode.MESSAGE_TOO_LARGE:
        return error
    if "max_request_size" in error.message:
        return ApiError(error.code, f"{error.message}; raise max.request.size in the file of --command-config")
    refused = _REFUSED_BATCH.search(error.message)
    enough = (int(refused[1]) // _MIB + 1) * _MIB if refused else "BYTES"
    command = shell_command("rk config set", f"max.message.bytes={enough}", topic=topic)
    return ApiError(error.code, f"{error.message}; raise the topic's limit with `{command}`")
