"""Says within an endpoint that the bucket's name belongs into its host name.

The source of a backup has an endpoint, but no field for `object.store.virtual.hosted`.
"""

from __future__ import annotations

from typing import Final

_PLACEHOLDER: Final = "://_bucket_."
"""No real endpoint has it, because a host name has no underscores."""


def with_placeholder(endpoint: str) -> str:
    """The endpoint with a placeholder for the bucket before its host. An empty one stays empty."""
    return endpoint.replace("://", _PLACEHOLDER, 1)


def without_placeholder(endpoint: str) -> str:
    """The inverse of `with_placeholder`. It leaves any other endpoint as it is."""
    return endpoint.replace(_PLACEHOLDER, "://", 1)
