"""Connections to brokers, and which broker to ask."""

from raftkafka.client.connection.connection import (
    RESPONSE_MAX_BYTES,
    SCRATCH_BYTES,
    TIMEOUT_STEP_S,
    WRITE_HIGH_WATER_BYTES,
    Connection,
    ConnectionClosedError,
    ConnectionFailedError,
    NodeCredentials,
    OnAnswer,
    RequestTimedOutError,
)

__all__ = [
    "RESPONSE_MAX_BYTES",
    "SCRATCH_BYTES",
    "TIMEOUT_STEP_S",
    "WRITE_HIGH_WATER_BYTES",
    "Connection",
    "ConnectionClosedError",
    "ConnectionFailedError",
    "NodeCredentials",
    "OnAnswer",
    "RequestTimedOutError",
]
