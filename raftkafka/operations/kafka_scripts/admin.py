"""The admin client as the scripts use it."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import TYPE_CHECKING, Final

from raftkafka.operations.kafka_scripts.options import Parsed
from raftkafka.operations.terminal.output import warn

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

_PATIENCE_MS: Final = 60_000
_SLOW_S: Final = 3.0


def admin_of(
    parsed: Parsed, *, config: str = "command-config", patience_ms: int = _PATIENCE_MS
) -> AbstractAsyncContextManager[Admin]:
    """A started client for --bootstrap-server and the property file that the option `config` names."""
    return admin_at(parsed.needed("bootstrap-server"), parsed.text(config), patience_ms=patience_ms)


@asynccontextmanager
async def admin_at(
    servers: str, config_file: str | None = None, *, patience_ms: int = _PATIENCE_MS
) -> AsyncIterator[Admin]:
    """A started client for these brokers, with the properties of a file."""
    import asyncio

    from raftkafka.client.admin.admin import Admin
    from raftkafka.operations.client_properties.files import read_file
    from raftkafka.operations.kafka_scripts.settings import arguments_for

    # Kafka's default.api.timeout.ms; its request.timeout.ms concerns each request and is covered by it.
    properties = {"default.api.timeout.ms": str(patience_ms), **read_file(config_file)}
    client = Admin(servers, **arguments_for(Admin, properties, beside={"request.timeout.ms"}))
    slow = f"No answer from {servers} yet. Broker may not be available."
    timer = asyncio.get_running_loop().call_later(_SLOW_S, warn, slow)
    try:
        async with client:
            yield client
    finally:
        timer.cancel()
