"""The settings of a member, checked. Pure."""

from __future__ import annotations

from raftkafka.client.connection.security import OPEN, ClientSecurity
from raftkafka.client.consumer.group.assignors import Assignor
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import GroupId


@frozen
class GroupSettings:
    group_id: GroupId
    group_instance_id: str | None
    assignors: tuple[Assignor, ...]
    session_timeout_ms: int
    heartbeat_interval_ms: int
    max_poll_interval_ms: int
    enable_auto_commit: bool
    auto_commit_interval_ms: int
    exclude_internal_topics: bool
    metadata_max_age_s: float
    request_timeout_s: float
    api_timeout_s: float
    backoff: Backoff
    security: ClientSecurity = OPEN
    protocol: str = "classic"
    remote_assignor: str | None = None

    def __post_init__(self) -> None:
        for name in ("group_id", "group_instance_id"):
            given = getattr(self, name)
            if not isinstance(given, str) and (given is not None or name == "group_id"):
                raise ConfigurationError(f"{name} must be a str, not {type(given).__name__}")
        if self.protocol not in ("classic", "consumer"):
            raise ConfigurationError(f"group_protocol is {self.protocol!r}, but it must be 'classic' or 'consumer'")
        if self.remote_assignor is not None and self.is_classic:
            raise ConfigurationError("group_remote_assignor needs group_protocol='consumer'")
        if not self.group_id:
            raise ConfigurationError("group_id is empty")
        if self.group_instance_id == "":
            raise ConfigurationError("group_instance_id is empty; leave it out for a dynamic member")
        for name in ("session_timeout_ms", "heartbeat_interval_ms", "max_poll_interval_ms", "auto_commit_interval_ms"):
            if getattr(self, name) <= 0:
                raise ConfigurationError(f"{name} is {getattr(self, name)}, but it must be positive")
        if self.heartbeat_interval_ms >= self.session_timeout_ms:
            raise ConfigurationError(
                f"heartbeat_interval_ms, {self.heartbeat_interval_ms}, must be smaller than session_timeout_ms, "
                f"{self.session_timeout_ms}"
            )

    @property
    def is_classic(self) -> bool:
        return self.protocol == "classic"

    @property
    def cooperative(self) -> bool:
        """True only if all assignors are cooperative, since the group may choose any of them (KIP-429)."""
        return all(assignor.cooperative for assignor in self.assignors)
