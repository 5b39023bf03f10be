"""`rk deploy --recover`: rebuilds a cluster's directory from its hosts.

Invariants: it changes no host, and overwrites no file of the directory without a copy.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.authority_files import CERTIFICATE, KEY
from raftkafka.operations.deploy import node_settings, packaged, sources
from raftkafka.operations.deploy.cluster import FILE, Cluster, Node, canonical, encode
from raftkafka.operations.deploy.contents import keystore_name, settings_name
from raftkafka.operations.deploy.directory import hide_secrets_from_git
from raftkafka.operations.deploy.logins import PROMETHEUS
from raftkafka.operations.deploy.membership import HOSTS_MIN, with_voters
from raftkafka.operations.deploy.remote.guards import Brokers
from raftkafka.operations.deploy.remote.hosts import Host, connect, on_each
from raftkafka.operations.deploy.remote.live_cluster import LiveCluster
from raftkafka.operations.deploy.remote.prometheus import Prometheus
from raftkafka.operations.deploy.remote.rotation import SECRET
from raftkafka.operations.deploy.remote.secrets_check import setting_command
from raftkafka.operations.deploy.remote.session import HostError, Ssh
from raftkafka.operations.private_files import PRIVATE, PUBLIC, locked, replace_file, save_copy
from raftkafka.operations.terminal.output import say


def recover(directory: Path, names: Sequence[str], ssh_command: Sequence[str]) -> None:
    """Write the description and the secrets. One host is enough while the cluster serves. Raises RaftKafkaError."""
    if not names:
        raise ConfigurationError("--recover needs at least one host of the cluster")
    ssh = Ssh(ssh_command, packaged.kit())
    with ExitStack() as ends:
        hosts = on_each(dict.fromkeys(map(canonical, names)), lambda name: _deployed(ssh, name, ends), at_once=False)
        status = LiveCluster(hosts, 0).status() or {}
        hosts, dead = with_other_hosts(hosts, status.get("brokers", ()), lambda name: _deployed(ssh, name, ends))
        cluster = described(hosts, dead)
        password = _scraping_password(ssh, cluster, ends)
    if status:
        cluster = with_voters(cluster, {each["node_id"] for each in status["voters"]})

    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    with locked(directory):
        hide_secrets_from_git(directory)
        for name, content, mode in _files(cluster, hosts):
            _write(directory / name, content, mode)
        if password:
            _write(sources.password_file(directory, PROMETHEUS), f"{password}\n".encode(), PRIVATE)
        for node in cluster.nodes:  # an outdated copy would count as an edit
            if (path := directory / settings_name(node)).exists():
                save_copy(path, "edited")
                path.unlink()
        for note in _what_is_missing(directory, hosts[0]):
            say(note)
        _write(directory / FILE, encode(cluster).encode(), PUBLIC)


def with_other_hosts(
    hosts: Sequence[Host], brokers: Brokers, reach: Callable[[str], Host]
) -> tuple[list[Host], list[Node]]:
    """All hosts by node id, and the nodes whose machines are dead. Only a description can replace those. Raises HostError."""
    known, found, dead = {each.facts.record["host"] for each in hosts}, list(hosts), []
    for broker in sorted(brokers, key=lambda each: (each["fenced"], each["node_id"])):
        if (name := broker["host"]) in known:
            continue
        known.add(name)
        try:
            found.append(reach(name))
        except HostError as error:
            if not broker["fenced"]:
                raise
            say(f"{error}; of that host's own settings, only the rack is recovered")
            rack = {"broker.rack": broker["rack"]} if broker["rack"] else {}
            dead.append(Node(node_id=broker["node_id"], host=canonical(name), votes=False, settings=rack))
    return sorted(found, key=lambda host: host.node_id), dead


def _deployed(ssh: Ssh, name: str, ends: ExitStack) -> Host:
    host = connect(ssh, name, 0, (), ends)
    if not host.facts.record:
        raise HostError(f"{name} has no node that rk deploy has set up")
    return host


def _scraping_password(ssh: Ssh, cluster: Cluster, ends: ExitStack) -> str:
    try:
        return cluster.prometheus and Prometheus(ssh, cluster.prometheus, ends).password(cluster.deployment)
    except HostError as error:
        say(str(error))
        return ""


def described(hosts: Sequence[Host], dead: Sequence[Node]) -> Cluster:
    """The description that gives the hosts' settings. What all of them have becomes a setting of the cluster."""
    newest = max((host.facts.record for host in hosts), key=lambda record: record.get("revision", 0))
    if any(host.facts.record["deployment"] != newest["deployment"] for host in hosts):
        raise ConfigurationError("these hosts belong to different clusters")
    found = [_settings_on(host) for host in hosts]
    voters = {int(each.partition("@")[0]) for each in found[0].get(node_settings.VOTERS, "").split(",") if "@" in each}
    node_ids = {*(host.node_id for host in hosts), *(node.node_id for node in dead)}
    if voters - node_ids or len(node_ids) < HOSTS_MIN:
        raise ConfigurationError(
            "the cluster has further hosts, and no node serves that could name them: list them all"
        )
    nodes = [Node(node_id=each.node_id, host=each.facts.record["host"], votes=each.node_id in voters) for each in hosts]
    cluster = Cluster(
        deployment=newest["deployment"],
        revision=newest.get("revision", 0),
        founded=not all(host.facts.may_found for host in hosts),
        prometheus=newest.get("prometheus", ""),
        nodes=tuple(nodes),
        last_node_id=max(newest.get("last_node_id", 0), *node_ids),
        settings={},
    )
    has_secret = any(node_settings.STORE_SECRET in host.facts.files for host in hosts)

    def own(cluster: Cluster, node: Node, values: Mapping[str, str]) -> dict[str, str | None]:
        text = node_settings.text_of(cluster, node, has_store_secret=has_secret)
        return node_settings.differences(node_settings.values_of(text.encode(), FILE), values)

    shared = {
        key: value
        for key, value in own(cluster, nodes[0], found[0]).items()
        if value and all(each.get(key) == value for each in found) and node_settings.may_be_shared(cluster, key, value)
    }
    cluster = replace(cluster, settings=shared)
    nodes = [replace(node, settings=own(cluster, node, values)) for node, values in zip(nodes, found, strict=True)]
    return replace(cluster, nodes=tuple(sorted([*nodes, *dead], key=lambda node: node.node_id)))


def _settings_on(host: Host) -> dict[str, str]:
    name = f"server-{host.node_id}.properties"
    return node_settings.values_of(_file(host, name), f"{host.name}: {name}")


def _file(host: Host, name: str) -> bytes:
    if name not in host.facts.files:
        raise HostError(f"{host.name}: {node_settings.ETC}/{name} is missing")
    return host.facts.files[name]


def _files(cluster: Cluster, hosts: Sequence[Host]) -> Iterator[tuple[str, bytes, int]]:
    first = hosts[0]
    yield f"{sources.CERTS}/{CERTIFICATE}", _file(first, CERTIFICATE), PUBLIC
    for name in (SECRET, node_settings.STORE_SECRET):
        if name in first.facts.files:
            yield f"{sources.SECRETS}/{name}", first.facts.files[name], PRIVATE
    by_id = {host.node_id: host for host in hosts}
    for node in cluster.nodes:
        if node.node_id in by_id:
            yield keystore_name(node), _file(by_id[node.node_id], f"node-{node.node_id}.pem"), PRIVATE


def _write(path: Path, content: bytes, mode: int) -> None:
    if path.exists() and read_bounded(path, SETTINGS) != content:
        say(f"the previous {path} is saved as {save_copy(path, 'before').name}")
    path.parent.mkdir(mode=0o700, exist_ok=True)
    replace_file(path, content, mode=mode)


def _what_is_missing(directory: Path, host: Host) -> Iterator[str]:
    """The hosts have neither passwords nor the authority's key."""
    for path in sources.create_missing_passwords(directory):
        yield (
            f"{path} has a new password, which the cluster does not know. Put the old one there. Or replace it, "
            f"which locks out all who use the old one: {setting_command(host, path)}"
        )
    if not (key := directory / sources.CERTS / KEY).exists():
        yield f"{key} is on no host. A renewal and a new host need it: restore it, or follow the runbook change-the-authority"
