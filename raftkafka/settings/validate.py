"""Rules that involve several settings.

`faults` finds unworkable or unsafe combinations, `validate` rejects them, and `advise` reports valid but
surprising ones. They are pure, so that settings built in code (tests, embedding) are held to the same rules as those
from a file.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator
from itertools import combinations

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen
from raftkafka.settings.keys import consumer_groups, tiering
from raftkafka.settings.sasl import PLAIN
from raftkafka.settings.tls import ClientAuth, TlsSettings
from raftkafka.settings.values import Listener, Settings


@frozen
class Fault:
    """`key` is the setting to fix. `others` are also involved, so an invalid value in one of them may be the cause."""

    key: str
    text: str
    others: tuple[str, ...] = ()


def is_loopback(host: str) -> bool:
    """True for `localhost` and loopback addresses. Other names are not resolved."""
    if host == "localhost":
        return True
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def is_every_interface(host: str) -> bool:
    return host in {"", "0.0.0.0", "::"}


def controller_listener(settings: Settings) -> Listener | None:
    """Where Raft listens on this node: as configured, else at the node's own entry among the voters; None when alone."""
    if settings.controller_listener is not None:
        return settings.controller_listener
    for voter in settings.voters:
        if voter.node_id == settings.node_id:
            return Listener(name="CONTROLLER", host=voter.host, port=voter.port)
    return None


def validate(settings: Settings) -> None:
    """Refuse settings that contradict each other.

    Raises:
        ConfigurationError: with one clear line.
    """
    for fault in faults(settings):
        raise ConfigurationError(fault.text)


def faults(settings: Settings) -> Iterator[Fault]:
    """All faults for which `validate` rejects these settings."""
    for check in (_listeners, _registry_port, _exposure, _voters, _connections, _sizes, _times):
        yield from check(settings)
    for key, text in tiering.faults(settings.object_store):
        yield Fault(key=key, text=text, others=("object.store.secret.key", "object.store.secret.key.file"))
    if settings.schema_registry_url and settings.schema_registry_listener is not None:
        text = "schema.registry.url: this node has a registry of its own; remove this key or schema.registry.listener"
        yield Fault(key="schema.registry.url", text=text, others=("schema.registry.listener",))


def _listeners(settings: Settings) -> Iterator[Fault]:
    names = [listener.name for listener in settings.listeners]
    if len(set(names)) < len(names):
        yield Fault(key="listeners", text="listeners: each listener needs a name of its own")
    bound = [(listener.port, _family(listener.host)) for listener in settings.listeners if listener.port]
    if any(port == other and {family, its} != {4, 6} for (port, family), (other, its) in combinations(bound, 2)):
        yield Fault(key="listeners", text="listeners: each listener needs a port of its own")
    key = "advertised.listeners"
    for advertised in settings.advertised_listeners:
        if advertised.name not in names:
            text = f"{key}: {advertised.name} is not among the listeners ({', '.join(names)})"
            yield Fault(key=key, text=text, others=("listeners", "controller.listener.names"))
        if is_every_interface(advertised.host) and advertised.host:
            yield Fault(key=key, text=f"{key}: no client can connect to {advertised.host}; name a host")
    if not settings.advertised_listeners:
        for listener in settings.listeners:
            if is_every_interface(listener.host) and listener.host:
                text = f"no client can connect to {listener.host}; set {key} to an address of this host"
                yield Fault(key="listeners", text=f"listeners: {text}", others=(key,))


def _registry_port(settings: Settings) -> Iterator[Fault]:
    key, own = "schema.registry.listener", settings.schema_registry_listener
    if own is None or not own.port:
        return
    for other in (
        *settings.listeners,
        controller_listener(settings),
        settings.http_listener,
        settings.zookeeper.listener,
    ):
        if other is not None and other.port == own.port and _overlap(own.host, other.host):
            text = f"{key}: port {own.port} belongs to {other}; each listener needs a port of its own"
            yield Fault(key=key, text=text, others=("listeners", "http.listener"))


def _overlap(host: str, other: str) -> bool:
    """Whether two listeners surely bind a common address."""
    if {_family(host), _family(other)} == {4, 6}:
        return False
    return host == other or {host, other} == {"localhost", "127.0.0.1"} or any(map(is_every_interface, (host, other)))


def _family(host: str) -> int:
    """4 or 6 for an address; 0 for a name and for every interface, which may be both."""
    try:
        return ipaddress.ip_address(host.partition("%")[0]).version
    except ValueError:
        return 0


def _exposure(settings: Settings) -> Iterator[Fault]:
    """Listeners that other hosts can reach although they do not authenticate clients, or do not protect passwords."""
    if settings.allow_insecure_listeners:
        return
    tls, sasl = dict(settings.tls), dict(settings.sasl)
    exposed = [
        ("listeners", each, "clients do not log in there: use SASL_SSL, or SSL with ssl.client.auth=required")
        for each in settings.listeners
        if each.name not in sasl and not _wants_certificates(tls.get(each.name))
    ]
    exposed += [
        ("listeners", each, "PLAIN sends passwords in clear text: use SASL_SSL, or SCRAM in sasl.enabled.mechanisms")
        for each in settings.listeners
        if each.name in sasl and PLAIN in sasl[each.name].mechanisms and each.name not in tls
    ]
    http, zookeeper, raft = settings.http_listener, settings.zookeeper.listener, controller_listener(settings)
    if http is not None and http.name not in tls:
        exposed.append(("http.listener", http, "it does not encrypt: use HTTPS, with a certificate"))
    if (registry := settings.schema_registry_listener) is not None:
        if not has_logins(settings):
            text = "clients do not log in: use HTTPS, and SASL or ssl.client.auth=required on one of the listeners"
            exposed.append(("schema.registry.listener", registry, text))
        elif registry.name not in tls:
            exposed.append(("schema.registry.listener", registry, "it does not encrypt: use HTTPS, with a certificate"))
    if zookeeper is not None and not (zookeeper.name in tls and settings.authorizer.enabled):
        text = "ZooKeeper clients log in there only if it encrypts (SSL://) and authorizer.class.name is set"
        exposed.append(("zookeeper.listener", zookeeper, text))
    if raft is not None and raft.name not in tls:
        key = "controller.quorum.voters" if settings.controller_listener is None else "controller.listener"
        exposed.append((key, raft, f"it does not encrypt: set listener.security.protocol.map={raft.name}:SSL"))
    for key, listener, why in exposed:
        if not is_loopback(listener.host):
            text = (
                f"{key}: {listener} is reachable from other hosts, and {why}; "
                "or bind it to localhost, or accept the risk with allow.insecure.listeners=true"
            )
            yield Fault(key=key, text=text, others=("allow.insecure.listeners", "node.id", "broker.id"))


def has_logins(settings: Settings) -> bool:
    """Whether clients identify themselves on any listener. The schema registry then admits nobody without a login."""
    tls = dict(settings.tls)
    return bool(settings.sasl) or any(_wants_certificates(tls.get(each.name)) for each in settings.listeners)


def _wants_certificates(tls: TlsSettings | None) -> bool:
    return tls is not None and tls.client_auth is ClientAuth.REQUIRED


def _voters(settings: Settings) -> Iterator[Fault]:
    key = "controller.quorum.voters"
    ids = [voter.node_id for voter in settings.voters]
    addresses = [(voter.host, voter.port) for voter in settings.voters]
    if len(set(ids)) < len(ids):
        yield Fault(key=key, text=f"{key}: a node id appears twice")
    if len(set(addresses)) < len(addresses):
        yield Fault(key=key, text=f"{key}: two voters have the same address")
    if (
        (len(ids) > 1 or (ids and settings.node_id not in ids))
        and not settings.cluster_secret
        and settings.cluster_secret_file is None
    ):
        text = f"{key}: a cluster of more than one node needs cluster.secret.file, the same secret on every node"
        yield Fault(key=key, text=text, others=("cluster.secret.file", "node.id", "broker.id"))


def _connections(settings: Settings) -> Iterator[Fault]:
    if why := why_no_address(settings):
        yield Fault(key="max.connections.per.ip", text=why, others=("max.connections.per.ip.overrides",))


def why_no_address(settings: Settings) -> str | None:
    """Kafka's rule for a limit of 0, which is meant for a list of allowed addresses."""
    if settings.network.connections_per_ip_max or settings.network.connections_per_ip_overrides:
        return None
    return "max.connections.per.ip can be set to zero only if max.connections.per.ip.overrides is set"


def _sizes(settings: Settings) -> Iterator[Fault]:
    message, request = settings.log.message_max_bytes, settings.network.request_max_bytes
    if message > request:
        text = f"message.max.bytes={message} exceeds socket.request.max.bytes={request}"
        yield Fault(key="message.max.bytes", text=text, others=("socket.request.max.bytes",))
    if settings.metadata_log_dir is None and not settings.log_dirs:
        yield Fault(key="log.dirs", text="log.dirs: must name at least one directory")


def _times(settings: Settings) -> Iterator[Fault]:
    controller, replica = settings.controller, settings.replica
    groups = settings.groups
    if groups.min_session_timeout_ms > groups.max_session_timeout_ms:
        yield Fault(
            key="group.min.session.timeout.ms",
            text=(
                f"group.min.session.timeout.ms={groups.min_session_timeout_ms} exceeds "
                f"group.max.session.timeout.ms={groups.max_session_timeout_ms}: no member could join a group"
            ),
            others=("group.max.session.timeout.ms",),
        )
    zookeeper = settings.zookeeper
    if zookeeper.min_session_timeout_ms > zookeeper.max_session_timeout_ms:
        yield Fault(
            key="zookeeper.min.session.timeout.ms",
            text=(
                f"zookeeper.min.session.timeout.ms={zookeeper.min_session_timeout_ms} exceeds "
                f"zookeeper.max.session.timeout.ms={zookeeper.max_session_timeout_ms}: no client could have a session"
            ),
            others=("zookeeper.max.session.timeout.ms",),
        )
    if controller.broker_heartbeat_interval_ms * 2 > controller.broker_session_timeout_ms:
        yield Fault(
            key="broker.heartbeat.interval.ms",
            text=(
                f"broker.heartbeat.interval.ms={controller.broker_heartbeat_interval_ms} must be at most half of "
                f"broker.session.timeout.ms={controller.broker_session_timeout_ms}, or one lost heartbeat fences the broker"
            ),
            others=("broker.session.timeout.ms",),
        )
    # pysyncobj requires a factor above three, which also tolerates two lost heartbeats before an election.
    if controller.raft_heartbeat_ms * 3 >= controller.election_timeout_min_ms:
        yield Fault(
            key="controller.quorum.election.timeout.ms",
            text=(
                f"controller.quorum.election.timeout.ms={controller.election_timeout_min_ms} must be more than three times "
                f"controller.quorum.heartbeat.interval.ms={controller.raft_heartbeat_ms}, or voters keep starting elections"
            ),
            others=("controller.quorum.heartbeat.interval.ms",),
        )
    if replica.fetch_wait_max_ms > replica.lag_time_max_ms:
        yield Fault(
            key="replica.fetch.wait.max.ms",
            text=(
                f"replica.fetch.wait.max.ms={replica.fetch_wait_max_ms} exceeds "
                f"replica.lag.time.max.ms={replica.lag_time_max_ms}: followers would leave the ISR while they wait"
            ),
            others=("replica.lag.time.max.ms",),
        )


def advise(settings: Settings) -> Iterator[tuple[str, str]]:
    """(key, message) pairs for settings that are valid but probably unintended."""
    yield from consumer_groups.advise(settings)
    if settings.object_store.url and not settings.object_store.is_enabled:
        yield tiering.URL, f"'{tiering.URL}' is ignored: {tiering.ENABLE} is false"
    if settings.object_store.url.startswith("file:") and not all(is_loopback(each.host) for each in settings.voters):
        yield tiering.URL, f"{tiering.URL}: all nodes must reach this same directory, as on a network file system"
    voters, replicas = len(settings.voters) or 1, settings.default_replication_factor
    if voters % 2 == 0:
        yield "controller.quorum.voters", f"{voters} voters survive no more failures than {voters - 1} would"
    if replicas > voters:
        yield (
            "default.replication.factor",
            f"default.replication.factor={replicas} exceeds the {voters} node(s): no topic is created automatically",
        )
    if "default.replication.factor" not in dict(settings.given) and replicas == 1:
        replicas = min(3, voters)
    if settings.log.min_insync_replicas > replicas:
        yield (
            "min.insync.replicas",
            (
                f"min.insync.replicas={settings.log.min_insync_replicas} exceeds default.replication.factor={replicas}: "
                "topics created with the default reject acks=all"
            ),
        )
