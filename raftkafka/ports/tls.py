"""The interface to a listener's TLS, implemented by `adapters.tls.listener.ListenerTls`."""

from __future__ import annotations

from typing import Any, Protocol


class Stream(Protocol):
    """The plain bytes of a socket. It never blocks. `adapters.tls.stream.SslStream` describes the members."""

    @property
    def tls(self) -> Any: ...
    @property
    def has_more(self) -> bool: ...
    @property
    def has_ended(self) -> bool: ...
    def receive(self, buffer: memoryview, /) -> int: ...
    def send(self, plain: bytes | bytearray | memoryview, /) -> int: ...
    def flush(self) -> bool: ...
    def say_goodbye(self) -> None: ...
    def detach(self) -> None: ...


class TlsStream(Stream, Protocol):
    def shake_hands(self) -> None: ...


class Tls(Protocol):
    """Types of asyncio and ssl appear as `Any`, because this layer may not import I/O modules."""

    def open_stream(self, connection: Any) -> TlsStream:
        """The server's end of an accepted socket, with the current certificates."""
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
