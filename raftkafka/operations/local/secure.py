"""`rk up --secure`: TLS, logins and ACLs for a local cluster, with a super user as the first user.

A secured directory stays secured. Its certificates are renewed shortly before they expire.
"""

from __future__ import annotations

import os
import secrets
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, Final

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.model.escaping import shell_word
from raftkafka.operations.admin_clients import admin_as_node
from raftkafka.operations.certificates import issue_into
from raftkafka.operations.client_properties.files import read_file
from raftkafka.operations.client_properties.security import options_of
from raftkafka.operations.local.layout import HOST, NodePlace
from raftkafka.operations.terminal.output import line

USER: Final = "admin"
PROPERTIES: Final = "client.properties"
_NODES: Final = "nodes"
_RENEWED_BEFORE: Final = timedelta(days=30)
_TIMEOUT_MS: Final = 30_000


def is_secured(directory: Path) -> bool:
    return (directory / PROPERTIES).exists()


def secure(directory: Path, places: Sequence[NodePlace]) -> None:
    """Create the certificates and the first user's password if they are missing."""
    certificate = directory / "certs" / f"{_NODES}.pem"
    if not certificate.exists() or _ends_soon(certificate):
        issue_into(directory / "certs", _NODES, hosts=["localhost", HOST, "::1"])
    path = directory / PROPERTIES
    password = _login(path)[1] if path.exists() else secrets.token_urlsafe(18)
    text = "".join(f"{key}={value}\n" for key, value in _client_properties(directory, places, password))
    # Create the file with its final mode, so that other users can never read it.
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="utf-8") as file:
        file.write(text)


def _ends_soon(certificate: Path) -> bool:
    from raftkafka.security.stores import read_store

    own = read_store(read_bounded(certificate, SETTINGS), source=str(certificate)).certificates[0]
    return own.not_valid_after_utc < datetime.now(UTC) + _RENEWED_BEFORE


def _client_properties(directory: Path, places: Sequence[NodePlace], password: str) -> Iterator[tuple[str, object]]:
    yield "bootstrap.servers", ",".join(place.address for place in places)
    yield "security.protocol", "SASL_SSL"
    yield "ssl.truststore.type", "PEM"
    yield "ssl.truststore.location", directory / "certs" / "ca.pem"
    yield "sasl.mechanism", "SCRAM-SHA-512"
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    yield "sasl.jaas.config", f'{module} required username="{USER}" password="{password}";'


def properties(directory: Path, place: NodePlace, *, nodes: int) -> list[str]:
    """The settings that override a node's plaintext defaults. A single node has no controller listener."""
    return [
        f"listeners=SASL_SSL://{place.address}",
        "listener.security.protocol.map=CONTROLLER:SSL,SASL_SSL:SASL_SSL",
        f"ssl.keystore.location={directory / 'certs' / _NODES}.pem",
        f"ssl.truststore.location={directory / 'certs' / 'ca.pem'}",
        *(["listener.name.controller.ssl.client.auth=required"] if nodes > 1 else []),
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        f"super.users=User:{USER}",
    ]


def client_options(directory: Path) -> dict[str, Any]:
    """The security options for this command's own clients."""

    return {**options_of(read_file(str(directory / PROPERTIES)))}


def create_user(directory: Path, place: NodePlace) -> None:
    """Create the first user if it does not exist. Raises ApiError."""
    from raftkafka.model.errors import ErrorCode
    from raftkafka.operations.terminal.session import run

    async def ask() -> None:
        async with admin_as_node(str(place.properties), _TIMEOUT_MS) as admin:
            [known] = await admin.describe_user_scram_credentials([USER])
            if known.error_code is ErrorCode.RESOURCE_NOT_FOUND:
                await admin.set_password(USER, _login(directory / PROPERTIES)[1])

    run(ask())


def _login(path: Path) -> tuple[str, str]:
    from raftkafka.settings.security.jaas import parse_value

    found = parse_value(read_file(str(path))["sasl.jaas.config"]).options
    return found["username"], found["password"]


def console_login(directory: Path) -> tuple[str, str]:
    """The name and the password of the first user."""
    return _login(directory / PROPERTIES)


def print_settings(directory: Path, places: Sequence[NodePlace]) -> None:
    """Print the client settings, ready to copy."""
    path, authority = directory / PROPERTIES, directory / "certs" / "ca.pem"
    user, password = _login(path)
    servers = ",".join(place.address for place in places)
    line("")
    line(
        "Everything is encrypted, and clients log in. The first user may do everything; add others with rk user and rk acl."
    )
    line(f"rk, Kafka's scripts and Java: {path}")
    line(f"  export RK_COMMAND_CONFIG={shell_word(path)}")
    line("librdkafka (confluent-kafka, kcat; before 2.6.1 with sasl.mechanism=PLAIN):")
    for key, value in (
        ("bootstrap.servers", servers),
        ("security.protocol", "SASL_SSL"),
        ("ssl.ca.location", authority),
        ("sasl.mechanism", "SCRAM-SHA-512"),
        ("sasl.username", user),
        ("sasl.password", password),
    ):
        line(f"  {key}={value}")
    line("Python (raftkafka.client, kafka-python):")
    line(f'  bootstrap_servers="{servers}", security_protocol="SASL_SSL", ssl_cafile="{authority}",')
    line(f'  sasl_mechanism="SCRAM-SHA-512", sasl_plain_username="{user}", sasl_plain_password="{password}"')
    if places[0].registry is not None:
        line("Schema registry (confluent-kafka's SchemaRegistryClient):")
        line(f"  url={','.join(place.registry_url for place in places)}")
        line(f"  ssl.ca.location={authority}")
        line(f"  basic.auth.user.info={user}:{password}")
    line("")
