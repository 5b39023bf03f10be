"""The interface to a listener's TLS, implemented by `adapters.tls.listener.ListenerTls`. Layer 1."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Protocol


class Tls(Protocol):
    """Types of asyncio and ssl appear as `Any`, because this layer may not import I/O modules."""

    async def serve(
        self,
        factory: Callable[[], Any],
        host: str | None,
        port: int,
        *,
        backlog: int,
        timeout_s: float,
        refused: Callable[[str, str], None],
        delay_s: Callable[[str], float] = ...,
    ) -> Any:
        """Return a listening `asyncio.Server`. `refused` is called with the address and cause of each failed handshake.
        `delay_s` returns how long an address must wait for its handshake.
        """
        ...

    @property
    def suits_workers(self) -> bool:
        """Whether the jobs of `ports.sender` and `ports.receiver` can encrypt and decrypt for its connections."""
        ...

    def client_context(self) -> Any:
        """The `ssl.SSLContext` for connections to the same listener on other nodes."""
        ...

    def reload(self, *, validate_only: bool) -> None:
        """Read both stores again. Raises ConfigurationError, and keeps the old ones, if either cannot be used."""
        ...

    def principal_of(self, transport: Any) -> str | None:
        """The user named by a client's certificate, or None if no mapping rule matches."""
        ...
