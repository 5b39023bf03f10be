"""Collects what the nodes tell a client: status, topics, groups, running settings, health and metrics. It only reads.

Invariant: the login goes to an HTTP listener only with TLS, or on this machine.
"""

from __future__ import annotations

import asyncio
import base64
import os
import re
import subprocess
import sys
from collections.abc import Mapping, Sequence
from http import HTTPStatus
from typing import Any, Final

from raftkafka.cli.commands.debug.bundle import FILE_BYTES_MAX, Bundle
from raftkafka.cli.commands.debug.settings import learn_settings, shown
from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.connection.security import client_security
from raftkafka.client.http_request import HttpLimits, HttpRequest, origin, send
from raftkafka.model.api.cluster import DescribedBroker
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.frozen import frozen
from raftkafka.operations.deploy.cluster import is_loopback
from raftkafka.settings.parsers import optional_listener
from raftkafka.settings.validate import is_every_interface
from raftkafka.settings.values import Listener

STATUS: Final = {"status.txt": "cluster status", "status.json": "cluster status --json"}
"""Files, and the commands of `rk` that print them. These also take a node's login."""
_LISTS: Final = {"topics.json": "topic describe --json", "groups.json": "group list --json"}
_NODE_INFO: Final = re.compile(r'(?m)^raftkafka_node_info\{cluster_id="([^"]*)",node_id="(\d+)"')
_COMMAND_MAX_S: Final = 120.0
_METRICS_BYTES_MAX: Final = 8 * FILE_BYTES_MAX


@frozen
class Access:
    """How this run reaches the cluster. `variables` and `node_login` give the same access to another `rk`."""

    client: Admin
    options: Mapping[str, Any]
    variables: Mapping[str, str]
    node_login: Sequence[str] = ()
    timeout_ms: int


async def collect(bundle: Bundle, access: Access, deployed: Mapping[int, str]) -> None:
    """`deployed` has the HTTP origins of the nodes that are known without the cluster, which may be down."""
    origins, brokers = dict(deployed), list[DescribedBroker]()
    cluster_id = ""
    with bundle.trying("the cluster's status and the running settings"):
        async with access.client as admin:
            described = await admin.describe_cluster()
            brokers, cluster_id = [*described.brokers], described.cluster_id
            found = await asyncio.gather(*(_settings(bundle, admin, each) for each in brokers))
        origins |= {broker.node_id: each for broker, each in zip(brokers, found, strict=True) if each}
        for name, words in (STATUS if access.node_login else STATUS | _LISTS).items():
            await asyncio.to_thread(_command, bundle, access, name, words)
        if access.node_login:
            bundle.lacks(", ".join(_LISTS), "they need a user's login, not --server-properties")
    for node_id in sorted({each.node_id for each in brokers} - origins.keys()):
        is_off = f"node-{node_id}/running.properties" in bundle
        why = "it has no HTTP listener" if is_off else "without its settings, its HTTP listener is not known"
        bundle.lacks(f"the metrics of node {node_id}", why)
    await asyncio.gather(*(_pages(bundle, access, cluster_id, node_id, each) for node_id, each in origins.items()))


def http_origin(listener: Listener | None, host: str) -> str | None:
    """Where a client reaches the HTTP listener of the node at `host`."""
    if listener is None:
        return None
    # A remote node's loopback address would lead to some other program on this machine.
    is_own = not is_every_interface(listener.host) and is_loopback(listener.host) == is_loopback(host)
    return origin("https" if listener.name == "HTTPS" else "http", listener.host if is_own else host, listener.port)


def login_for(url: str, options: Mapping[str, Any]) -> list[tuple[str, str]]:
    """The header with the client's user and password, if the connection protects them."""
    scheme, _, address = url.partition("://")
    user, password = options.get("sasl_plain_username"), options.get("sasl_plain_password")
    if not (user and password and (scheme == "https" or is_loopback(address.rpartition(":")[0].strip("[]")))):
        return []
    return [("Authorization", f"Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}")]


async def _settings(bundle: Bundle, admin: Admin, broker: DescribedBroker) -> str | None:
    """Return the origin of the node's HTTP listener."""
    listener = None
    with bundle.trying(f"the running settings of node {broker.node_id}"):
        resource = ConfigResource(ResourceType.BROKER, str(broker.node_id))
        configs = (await admin.describe_configs([resource]))[resource]
        values = {each.name: each.value for each in configs if each.value is not None}
        own = {each.name: values[each.name] for each in configs if each.name in values and not each.is_default}
        learn_settings(own.items(), bundle.secrets)
        bundle.add(
            f"node-{broker.node_id}/running.properties", "# The values that are not defaults\n" + shown(own.items())
        )
        listener = optional_listener(values.get("http.listener", ""))
    return http_origin(listener, broker.host)


def _command(bundle: Bundle, access: Access, name: str, words: str) -> None:
    """These files have the documented formats, because the commands themselves print them."""
    line = [sys.executable, "-P", "-m", "raftkafka.cli.main", *words.split(), *access.node_login]
    try:
        done = subprocess.run(
            [*line, f"--timeout-ms={access.timeout_ms}"],
            env={**os.environ, **access.variables},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            errors="replace",
            timeout=_COMMAND_MAX_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        bundle.lacks(name, f"rk {words} has not ended within {_COMMAND_MAX_S:g} s")
        return
    if done.stdout:
        bundle.add(name, done.stdout)
    if done.returncode:
        bundle.lacks(f"a part of {name}" if done.stdout else name, done.stderr)


async def _pages(bundle: Bundle, access: Access, cluster_id: str, node_id: int, start: str) -> None:
    """`cluster_id` is empty if the cluster has not answered."""
    wait_s = access.timeout_ms / 1000
    limits = HttpLimits(total_s=2 * wait_s, wait_s=wait_s, response_bytes=_METRICS_BYTES_MAX)
    what = f"the metrics of node {node_id} at {start}"
    if access.node_login:
        what += " (if they need a login or a truststore, use --command-config)"
    with bundle.trying(what):
        tls = client_security(access.options).tls  # type: ignore[arg-type]
        health = await send(HttpRequest(url=f"{start}/health/ready", tls=tls), limits)
        name = f"node-{node_id}/health.txt"
        bundle.add(name, f"{health.status} {health.body.decode(errors='replace')}")
        request = HttpRequest(url=f"{start}/metrics", headers=login_for(start, access.options), tls=tls)
        answer = await send(request, limits)
        if answer.status != HTTPStatus.OK:
            bundle.lacks(what, f"HTTP {answer.status} {answer.reason}")
            return
        text = answer.body.decode(errors="replace")
        if stranger := _stranger_in(text, cluster_id, node_id):
            bundle.discard(name)
            bundle.lacks(what, f"{stranger} answers there")
            return
        lines = text.splitlines(keepends=True)
        # The rows of partitions come first, so that they are what is cut from a large cluster's file.
        lines = sorted((each for each in lines if not each.startswith("#")), key=lambda each: "partition=" not in each)
        bundle.add(f"node-{node_id}/metrics.txt", "".join(lines))
        builds = [each for each in lines if each.startswith("raftkafka_build_info")]
        bundle.add(f"node-{node_id}/version.txt", "".join(builds))


def _stranger_in(metrics: str, cluster_id: str, node_id: int) -> str:
    """Whose metrics these are, if not the node's. Containers that publish their ports all name the same listener."""
    if "raftkafka_" not in metrics:
        return "another program"
    for its_cluster, its_node in _NODE_INFO.findall(metrics):
        if cluster_id and its_cluster not in ("", cluster_id):
            return f"a node of the cluster {its_cluster}"
        if int(its_node) != node_id:
            return f"node {its_node}"
    return ""
