"""The limit on the size of a produced batch (`max.message.bytes`). Layer 1, pure.

Its twin is `is_one_produced` in `compiled/records/_packed.h`.
"""

from __future__ import annotations

from raftkafka.model.errors import ApiError, ErrorCode


def check_size(batch_bytes: int, max_bytes: int, remark: str = "") -> None:
    """Raise ApiError (MESSAGE_TOO_LARGE) unless the batch is within the limit."""
    if batch_bytes > max_bytes:
        raise ApiError(ErrorCode.MESSAGE_TOO_LARGE, f"a batch of {batch_bytes} bytes{remark} exceeds {max_bytes}")
