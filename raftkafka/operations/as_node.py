"""Logs in as the first super user with the cluster secret of a node, because that user has no password yet."""

from __future__ import annotations

import ssl
from typing import Final

from raftkafka.client.connection.address import Address, parse_bootstrap
from raftkafka.client.connection.connection import Connection, ConnectionFailedError, NodeCredentials
from raftkafka.client.connection.pool import Channel, Connect
from raftkafka.client.connection.refused_certificates import refused_certificate
from raftkafka.client.connection.release_check import check_release
from raftkafka.model.context import ANONYMOUS
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.rights import USER_PREFIX
from raftkafka.node.main import load_settings
from raftkafka.node.parts.own_listener import OwnListener, Route
from raftkafka.settings.validate import is_every_interface, is_loopback
from raftkafka.settings.values import Listener, Settings
from raftkafka.wire.node_auth import Acting

_CONNECT_TIMEOUT_S: Final = 5.0


def as_node(
    server_properties: str, *, client_id: str = "rk-admin", checks_certificate: bool = True, among: str | None = None
) -> tuple[str, Connect]:
    """Return the address of the node with these settings, and a function to connect.

    Raises ConfigurationError, also if the node is not `among` these bootstrap servers.
    """
    settings = load_settings(server_properties)
    if among is not None and not _is_among(settings, among):
        raise ConfigurationError(
            f"--server-properties connects to the node of {server_properties}, which --bootstrap-server does not name: choose one of them"
        )
    if not settings.cluster_secret:
        raise ConfigurationError(f"{server_properties}: has no cluster.secret.file to log in with")
    supers = settings.authorizer.super_users
    if settings.authorizer.enabled and not supers:
        raise ConfigurationError(
            f"{server_properties}: has no super.users, and only a super user can create the first ACLs"
        )
    user = supers[0].removeprefix(USER_PREFIX) if supers else ANONYMOUS
    listener = _reachable(settings)
    given = dict(settings.tls).get(listener.name)
    context = None
    if given is not None:
        from raftkafka.client.connection.tls import client_context

        context = client_context(given)
        if not checks_certificate:
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE

    acting = Acting(user=user, host="127.0.0.1")
    credentials = NodeCredentials(node_id=settings.node_id, secret=settings.cluster_secret, acting=acting)
    own = OwnListener(settings, lambda: settings.listeners[0].port)

    async def connect(host: str, port: int) -> Channel:
        """The second route is for a certificate with the host name alone, or a name that does not lead to the node."""
        failures: list[ConnectionFailedError] = []
        for route in dict.fromkeys([Route(host, port, context), own.route(host, port, context)]):
            try:
                connection = await Connection.open(
                    route.host,
                    route.port,
                    client_id=client_id,
                    connect_timeout_s=_CONNECT_TIMEOUT_S,
                    node_auth=credentials,
                    tls=route.tls,
                )
            except ConnectionFailedError as error:
                failures.append(error)
            else:
                await check_release(connection, Address(host, port), timeout_s=_CONNECT_TIMEOUT_S)
                return connection
        for failure in reversed(failures):
            # A node would keep trying, because its peer may renew the certificate.
            if isinstance(failure.__cause__, ssl.SSLCertVerificationError):
                raise refused_certificate(host, port, failure.__cause__) from failure
        raise failures[0]

    host = f"[{listener.host}]" if ":" in listener.host else listener.host
    return f"{host}:{listener.port}", connect


def _is_among(settings: Settings, servers: str) -> bool:
    return any(
        port == own.port
        and (host == own.host or (is_loopback(host) and (is_loopback(own.host) or is_every_interface(own.host))))
        for host, port in parse_bootstrap(servers)
        for own in (*settings.listeners, *settings.advertised_listeners)
    )


def _reachable(settings: Settings) -> Listener:
    """The inter-broker listener address that the node's certificate covers."""
    own = settings.listeners[0]
    told = next((each for each in settings.advertised_listeners if each.name == own.name), own)
    host = next((each.host for each in (told, own) if not is_every_interface(each.host)), "127.0.0.1")
    return Listener(name=own.name, host=host, port=told.port or own.port)
