"""Runs a command with an admin client that uses only nodes with current metadata."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial

from raftkafka.cli.command_config import client_options
from raftkafka.cli.conflicts import was_typed
from raftkafka.cli.options import CONNECT_TIMEOUT_MS_MAX
from raftkafka.client.admin.admin import Admin
from raftkafka.client.connection.address import protocol_of
from raftkafka.client.connection.first_contact import FirstContact
from raftkafka.client.connection.pool import Connect
from raftkafka.client.connection.security import SecurityOptions, client_security
from raftkafka.model.context import ANONYMOUS
from raftkafka.operations.cluster_file.connection import Operator, connect_if_current
from raftkafka.operations.terminal.session import run, told_when_slow


def with_current_admin[Result](
    servers: str, timeout_ms: int, server_properties: str | None, call: Callable[[Admin, Operator], Awaitable[Result]]
) -> Result:
    """Run a call that may take long. The arguments are the options of the command."""
    connect: Connect
    if server_properties is not None:
        from raftkafka.operations.as_node import as_node

        servers, connect = as_node(server_properties, among=servers if was_typed("bootstrap_server") else None)
        operator = Operator(has_cluster_secret=True)
    else:
        options: SecurityOptions = client_options()  # type: ignore[assignment]
        security = client_security(options, protocol=protocol_of(servers))
        connect = FirstContact(security, "rk-admin", min(timeout_ms, CONNECT_TIMEOUT_MS_MAX))
        is_anonymous = security.tls is None and security.login is None
        operator = Operator(user=ANONYMOUS if is_anonymous else options.get("sasl_plain_username"))

    async def asked() -> Result:
        checked = partial(connect_if_current, connect, operator, timeout_ms / 1000)
        async with Admin(servers, connect=checked, default_api_timeout_ms=timeout_ms) as admin:
            with told_when_slow(servers, timeout_ms):
                await admin.known_topics(())
            return await call(admin, operator)

    return run(asked())
