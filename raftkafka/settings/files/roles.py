"""Interprets Kafka's listener and role keys: the purpose of each listener, and the node's quorum.

As in Kafka, `controller.listener.names` takes listeners out of those for clients, `inter.broker.listener.name`
chooses the one that brokers use, and controller addresses are not advertised. Unlike in Kafka, every node is a broker,
unless its only other listener is CONTROLLER_ONLY.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.model.api.broker_lifecycle import CONTROLLER_ONLY
from raftkafka.settings import parsers
from raftkafka.settings.sasl import SaslSettings
from raftkafka.settings.security.lookup import Keys
from raftkafka.settings.security.protocols import ListenerSecurity
from raftkafka.settings.tls import SecurityProtocol
from raftkafka.settings.validate import controller_listener, is_every_interface, is_loopback
from raftkafka.settings.values import Listener, Settings

CONTROLLER: Final = "CONTROLLER"
_BOTH: Final = frozenset({"broker", "controller"})
_INTER_BROKER: Final = "security.inter.broker.protocol"
_NAMES: Final = "controller.listener.names"
_PROTOCOLS: Final = "listener.security.protocol.map"
_VOTERS: Final = "controller.quorum.voters"
_BOOTSTRAP: Final = "controller.quorum.bootstrap.servers"


def with_roles(settings: Settings, keys: Keys) -> Settings:
    """The settings with these keys applied."""
    controllers = {name.upper() for name in keys.parsed("controller.listener.names", parsers.names) or ()}
    settings, protocols = _with_security(settings, keys, controllers)
    settings = _without_controllers(settings, keys, controllers)
    if any(each.name == CONTROLLER_ONLY for each in settings.listeners):
        settings = _as_dedicated_controller(settings, keys)
    else:
        settings = _with_inter_broker_listener_first(settings, keys, protocols)
    _check_quorum(settings, keys)
    _check_roles(settings, keys)
    return settings


def _with_security(
    settings: Settings, keys: Keys, controllers: set[str]
) -> tuple[Settings, dict[str, SecurityProtocol]]:
    """Set the security protocol of every listener. The controller listener is renamed to CONTROLLER."""
    security = ListenerSecurity(keys, controllers | {CONTROLLER})
    for listener in settings.listeners:
        if listener.name != CONTROLLER_ONLY:
            security.add(listener.name)
    _add_controller(security, settings, keys, controllers)
    if (http := settings.http_listener) is not None:
        security.add(http.name, key="http.listener", default="SSL" if http.name == "HTTPS" else "PLAINTEXT")
    if settings.schema_registry_listener is not None:
        _add_registry(security, settings.schema_registry_listener.name, keys, controllers)
    if settings.zookeeper.listener is not None:
        security.add(settings.zookeeper.listener.name, key="zookeeper.listener", default="PLAINTEXT")
    security.finish()
    if security.encrypts(CONTROLLER_ONLY) and not security.tls.keys() & {CONTROLLER, *controllers}:
        text = f"{CONTROLLER_ONLY} has the protocol of the controller listener, which does not encrypt"
        keys.error(_PROTOCOLS, f"{_PROTOCOLS}: {text}")

    def renamed[T](found: dict[str, T]) -> tuple[tuple[str, T], ...]:
        return tuple([(CONTROLLER if name in controllers else name, each) for name, each in found.items()])

    return replace(settings, tls=renamed(security.tls), sasl=renamed(security.sasl)), security.protocols


def _add_registry(security: ListenerSecurity, name: str, keys: Keys, controllers: set[str]) -> None:
    """A misspelt HTTPS must not become a listener without TLS."""
    key, is_mapped = "schema.registry.listener", name in dict(keys.parsed(_PROTOCOLS, parsers.protocol_map) or ())
    if name in {*controllers, CONTROLLER, CONTROLLER_ONLY}:
        keys.error(key, f"{key}: {name} is the name of a listener for nodes; use HTTP or HTTPS")
    elif name not in {"HTTP", "HTTPS"} and not is_mapped:
        keys.error(key, f"{key}: must begin with HTTP://, HTTPS:// or a name in {_PROTOCOLS}, not {name}", _PROTOCOLS)
    elif name not in security.protocols:
        security.add(name, key=key, default="SSL" if name == "HTTPS" else "PLAINTEXT")


def _add_controller(security: ListenerSecurity, settings: Settings, keys: Keys, controllers: set[str]) -> None:
    """The protocol of Raft, if `listeners` has no controller listener. It is never less secure than the file says."""
    if (given := settings.controller_listener) is not None:
        security.add(given.name, key="controller.listener", default="PLAINTEXT")
        if given.name in security.tls and given.name not in {*controllers, CONTROLLER}:
            remedy = f"name it {CONTROLLER}, and map {CONTROLLER}:SSL on all nodes at once, or {CONTROLLER}:PLAINTEXT"
            keys.error("controller.listener", f"controller.listener: Raft would not use TLS on {given.name}; {remedy}")
    elif settings.voters and not controllers.intersection(each.name for each in settings.listeners):
        name = next((each for each in sorted(controllers) if security.encrypts(each)), CONTROLLER)
        if any(each.node_id == settings.node_id for each in settings.voters):
            security.add(CONTROLLER, key=_VOTERS)
            if name != CONTROLLER and not security.encrypts(CONTROLLER):
                keys.error(
                    _NAMES, f"{_NAMES}: Raft would not use TLS, because {name} is not among the listeners; add it there"
                )
        else:
            # An observer does not listen, but connects to the voters with their protocol.
            security.add(name, key=_VOTERS)
            if security.encrypts(name):
                keys.changed(
                    _VOTERS, f"this node now connects to the voters with TLS, as the protocol of {name} demands"
                )


def _without_controllers(settings: Settings, keys: Keys, controllers: set[str]) -> Settings:
    """Remove the controller listener, which KRaft files list among the other listeners."""
    own = [each for each in settings.listeners if each.name in controllers]
    if not own or settings.controller_listener is not None:
        return settings
    others = tuple([each for each in settings.listeners if each.name not in controllers])
    if not others:
        text = "names only the controller listener, but every node is a broker as well; add one for clients, such as"
        keys.error("listeners", f"listeners: {text} PLAINTEXT://localhost:9092")
        others = Settings().listeners
    told = tuple([each for each in settings.advertised_listeners if each.name not in controllers])
    if told != settings.advertised_listeners:
        text = "the controller's address is not advertised to clients; nodes find it in controller.quorum.voters"
        keys.note("advertised.listeners", f"advertised.listeners: {text}")
    return replace(
        settings, listeners=others, advertised_listeners=told, controller_listener=replace(own[0], name=CONTROLLER)
    )


def _as_dedicated_controller(settings: Settings, keys: Keys) -> Settings:
    """CONTROLLER_ONLY encrypts as the controller listener does. It has no login mechanism but the cluster secret."""
    roles = set(keys.parsed("process.roles", parsers.roles) or ())
    if len(settings.listeners) > 1 or roles != {"controller"}:
        text = f"{CONTROLLER_ONLY} is for a node with process.roles=controller and no listener for clients"
        keys.error("listeners", f"listeners: {text}", "process.roles")
    tls = [(CONTROLLER_ONLY, each) for name, each in settings.tls if name == CONTROLLER]
    sasl = (CONTROLLER_ONLY, SaslSettings(mechanisms=()))
    return replace(settings, tls=(*settings.tls, *tls), sasl=(*settings.sasl, sasl))


def _with_inter_broker_listener_first(
    settings: Settings, keys: Keys, protocols: dict[str, SecurityProtocol]
) -> Settings:
    """Brokers use the first listener among themselves."""
    name = (keys.parsed("inter.broker.listener.name", str) or "").upper()
    wanted = keys.parsed(_INTER_BROKER, _protocol_name) or ""
    chosen = [
        each
        for each in settings.listeners
        if (each.name == name if name else each.name in protocols and protocols[each.name].value == wanted)
    ]
    first = (chosen or settings.listeners)[0].name
    if wanted and SecurityProtocol(wanted).encrypts and first in protocols and not protocols[first].encrypts:
        text = f"brokers would use {first}, which does not encrypt; make a listener with {wanted} the inter-broker listener"
        keys.error(_INTER_BROKER, f"{_INTER_BROKER}: {text}", "listeners")
    elif not chosen and (name or wanted):
        key = "inter.broker.listener.name" if name else _INTER_BROKER
        text = f"{key}: {name or wanted} is not among the listeners, brokers use {settings.listeners[0].name}"
        keys.note(key, text)
    return replace(settings, listeners=(*chosen, *[each for each in settings.listeners if each not in chosen]))


def _protocol_name(text: str) -> object:
    return text and parsers.one_of(*SecurityProtocol.__members__)(text.upper())


def _check_quorum(settings: Settings, keys: Keys) -> None:
    """Kafka discovers the voters through these servers. Here the voter ids must be configured, except on a single node."""
    servers: tuple[tuple[str, int], ...] = keys.parsed(_BOOTSTRAP, parsers.addresses) or ()
    if not servers:
        return
    if settings.voters:
        keys.note(_BOOTSTRAP, f"'{_BOOTSTRAP}' is ignored: controller.quorum.voters names the voters")
    elif len(servers) == 1 and _is_own(settings, *servers[0]):
        keys.note(_BOOTSTRAP, f"{_BOOTSTRAP}: names this node alone, which is a cluster of its own")
    else:
        named = ",".join(f"ID@{host}:{port}" for host, port in servers)
        text = f"{_BOOTSTRAP}: other nodes are found by their ids; write controller.quorum.voters={named} with the node.id of each"
        keys.error(_BOOTSTRAP, text, "controller.quorum.voters", "listeners", "controller.listener.names")


def _is_own(settings: Settings, host: str, port: int) -> bool:
    listener = controller_listener(settings)
    named: list[Listener] = [*settings.listeners, *settings.advertised_listeners]
    if listener is None or listener.port != port:
        return False
    if host == listener.host:
        return True
    return is_every_interface(listener.host) and (is_loopback(host) or any(each.host == host for each in named))


def _check_roles(settings: Settings, keys: Keys) -> None:
    roles = set(keys.parsed("process.roles", parsers.roles) or ())
    votes = not settings.voters or any(voter.node_id == settings.node_id for voter in settings.voters)
    if roles == {"controller"} and votes:
        if settings.listeners[0].name != CONTROLLER_ONLY:
            text = "a controller is a broker as well: it keeps partitions and serves clients"
            keys.note("process.roles", f"process.roles: {text}")
    elif roles and roles != (_BOTH if votes else {"broker"}):
        wanted = "broker,controller" if votes else "broker"
        text = f"process.roles: must be {wanted} for a node that is {'one' if votes else 'none'} of controller.quorum.voters"
        keys.error("process.roles", text, "controller.quorum.voters", _BOOTSTRAP, "node.id", "broker.id")
