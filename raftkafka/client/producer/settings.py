"""Checks the settings of a producer. Pure."""

from __future__ import annotations

from typing import Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.record.compression import CODECS
from raftkafka.record.header import HEADER_BYTES

IN_FLIGHT_MAX: Final = 5
"""Kafka's limit with idempotence: brokers remember this many batches per producer."""

ACKS: Final = {"all": -1, -1: -1, 0: 0, 1: 1, "0": 0, "1": 1, "-1": -1}


def checked_idempotence(
    enable_idempotence: bool | None, acks: int | str, max_in_flight_requests_per_connection: int
) -> bool:
    """Whether the producer is idempotent. Raises ConfigurationError."""
    if acks not in ACKS:
        raise ConfigurationError(f"acks must be 0, 1, -1 or 'all', not {acks!r}")
    fits = ACKS[acks] == -1 and max_in_flight_requests_per_connection <= IN_FLIGHT_MAX
    if enable_idempotence and not fits:
        raise ConfigurationError(
            f"enable_idempotence needs acks='all' and max_in_flight_requests_per_connection of at most {IN_FLIGHT_MAX}; "
            f"they are {acks!r} and {max_in_flight_requests_per_connection}"
        )
    return fits if enable_idempotence is None else enable_idempotence


def check_batching(compression_type: str, batch_size: int, max_request_size: int, max_in_flight: int) -> None:
    """Raises ConfigurationError."""
    if compression_type not in CODECS:
        raise ConfigurationError(f"compression_type must be one of {', '.join(CODECS)}, not {compression_type!r}")
    for name, given, least in (
        ("max_in_flight_requests_per_connection", max_in_flight, 1),
        ("batch_size", batch_size, 0),
        ("max_request_size", max_request_size, HEADER_BYTES + 1),
    ):
        if given < least:
            raise ConfigurationError(f"{name} must be at least {least}, not {given}")


def check_transactional(transactional_id: str, timeout_ms: int, *, idempotent: bool) -> None:
    if not isinstance(transactional_id, str) or not transactional_id:
        raise ConfigurationError(f"transactional_id must be a non-empty str, not {transactional_id!r}")
    if timeout_ms <= 0:
        raise ConfigurationError(f"transaction_timeout_ms is {timeout_ms}, but it must be positive")
    if not idempotent:
        raise ConfigurationError(
            f"a transactional_id needs enable_idempotence, acks='all' and max_in_flight_requests_per_connection of at most {IN_FLIGHT_MAX}"
        )
