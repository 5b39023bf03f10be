"""The files that `rk deploy` derives from a cluster's description and its secrets.

Invariants: the same sources give the same files; no file names the directory, so it can move; no bundle has a password
or the authority's key.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.operations.deploy import logins, node_settings
from raftkafka.operations.deploy.cluster import Cluster, Node

BUNDLE_FORMAT: Final = 1
"""deploy/bundle reads the bundles."""

GITIGNORE: Final = """\
# Written by rk deploy. These files hold secrets: keep secrets/ and certs/ca-key.pem in a safe place instead.
/secrets/
/certs/*
!/certs/ca.pem
/admin.properties*
/prometheus/password*
/*/node-*.pem*
/*/*.secret*
/*/bundle.json*
/*/logins.json*
*.edited-*
*.before-*
"""

JOB: Final = "raftkafka"
"""The rules depend on this name of Prometheus's job, and group nodes by the label `cluster`."""
_PROMETHEUS: Final = f"""\
# Written by rk deploy. Paths are relative to this file, so the folder can move.
global:
  scrape_interval: 15s
  scrape_timeout: 10s
  evaluation_interval: 15s

rule_files:
  - rules/*.yml

# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["alertmanager.example.com:9093"]

scrape_configs:
  # The rules depend on this job name and group nodes by the `cluster` label.
  - job_name: {JOB}
    scheme: https
    tls_config:
      ca_file: ca.pem
    basic_auth:
      username: {logins.PROMETHEUS}
      password_file: password
    file_sd_configs:
      - files: [targets.yml]
"""


@frozen
class Sources:
    """`trusted` is the text of `ca.pem`, and `passwords` has one for each of the first users."""

    trusted: str
    cluster_secret: bytes
    passwords: Mapping[str, str]
    store_secret: bytes | None


@frozen
class File:
    """`name` is relative to the cluster's directory."""

    name: str
    content: bytes
    is_secret: bool = False


def files_of(cluster: Cluster, sources: Sources, rules: Mapping[str, bytes]) -> Iterator[File]:
    """All files but the nodes' certificates."""
    for node in cluster.nodes:
        yield from bundle_of(cluster, node, sources)
    head = "# The super user's client settings, for rk, Kafka's scripts and Java. Written by rk deploy.\n"
    admin = head + client_settings(cluster.nodes, logins.ADMIN, sources)
    yield File(name="admin.properties", content=admin.encode(), is_secret=True)
    targets = "".join([f'    - "{node.address(node_settings.HTTP_PORT)}"\n' for node in cluster.nodes])
    yield File(name="prometheus/prometheus.yml", content=_PROMETHEUS.encode())
    yield File(name="prometheus/targets.yml", content=f"- labels:\n    cluster: main\n  targets:\n{targets}".encode())
    yield File(name="prometheus/ca.pem", content=sources.trusted.encode())
    yield File(name="prometheus/password", content=f"{sources.passwords[logins.PROMETHEUS]}\n".encode(), is_secret=True)
    for name, content in rules.items():
        yield File(name=f"prometheus/rules/{name}", content=content)


def settings_name(node: Node) -> str:
    return f"{node.host}/{node_settings.file_name(node)}"


def keystore_name(node: Node) -> str:
    return f"{node.host}/node-{node.node_id}.pem"


@lru_cache(maxsize=2)
def _first_logins(passwords: tuple[tuple[str, str], ...], cluster_secret: bytes) -> bytes:
    """Cached, because the hashes are slow on purpose."""
    return logins.encode(dict(passwords), cluster_secret).encode()


def bundle_of(cluster: Cluster, node: Node, sources: Sources) -> Iterator[File]:
    """The files of one bundle, but its certificate."""
    first_logins = _first_logins(tuple(sources.passwords.items()), sources.cluster_secret)
    secrets = {"cluster.secret": sources.cluster_secret, logins.FILE: first_logins}
    if sources.store_secret is not None:
        secrets[node_settings.STORE_SECRET] = sources.store_secret
    settings = node_settings.text_of(cluster, node, has_store_secret=sources.store_secret is not None)
    manifest = {
        "format": BUNDLE_FORMAT,
        "deployment": cluster.deployment,
        "node_id": node.node_id,
        "host": node.host,
        # No other check would notice that a copy has cut a secret short.
        "secrets": {name: hashlib.sha256(content).hexdigest() for name, content in secrets.items()},
    }
    yield File(name=settings_name(node), content=settings.encode())
    yield File(name=f"{node.host}/ca.pem", content=sources.trusted.encode())
    for name, content in {**secrets, "bundle.json": f"{json.dumps(manifest, indent=2)}\n".encode()}.items():
        yield File(name=f"{node.host}/{name}", content=content, is_secret=True)


def client_settings(nodes: Iterable[Node], user: str, sources: Sources) -> str:
    servers = ",".join([node.address(node_settings.CLIENT_PORT) for node in nodes])
    password = sources.passwords[user].replace("\\", "\\\\").replace('"', '\\"')
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    login = {"sasl.jaas.config": f'{module} required username="{user}" password="{password}";'}
    trusted = "\\n\\\n  ".join(sources.trusted.splitlines())
    return (
        f"bootstrap.servers={servers}\n"
        "security.protocol=SASL_SSL\n"
        "sasl.mechanism=SCRAM-SHA-512\n"
        f"{node_settings.lines(login)}"
        "ssl.truststore.type=PEM\n"
        f"ssl.truststore.certificates={trusted}\n"
    )
