"""The settings of a share consumer, checked. Pure."""

from __future__ import annotations

from typing import Final, Literal, get_args

from raftkafka.model.backoff import Backoff
from raftkafka.model.encoding.fields import INT32_MAX
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import GroupId

CancelOverdue = Literal["except_last", "always", "never"]


class _Default(int):
    """A default that can be told from the same number in a program."""


REDELIVERY_DELAY_MS: Final[int] = _Default(3_000)


@frozen
class ShareSettings:
    group_id: GroupId
    client_rack: str
    fetch_min_bytes: int
    fetch_max_bytes: int
    fetch_max_wait_ms: int
    max_poll_records: int
    max_hold_ms: int
    cancel_overdue: CancelOverdue
    redelivery_delay_ms: int
    check_crcs: bool
    request_timeout_s: float
    backoff: Backoff

    @property
    def has_default_delay(self) -> bool:
        """Whether the program has left out `redelivery_delay_ms`."""
        return self.redelivery_delay_ms is REDELIVERY_DELAY_MS

    def __post_init__(self) -> None:
        if not isinstance(self.group_id, str):
            raise ConfigurationError(f"group_id must be a str, not {type(self.group_id).__name__}")
        if not self.group_id.strip():
            raise ConfigurationError("group_id is empty")
        if self.cancel_overdue not in (choices := get_args(CancelOverdue)):
            raise ConfigurationError(f"cancel_overdue is {self.cancel_overdue!r}, but it must be one of {choices}")
        may_be_zero = ("fetch_min_bytes", "fetch_max_wait_ms", "redelivery_delay_ms")
        for name in (*may_be_zero, "fetch_max_bytes", "max_poll_records", "max_hold_ms"):
            given, least = getattr(self, name), 0 if name in may_be_zero else 1
            if not isinstance(given, int) or not least <= given <= INT32_MAX:
                raise ConfigurationError(f"{name} is {given!r}, but it must be an integer from {least} to {INT32_MAX}")
