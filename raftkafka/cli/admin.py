"""The admin client as the commands use it."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

from raftkafka.cli.cluster_choice import check_destination
from raftkafka.cli.conflicts import was_typed
from raftkafka.operations.admin_clients import client_as_node, new_client, started

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin


@asynccontextmanager
async def admin_of(
    bootstrap_server: str, timeout_ms: int, *, server_properties: str | None = None
) -> AsyncIterator[Admin]:
    """Yield a started client, and print a notice if the cluster is slow to respond."""
    servers, client = client_of(bootstrap_server, timeout_ms, server_properties=server_properties)
    async with started(servers, client, timeout_ms) as admin:
        yield admin


def client_of(bootstrap_server: str, timeout_ms: int, *, server_properties: str | None = None) -> tuple[str, Admin]:
    """Return the servers and an unstarted client. With `server_properties`, the client logs in as that local node."""
    from raftkafka.cli.command_config import client_options

    if server_properties is None:
        check_destination(bootstrap_server)
        return bootstrap_server, new_client(bootstrap_server, timeout_ms, **client_options())
    # A node's login uses nothing of the client's properties, so their files need not be readable.
    typed = bootstrap_server if was_typed("bootstrap_server") else None
    return client_as_node(server_properties, timeout_ms, among=typed)


def with_admin[Result](
    bootstrap_server: str, timeout_ms: int, call: Callable[[Admin], Awaitable[Result]], properties: str | None = None
) -> Result:
    """Run a call within `admin_of`. `properties` is its `server_properties`."""
    from raftkafka.operations.terminal.session import run

    async def asked() -> Result:
        async with admin_of(bootstrap_server, timeout_ms, server_properties=properties) as admin:
            return await call(admin)

    return run(asked())


def ask[Result](bootstrap_server: str, timeout_ms: int, call: Callable[[Admin], Awaitable[Result]]) -> Result:
    """Run a call that may take long, with a notice only if the cluster itself is slow to respond."""
    from raftkafka.operations.terminal.session import run, told_when_slow

    servers, client = client_of(bootstrap_server, timeout_ms)

    async def asked() -> Result:
        async with client as admin:
            with told_when_slow(servers, timeout_ms):
                await admin.known_topics(())
            return await call(admin)

    return run(asked())
