"""How `rk schema`, `rk produce` and `rk consume` reach a schema registry. Layer 5."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from typing import TYPE_CHECKING

import click

from raftkafka.cli.admin import client_of

if TYPE_CHECKING:
    from raftkafka.schemas.client import RegistryClient
    from raftkafka.schemas.sandbox import Sandbox

registry_option = click.option(
    "--schema-registry-url", metavar="URL", help="Use the schema registry at this URL instead of the cluster's."
)


@asynccontextmanager
async def registry_of(
    bootstrap_server: str, timeout_ms: int, schema_registry_url: str | None
) -> AsyncIterator[tuple[RegistryClient, Sandbox]]:
    """Yield a client of the registry, and a sandbox for the formats' libraries, which starts on first use."""
    from raftkafka.schemas.client import RegistryClient
    from raftkafka.schemas.sandbox import Sandbox

    async with AsyncExitStack() as stack:
        if schema_registry_url is None:
            transport = (await stack.enter_async_context(client_of(bootstrap_server, timeout_ms)[1])).ask_registry
        else:
            from raftkafka.schemas.transport import http_transport

            transport = http_transport(schema_registry_url, timeout_s=timeout_ms / 1000)
        sandbox = Sandbox()
        stack.push_async_callback(sandbox.stop)
        yield RegistryClient(transport), sandbox
