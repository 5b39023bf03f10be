"""Which protocol a connection speaks, by its first bytes."""

from __future__ import annotations

from typing import Final

_KAFKA_BELOW: Final = 0x10


def speaks_kafka(start: memoryview) -> bool:
    """One byte is enough. Kafka's protocol begins with the length of the first request, here below 256 MiB; TLS begins with 0x16, the native protocol with
    0xAF, text with letters."""
    return start[0] < _KAFKA_BELOW
