"""The limits of an HTTP listener."""

from __future__ import annotations

from raftkafka.model.frozen import frozen


@frozen
class HttpLimits:
    """`head_s` limits the time until a new or idle connection has sent a complete request head; a silent one is closed
    sooner. `exchange_s` limits the time from then until the client has read the response. Event streams are limited in
    number instead.
    """

    head_max_bytes: int = 16 << 10
    discard_max_bytes: int = 32 << 20
    """How much of a refused request is read and discarded. Closing with unread bytes would destroy the response."""
    connections_max: int = 256
    refusals_max: int = 1_024
    """This many connections beyond `connections_max` get an error response. Further ones are closed silently."""
    head_s: float = 10.0
    exchange_s: float = 30.0
    idle_s: float = 5.0
    refusal_s: float = 1.0
