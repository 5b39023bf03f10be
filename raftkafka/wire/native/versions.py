"""The supported APIs and versions, as ApiVersions reports them."""

from __future__ import annotations

from typing import Final

from raftkafka.model.api.cluster import ApiVersionRange, ApiVersionsResponse
from raftkafka.wire.native.apis import by_key

API_VERSIONS_RESPONSE: Final = ApiVersionsResponse(
    api_keys=tuple(
        [
            ApiVersionRange(api_key=key, min_version=api.min_version, max_version=api.max_version)
            for key, api in by_key().items()
        ]
    )
)
