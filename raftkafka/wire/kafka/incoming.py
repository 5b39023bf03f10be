"""A decoded Kafka request, with the details that are needed to encode its response."""

from __future__ import annotations

from typing import Any

from raftkafka.model.api import Request
from raftkafka.model.api.cluster import ApiVersions
from raftkafka.model.errors import ApiError
from raftkafka.wire.session import Incoming, parts_of


class KafkaIncoming(Incoming):
    """`asked` is the request in Kafka's form, which is needed to encode the response."""

    __slots__ = ("asked", "kafka_version", "names_unknown")
    api = None

    def __init__(  # noqa: PLR0917 - positional, because it is made for every request
        self, correlation_id: int, api_key: int, version: int, client_id: str, request: Request, asked: Any
    ) -> None:
        self.correlation_id = correlation_id
        self.api_key = api_key
        self.version = self.kafka_version = version
        self.client_id = client_id
        self.request = request
        self.asked = asked
        self.names_unknown = False

    @property
    def error(self) -> ApiError | None:  # type: ignore[override]
        """Only an ApiVersions is refused while it is decoded. Its `asked` is the error code."""
        return ApiError(self.asked) if self.api_key == ApiVersions.api_key and self.asked else None

    @property
    def parts(self) -> int:  # type: ignore[override]
        """Computed on demand, because only a response that waits needs it."""
        return parts_of(self.api_key, self.request)
