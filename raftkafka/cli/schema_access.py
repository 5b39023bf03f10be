"""How `rk schema`, `rk produce` and `rk consume` reach the cluster's schema registry."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

from raftkafka.cli.admin import client_of

if TYPE_CHECKING:
    from raftkafka.schemas.client import RegistryClient
    from raftkafka.schemas.sandbox import Sandbox


@asynccontextmanager
async def registry_of(bootstrap_server: str, timeout_ms: int) -> AsyncIterator[tuple[RegistryClient, Sandbox]]:
    """Yield a client of the registry, and a sandbox for the formats' libraries, which starts on first use."""
    from raftkafka.schemas.client import RegistryClient
    from raftkafka.schemas.sandbox import Sandbox

    sandbox = Sandbox()
    try:
        async with client_of(bootstrap_server, timeout_ms)[1] as admin:
            yield RegistryClient(admin.ask_registry), sandbox
    finally:
        await sandbox.stop()
