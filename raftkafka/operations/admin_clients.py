"""Creates the admin clients of commands, with the options of a user or with the login of a local node."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, Final

from raftkafka.model.context import ADMIN_CLIENT_ID

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

CONNECT_TIMEOUT_MS_MAX: Final = 5_000


def new_client(servers: str, timeout_ms: int, **options: Any) -> Admin:
    """Return an unstarted client."""
    from raftkafka.client.admin.admin import Admin

    return Admin(
        servers,
        client_id=ADMIN_CLIENT_ID,
        default_api_timeout_ms=timeout_ms,
        connect_timeout_ms=min(timeout_ms, CONNECT_TIMEOUT_MS_MAX),
        **options,
    )


def client_as_node(server_properties: str, timeout_ms: int, *, among: str | None = None) -> tuple[str, Admin]:
    """Return the servers and an unstarted client that logs in as a local node. `as_node` explains `among`."""
    from raftkafka.operations.as_node import as_node

    servers, connect = as_node(server_properties, among=among)
    client = new_client(servers, timeout_ms, connect=connect)
    client.allows_lockout = True  # no change ends a login with the cluster secret
    return servers, client


@asynccontextmanager
async def started(servers: str, client: Admin, timeout_ms: int) -> AsyncIterator[Admin]:
    """Yield the started client, and print a notice if the cluster is slow to respond."""
    from raftkafka.operations.terminal.session import told_when_slow

    with told_when_slow(servers, timeout_ms):
        async with client:
            yield client


@asynccontextmanager
async def admin_as_node(server_properties: str, timeout_ms: int) -> AsyncIterator[Admin]:
    """Yield a client that logs in as a local node, as `started` does."""
    async with started(*client_as_node(server_properties, timeout_ms), timeout_ms) as admin:
        yield admin
