"""Could this node start again from its settings file, certificates and secrets, and would the others accept it?

The running node reads the files itself, because only it has the user and the mounts of the service.
"""

from __future__ import annotations

import hmac
import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.adapters.peers.sources import KafkaSources
from raftkafka.adapters.system.file_stamps import Stamp, stamp_of
from raftkafka.adapters.system.settings_files import load_file
from raftkafka.adapters.system.surroundings import OsSurroundings
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.model.api.node_files import FileProblem, NodeTrust
from raftkafka.model.cluster_secret import accepted
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.ids import NodeId
from raftkafka.node.parts.security import tls_duties
from raftkafka.node.secret_files import secret_files, with_secrets
from raftkafka.node.start_directories import check_directories
from raftkafka.settings.validate import validate
from raftkafka.settings.values import Settings

if TYPE_CHECKING:
    from raftkafka.adapters.tls.listener import ListenerTls


class _StreamError(Exception):
    """The settings refer to a pipe or a terminal."""


class _NotingSurroundings(OsSurroundings):
    """Notes the files that settings refer to, such as `${file:...}` and the JAAS file."""

    def __init__(self) -> None:
        super().__init__()
        self.paths: list[Path] = []

    def read(self, path: str) -> bytes:
        self.paths.append(Path(path))
        if _is_stream(Path(path)):
            raise _StreamError(path)
        return super().read(path)


class StartFiles:
    """Implements `ports.node_files.NodeFiles`."""

    def __init__(self, settings: Settings, tls: Mapping[str, ListenerTls], store: MetadataStore) -> None:
        self._running = settings
        self._tls = tls
        self._store = store
        self._peers: Mapping[NodeId, NodeTrust] = {}
        self._next = settings
        """The settings of the next start, as far as they could be read."""
        self._replaced: set[str] = set()
        """The listeners that the next start gives other settings or hosts, or omits."""
        self._surroundings = _NotingSurroundings()
        self._error = ""
        self._stamps: list[Stamp] | None = None

    @property
    def has_tls_between_nodes(self) -> bool:
        return any(each.serves_nodes for each in self._tls.values())

    @property
    def depends_on_peers(self) -> bool:
        self._read()
        return self._changes_secret or any(each.waits_for_peers for each in self._tls.values())

    def trust(self) -> NodeTrust:
        stores = [stores for each in self._tls.values() if each.serves_nodes for stores in each.public_stores()]
        return NodeTrust(stores=tuple(stores), secrets=_hashes(self._running.cluster_secret))

    def compare_with(self, peers: Mapping[NodeId, NodeTrust]) -> None:
        if peers != self._peers and self._replaced:
            self._stamps = None
        self._peers = peers
        stopped = frozenset(peers) - self._store.image.active()
        for name, each in self._tls.items():
            stores = {node: [s for s in trust.stores if s.listener == name] for node, trust in peers.items()}
            each.compare_with(stores, stopped)

    def problems(self) -> tuple[FileProblem, ...]:
        self._read()
        found = dict.fromkeys(filter(None, [self._error, *self._of_secret()]), True)
        if self._changes_secret and not found:
            found["the node still uses and accepts the cluster secrets that it read at its start"] = False
        for name, each in self._tls.items():
            for text, harms in each.problems():
                # New settings, such as another password or host, may make a file right that this process cannot use.
                found[text] = found.get(text, False) or (harms and name not in self._replaced)
        node_id = self._running.node_id
        return tuple([FileProblem(node_id=node_id, text=text, prevents_restart=harms) for text, harms in found.items()])

    def _read(self) -> None:
        origin, coming = self._running.origin, self._next
        stores = [store.location for _, each in coming.tls for store in (each.keystore, each.truststore)]
        files = [*([origin.path] if origin else []), *secret_files(coming), *_store_files(coming)]
        stamps = [stamp_of(each) for each in (*files, *stores, *self._surroundings.paths)]
        # An error may pass without a change, like a lack of descriptors.
        if stamps == self._stamps and not self._error:
            return
        self._stamps, self._error = stamps, ""
        try:
            if not any(map(_is_stream, files)):
                self._next = with_secrets(self._settings())
                self._replaced = _replaced_listeners(self._running, self._next)
                self._check(self._next)
        except _StreamError:
            return
        except ConfigurationError as error:
            self._error = "; ".join(str(error).splitlines())

    def _settings(self) -> Settings:
        if (origin := self._running.origin) is None:
            return self._running
        try:
            content = read_bounded(origin.path, SETTINGS)
        except OSError as error:
            raise ConfigurationError(f"{origin.path}: cannot be read: {error.strerror}") from error
        self._surroundings.paths.clear()
        overrides = dict(origin.overrides)
        return load_file(
            content, source=str(origin.path), overrides=overrides, surroundings=self._surroundings
        ).settings

    def _check(self, coming: Settings) -> None:
        """Raises ConfigurationError. The running listeners judge the stores whose settings and hosts stay."""
        validate(coming)
        check_directories(self._running, coming)
        if _store_files(coming):
            from raftkafka.node.parts.tiering import open_store

            open_store(coming.object_store)  # reads the files, and sends nothing
        for name, each in coming.tls:
            if name in self._replaced or name not in self._tls:
                from raftkafka.adapters.tls.listener import ListenerTls

                ListenerTls(name, each, tls_duties(coming)[name]).check_as_successor(self._tls.get(name))

    @property
    def _changes_secret(self) -> bool:
        return accepted(self._next.cluster_secret) != accepted(self._running.cluster_secret)

    def _of_secret(self) -> Iterator[str]:
        if not self._changes_secret:
            return
        coming, image = self._next, self._store.image
        source, own = f"cluster.secret.file {coming.cluster_secret_file}", _hashes(coming.cluster_secret)
        for node_id in sorted(image.active() - {self._running.node_id}):
            # A node of an earlier release tells nothing. It has one secret, which this node uses too.
            theirs = self._peers.get(node_id, NodeTrust()).secrets or _hashes(self._running.cluster_secret)[:1]
            if own[0] not in theirs:
                yield f"{source}: node {node_id} does not accept this secret"
            elif theirs[0] not in own:
                yield f"{source}: node {node_id} still uses a secret that this node would no longer accept"
        old, new = KafkaSources(self._running.cluster_secret), KafkaSources(coming.cluster_secret)
        for name, link in image.links.items():
            if new.decrypt(link.sealed_access) is None and old.decrypt(link.sealed_access) is not None:
                yield f"{source}: the link {name} needs the old secret; give its credentials again with rk link alter"


def _replaced_listeners(running: Settings, coming: Settings) -> set[str]:
    """A new host concerns all listeners, because those for clients repeat the refusals of those between nodes."""
    moves, kept = tls_duties(running) != tls_duties(coming), dict(coming.tls)
    return {name for name, each in running.tls if moves or each != kept.get(name)}


def _store_files(settings: Settings) -> list[Path]:
    store = settings.object_store
    return list(filter(None, [store.secret_key_file, store.ca_file])) if store.is_enabled else []


def _is_stream(path: Path) -> bool:
    """A pipe or a terminal can be read only once."""
    return os.path.exists(path) and not os.path.isfile(path) and not os.path.isdir(path)


def _hashes(secret: bytes) -> tuple[bytes, ...]:
    return tuple([hmac.digest(each, b"raftkafka secret in use", "sha256") for each in accepted(secret)])
