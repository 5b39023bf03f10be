"""Brings a cluster's directory up to date with a description.

Invariants: a refused run changes no existing cluster; a run that dies can be repeated; `cluster.json` exists only once
the authority and the secrets do, and before any bundle has them.
"""

from __future__ import annotations

import dataclasses
import fcntl
import os
import shutil
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import MappingProxyType
from typing import Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen
from raftkafka.operations.authority_files import KEY, read_authority
from raftkafka.operations.deploy import contents, packaged, sources
from raftkafka.operations.deploy.cluster import FILE, Cluster, Node, encode
from raftkafka.operations.deploy.contents import keystore_name
from raftkafka.operations.deploy.edits import Edits
from raftkafka.operations.deploy.wishes import Draft, Wishes, draft_of
from raftkafka.operations.private_files import PRIVATE, PUBLIC, locked, replace_file, save_copy
from raftkafka.operations.terminal.output import say
from raftkafka.security.authority import issue

_ENDS_SOON: Final = timedelta(days=30)


@frozen
class Outcome:
    """`written` has names relative to the directory, and `expiries` the end of each host's certificate."""

    cluster: Cluster
    written: tuple[str, ...]
    expiries: Mapping[str, datetime]
    notes: tuple[str, ...]


def update(directory: Path, wishes: Wishes) -> Outcome:
    """A run that connects to nothing. Raises ConfigurationError, OSError."""
    with held(directory, wishes):
        draft = draft_of(directory, wishes)
        return Update(directory, draft, wishes).write(draft.cluster)


@contextmanager
def held(directory: Path, wishes: Wishes) -> Iterator[None]:
    """Create the directory if needed, and keep other runs out of it."""
    if not directory.exists():
        draft_of(directory, wishes)  # a mistake must not leave a directory behind
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    if _is_held(directory):
        say(f"waiting for another rk deploy in {directory} to end")
    with locked(directory):
        yield


def _is_held(directory: Path) -> bool:
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    finally:
        os.close(descriptor)
    return False


class Update:
    """The files of a draft. The constructor creates the authority and the secrets of a new directory, and nothing else.

    The secrets, and the keystores in `installed` by host, are what the hosts have. Another operator may have changed
    them, and they are not in git. With `stand_ins` for missing passwords, this is a preview, which is never written: it
    does without the CA's key too. Raises ConfigurationError, OSError.
    """

    def __init__(
        self,
        directory: Path,
        draft: Draft,
        wishes: Wishes,
        *,
        cluster_secret: bytes | None = None,
        store_secret: bytes | None = None,
        installed: Mapping[str, bytes] = MappingProxyType({}),
        stand_ins: Mapping[str, str] = MappingProxyType({}),
    ) -> None:
        self._directory, self._draft, self._wishes, self._now = directory, draft, wishes, datetime.now(UTC)
        self.cluster = draft.cluster
        rules = packaged.rules()
        if draft.stored is None:
            hide_secrets_from_git(directory)
            sources.create_missing(directory, self._now)
        self.has_passwords = not sources.missing_passwords(directory)
        self._is_preview = bool(stand_ins)
        store_secret = store_secret or wishes.store_secret
        stored = sources.read(directory, cluster_secret=cluster_secret, store_secret=store_secret, passwords=stand_ins)
        self._sources = dataclasses.replace(stored, store_secret=wishes.store_secret or stored.store_secret)
        self._files = list(contents.files_of(draft.cluster, self._sources, rules))
        before = [] if draft.stored is None else list(contents.files_of(draft.stored, stored, rules))
        choice = wishes.edited if self.has_passwords else wishes.edited or "keep"
        self._edits = Edits(directory, draft.cluster, self._files, before, choice, left=draft.left)
        self._keystores = {node.host: self._keystore(node, installed.get(node.host)) for node in self.cluster.nodes}

    def content(self, name: str) -> bytes:
        """What a derived file will have, with the operator's edits."""
        return self._edits.content(name)

    def client_settings(self, node: Node, user: str) -> bytes:
        return contents.client_settings([node], user, self._sources).encode()

    def bundle(self, node: Node, cluster_secret: bytes | None = None) -> dict[str, bytes]:
        """The files of a bundle by name, with another secret if one is given."""
        given = dataclasses.replace(self._sources, cluster_secret=cluster_secret or self._sources.cluster_secret)
        files = {
            file.name: file.content if file.is_secret else self.content(file.name)
            for file in contents.bundle_of(self.cluster, node, given)
        }
        files[keystore_name(node)] = self._keystores[node.host]
        return {name.rpartition("/")[2]: content for name, content in files.items()}

    def write(self, cluster: Cluster) -> Outcome:
        """`cluster` is the draft's, or differs from it only in what no derived file has."""
        directory = self._directory
        hide_secrets_from_git(directory)
        notes = [*self._draft.notes, *self._write_secrets()]
        write_description(directory, cluster)
        for node in cluster.nodes:
            (directory / node.host).mkdir(mode=0o700, exist_ok=True)
        written = self._edits.write()
        for node in cluster.nodes:
            if _write_changed(directory / keystore_name(node), self._keystores[node.host]):
                written.append(keystore_name(node))
        private = [*(each.name for each in self._files if each.is_secret), *map(keystore_name, cluster.nodes)]
        _make_private(directory, private)
        expiries = {host: end_of(content) for host, content in self._keystores.items()}
        notes += [*self._edits.notes, *_warnings(directory, cluster, expiries, self._now)]
        return Outcome(cluster=cluster, written=tuple(written), expiries=expiries, notes=tuple(notes))

    def finish(self, cluster: Cluster) -> None:
        """Store the description after an installation. The bundles of the hosts that have left hold secrets."""
        for node in self.cluster.leaving:
            shutil.rmtree(self._directory / node.host, ignore_errors=True)
        write_description(self._directory, cluster)

    def _write_secrets(self) -> Iterator[str]:
        for path, content in (
            (sources.cluster_secret_file(self._directory), self._sources.cluster_secret),
            (sources.store_secret_file(self._directory), self._sources.store_secret),
        ):
            if content is None:
                continue
            if path.exists() and read_bounded(path, SETTINGS) != content:
                yield f"{path} has changed, and the previous one is saved as {save_copy(path, 'before').name}"
            _write_changed(path, content)

    def _keystore(self, node: Node, installed: bytes | None) -> bytes:
        """The newer one of the bundle's and the host's, unless it ends soon, or else a new one."""
        if self._wishes.renews:
            return self._new_keystore(node)
        found, path = [], self._directory / keystore_name(node)
        if path.exists():
            found.append(read_bounded(path, SETTINGS))
            if not _is_readable(found[0]):
                raise ConfigurationError(f"{path} has no readable certificate: --renew issues a new one")
        if installed is not None and _is_readable(installed):
            found.append(installed)
        newest = max(found, key=lambda each: _certificate(each).not_valid_before_utc, default=None)
        if newest is None:
            return self._new_keystore(node)
        if end_of(newest) < self._now + _ENDS_SOON:
            # Without the CA's key, or for another CA's certificate, the run can only warn.
            with suppress(ConfigurationError, InvalidSignature, TypeError, ValueError):
                authority = read_authority(self._directory / sources.CERTS)
                _certificate(newest).verify_directly_issued_by(_certificate(authority.certificate))
                if end_of(renewed := self._new_keystore(node)) > end_of(newest) + timedelta(days=1):
                    return renewed
        return newest

    def _new_keystore(self, node: Node) -> bytes:
        if self._is_preview and not (self._directory / sources.CERTS / KEY).exists():
            return b""
        return _issued(self._directory, node, self._now, self._wishes.days)


def end_of(keystore: bytes) -> datetime:
    return _certificate(keystore).not_valid_after_utc


def write_description(directory: Path, cluster: Cluster) -> None:
    _write_changed(directory / FILE, encode(cluster).encode(), mode=PUBLIC)


def hide_secrets_from_git(directory: Path) -> None:
    """Append the rules that `.gitignore` lacks. The directory may be a repository with rules of its own."""
    path = directory / ".gitignore"
    before = read_bounded(path, SETTINGS) if path.exists() else b""
    missing = [each for each in contents.GITIGNORE.encode().splitlines() if each not in before.splitlines()]
    if missing:
        replace_file(path, b"\n".join([*before.splitlines(), *missing, b""]), mode=PUBLIC)


def _write_changed(path: Path, content: bytes, *, mode: int = PRIVATE) -> bool:
    is_changed = not path.exists() or read_bounded(path, SETTINGS) != content
    if is_changed:
        replace_file(path, content, mode=mode)
    return is_changed


def _issued(directory: Path, node: Node, now: datetime, days: int) -> bytes:
    authority = read_authority(directory / sources.CERTS)
    left = end_of(authority.certificate) - now
    if left < timedelta(days=1):
        raise ConfigurationError(f"the CA in {directory / sources.CERTS} has expired: it must be changed")
    # A certificate is worthless once its authority has ended, so it does not claim a longer life.
    issued = issue(authority, f"node-{node.node_id}", now, hosts=[node.host], days=min(days, left.days))
    return issued.key + issued.certificate


def _certificate(content: bytes) -> x509.Certificate:
    return x509.load_pem_x509_certificate(content)


def _is_readable(keystore: bytes) -> bool:
    try:
        _certificate(keystore)
    except ValueError:
        return False
    return True


def _make_private(directory: Path, names: Iterable[str]) -> None:
    """A copy or a checkout may have widened the modes."""
    kept = [*(directory / sources.SECRETS).iterdir(), directory / sources.CERTS / KEY]
    for path in [*kept, *(directory / name for name in names)]:
        if path.is_file() and not path.is_symlink() and path.stat().st_mode & 0o007:
            path.chmod(PRIVATE)


def _warnings(directory: Path, cluster: Cluster, expiries: Mapping[str, datetime], now: datetime) -> Iterator[str]:
    for host, end in expiries.items():
        if end < now + _ENDS_SOON:
            yield f"the certificate of {host} is valid only until {end:%Y-%m-%d}: --renew issues a new one with the CA's key"
    hosts = {node.host for node in (*cluster.nodes, *cluster.leaving)}
    for manifest in sorted(directory.glob("*/bundle.json")):
        if manifest.parent.name not in hosts:
            yield f"{manifest.parent} is the bundle of a host that has left the cluster: delete it"
