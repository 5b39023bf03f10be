"""The `server.properties` of a deployed node."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Final

from raftkafka.model import text_files
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.deploy.cluster import Cluster, Node, is_loopback
from raftkafka.operations.deploy.logins import ADMIN
from raftkafka.settings.files.findings import Level
from raftkafka.settings.files.properties import COMMENTS, escaped, parse
from raftkafka.settings.files.reading import Reading
from raftkafka.settings.kafka_keys import is_misspelt

CLIENT_PORT: Final = 9092
RAFT_PORT: Final = 9093
HTTP_PORT: Final = 9644
REGISTRY: Final = (("schema.registry.listener", "HTTPS://:8081"),)
STORE_SECRET: Final = "store.secret"  # noqa: S105 - the name of a file
ETC: Final = "/etc/raftkafka"
VOTERS: Final = "controller.quorum.voters"

_PRODUCTION: Final = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": f"User:{ADMIN}",
    "default.replication.factor": "3",
    "min.insync.replicas": "2",
    "auto.create.topics.enable": "false",
    "controller.quorum.auto.rejoin.enable": "true",
}
_SECRET_KEY: Final = re.compile(r".*(password|secret|secret\.key|jaas\.config|user\.info|keystore\.key)")
_BY_NODE: Final = frozenset({"node.id", "broker.rack", "broker.machine", "object.store.secret.key.file"})
FROM_DESCRIPTION: Final = frozenset({"broker.id", "node.id", VOTERS})


def backup_settings(url: str) -> tuple[tuple[str, str], ...]:
    if not url.strip():
        raise ConfigurationError("--backup needs the URL of an object store, such as s3://BUCKET/PREFIX")
    return ("object.store.url", url.strip()), ("backup.enable", "true")


def file_name(node: Node) -> str:
    return f"server-{node.node_id}.properties"


def text_of(cluster: Cluster, node: Node, *, has_store_secret: bool) -> str:
    own, shared = _own(cluster, node), {**_PRODUCTION, **cluster.settings}
    given = {**cluster.settings, **node.settings}
    if has_store_secret and given.get("object.store.url"):
        own["object.store.secret.key.file"] = f"{ETC}/{STORE_SECRET}"
    if not given.get("log.dir"):  # log.dirs would override it
        shared = {"log.dirs": f"/var/lib/raftkafka/node-{node.node_id}", **shared}
    own = {key: value for key, value in {**own, **node.settings}.items() if value is not None}
    return (
        f"# Node {node.node_id} on {node.host}, written by rk deploy. docs/reference/configuration.md lists all keys.\n"
        f"{lines(own)}\n"
        "# To change these on all nodes, use rk deploy --set KEY=VALUE.\n"
        f"{lines({key: value for key, value in shared.items() if key not in node.settings})}"
    )


def values_of(content: bytes, source: str) -> dict[str, str]:
    """The keys and values of a settings file. Raises ConfigurationError."""
    try:
        text = text_files.text_of(content, comments=COMMENTS)
    except ValueError as error:
        raise ConfigurationError(f"{source} {error}") from error
    return {each.key: each.value.strip() for each in parse(text, source=source)}


def differences(base: Mapping[str, str], found: Mapping[str, str]) -> dict[str, str | None]:
    """The settings of one node that turn `base` into `found`."""
    keys = [key for key in {**base, **found} if key not in FROM_DESCRIPTION]
    return {key: found.get(key) for key in keys if found.get(key) != base.get(key)}


def _own(cluster: Cluster, node: Node) -> dict[str, str]:
    def bound(port: int) -> str:
        # Every interface: Debian resolves a machine's own name to 127.0.1.1, and behind NAT it lacks its address.
        return node.address(port) if is_loopback(node.host) else f":{port}"

    voters = [f"{each.node_id}@{each.address(RAFT_PORT)}" for each in cluster.nodes if each.votes]
    return {
        "broker.id": str(node.node_id),
        "listeners": f"SASL_SSL://{bound(CLIENT_PORT)}",
        "advertised.listeners": f"SASL_SSL://{node.address(CLIENT_PORT)}",
        "controller.listener": f"CONTROLLER://{bound(RAFT_PORT)}",
        VOTERS: ",".join(voters),
        "http.listener": f"HTTPS://{bound(HTTP_PORT)}",
        "listener.security.protocol.map": "SASL_SSL:SASL_SSL,CONTROLLER:SSL",
        "listener.name.controller.ssl.client.auth": "required",
        "ssl.keystore.location": f"{ETC}/node-{node.node_id}.pem",
        "ssl.truststore.location": f"{ETC}/ca.pem",
        "cluster.secret.file": f"{ETC}/cluster.secret",
    }


def lines(settings: Mapping[str, str]) -> str:
    """Lines of a properties file that Java reads alike, although it takes the file for ISO 8859-1."""
    return "".join([f"{key}={escaped(value)}\n" for key, value in settings.items()])


def check_pair(option: str, key: str, value: str) -> None:
    """Raise ConfigurationError unless the description may get this setting."""
    if not re.fullmatch(r"[\w.-]+", key) or not value.isprintable():
        raise ConfigurationError(f"{option} {key}: a setting must be KEY=VALUE on one line")
    if _is_secret(key, value):
        remedy = "--store-secret-file" if key.startswith("object.store.") else "a config provider"
        raise ConfigurationError(f"{option} {key}: the settings are not kept secret, so use {remedy}")


def may_be_shared(cluster: Cluster, key: str, value: str) -> bool:
    """Whether `check` accepts this as a setting of all nodes."""
    return not _is_by_node(cluster, key) and not _is_secret(key, value)


def _is_by_node(cluster: Cluster, key: str) -> bool:
    return key in _own(cluster, cluster.nodes[0]) or key in _BY_NODE


def _is_secret(key: str, value: str) -> bool:
    return bool(_SECRET_KEY.fullmatch(key) and value) and not value.startswith("${")


def check(cluster: Cluster, *, has_store_secret: bool) -> list[str]:
    """Return advice on the settings. Raises ConfigurationError unless every node would start with them."""
    for key, value in cluster.settings.items():
        check_pair("--set", key, value)
        if _is_by_node(cluster, key):
            remedy = "rk deploy chooses it" if key in FROM_DESCRIPTION else "use --set-on HOST"
            raise ConfigurationError(f"--set {key}: this key belongs to one node, so {remedy}")
    advice: dict[str, None] = {}
    for node in cluster.nodes:
        try:
            advice |= dict.fromkeys(_advice(cluster, node, has_store_secret=has_store_secret))
        except ConfigurationError as error:
            raise ConfigurationError(f"{node.host}: {error}" if node.settings else str(error)) from None
    return list(advice)


def _advice(cluster: Cluster, node: Node, *, has_store_secret: bool) -> Iterator[str]:
    for key in sorted(node.settings.keys() & FROM_DESCRIPTION):
        raise ConfigurationError(f"{key} cannot be set: it follows from the nodes in cluster.json")
    given = {**_PRODUCTION, **cluster.settings, **node.settings}
    if f"User:{ADMIN}" not in map(str.strip, (given["super.users"] or "").split(";")):
        raise ConfigurationError(f"--set super.users: the list must keep User:{ADMIN}")
    has_typo = any(map(is_misspelt, given))
    for finding in _reading(cluster, node, has_store_secret=has_store_secret).findings:
        # A node starts without a setting that is misspelt or invalid, and the operator would rely on it in vain.
        is_lost = " is ignored" in finding.text and (finding.level is Level.WARNING or has_typo)
        if finding.level is Level.ERROR or is_lost:
            raise ConfigurationError(finding.text)
        yield finding.text


def _reading(cluster: Cluster, node: Node, *, has_store_secret: bool) -> Reading:
    # Only the node's machine can resolve a placeholder. install.sh checks the file again there.
    text = text_of(cluster, node, has_store_secret=has_store_secret)
    plain = "\n".join([each for each in text.splitlines() if "${" not in each])
    return Reading(plain, source="settings", overrides={})
