"""Kafka's broker configs that have no setting here, but whose value follows from how a node works. Pure.

Programs read them with DescribeConfigs. A key is listed only if Kafka's meaning of the value is true of this node.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from raftkafka.model.api.configs import ConfigType
from raftkafka.settings.files.roles import CONTROLLER
from raftkafka.settings.sasl import SaslSettings
from raftkafka.settings.tls import TlsSettings
from raftkafka.settings.values import Settings

Implied = tuple[str, ConfigType, object]
"""A name, its type and its value."""

_T: Final = ConfigType
_FIXED: Final[tuple[Implied, ...]] = (
    # One event loop does the work of Kafka's thread pools.
    ("background.threads", _T.INT, 1),
    ("group.coordinator.threads", _T.INT, 1),
    ("log.cleaner.threads", _T.INT, 1),
    ("num.io.threads", _T.INT, 1),
    ("num.network.threads", _T.INT, 1),
    ("num.recovery.threads.per.data.dir", _T.INT, 1),
    ("num.replica.fetchers", _T.INT, 1),
    # Always on
    ("controlled.shutdown.enable", _T.BOOLEAN, True),
    ("log.cleaner.enable", _T.BOOLEAN, True),
    ("transaction.partition.verification.enable", _T.BOOLEAN, True),
    # Always off
    ("alter.config.policy.class.name", _T.CLASS, None),
    ("client.quota.callback.class", _T.CLASS, None),
    ("config.providers", _T.LIST, ""),
    ("controller.quorum.auto.join.enable", _T.BOOLEAN, False),
    ("controller.quorum.bootstrap.servers", _T.LIST, ""),
    ("cordoned.log.dirs", _T.LIST, ""),
    ("create.topic.policy.class.name", _T.CLASS, None),
    ("delegation.token.secret.key", _T.PASSWORD, None),
    ("kafka.metrics.reporters", _T.LIST, ""),
    ("log.preallocate", _T.BOOLEAN, False),
    ("metric.reporters", _T.LIST, ""),
    ("transaction.two.phase.commit.enable", _T.BOOLEAN, False),
    # The broker's side of topic configs that have no effect
    ("compression.gzip.level", _T.INT, 1),
    ("compression.lz4.level", _T.INT, 9),
    ("compression.zstd.level", _T.INT, 3),
    ("log.segment.delete.delay.ms", _T.LONG, 60_000),
    # Fixed limits. A buffer size of -1 means that the operating system chooses it.
    ("fetch.max.bytes", _T.INT, 55 << 20),
    ("max.request.partition.size.limit", _T.INT, 2_000),
    ("offsets.topic.compression.codec", _T.INT, 0),
    ("queued.max.request.bytes", _T.LONG, -1),
    ("replica.socket.receive.buffer.bytes", _T.INT, -1),
    ("socket.listen.backlog.size", _T.INT, 1_024),
    ("socket.receive.buffer.bytes", _T.INT, -1),
    ("socket.send.buffer.bytes", _T.INT, -1),
)


def implied_configs(settings: Settings) -> Iterator[Implied]:
    """The `ssl` and `sasl` keys describe the first listener that uses them."""
    yield from _FIXED
    votes = not settings.voters or any(each.node_id == settings.node_id for each in settings.voters)
    yield "process.roles", _T.LIST, "broker,controller" if votes else "broker"
    yield "controller.listener.names", _T.LIST, CONTROLLER
    names = [each.name for each in settings.listeners]
    yield "inter.broker.listener.name", _T.STRING, names[0]
    yield "security.inter.broker.protocol", _T.STRING, _protocol(settings, names[0])
    protocols = [f"{name}:{_protocol(settings, name)}" for name in (*names, CONTROLLER)]
    yield "listener.security.protocol.map", _T.STRING, ",".join(protocols)
    sasl = next((each for name, each in settings.sasl if name in names), SaslSettings())
    yield "sasl.enabled.mechanisms", _T.LIST, sasl.mechanisms
    tls = next((each for name, each in settings.tls if name in names), TlsSettings())
    yield "ssl.cipher.suites", _T.LIST, tls.ciphers
    yield "ssl.client.auth", _T.STRING, tls.client_auth
    yield "ssl.enabled.protocols", _T.LIST, tls.protocols
    yield "ssl.endpoint.identification.algorithm", _T.STRING, "https" if tls.checks_host else ""
    yield "ssl.keystore.location", _T.STRING, tls.keystore.location
    yield "ssl.principal.mapping.rules", _T.STRING, tls.principal_mapping_rules
    yield "ssl.truststore.location", _T.STRING, tls.truststore.location


def _protocol(settings: Settings, listener: str) -> str:
    transport = "SSL" if listener in dict(settings.tls) else "PLAINTEXT"
    return f"SASL_{transport}" if listener in dict(settings.sasl) else transport
