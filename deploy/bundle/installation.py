"""Decides what a bundle changes on this machine, and writes it.

The installed `bundle.json` records the machine's node, and the digest of each file as its bundle had it. A file that
differs from that digest was edited here.
"""

from __future__ import annotations

import contextlib
import hashlib
import itertools
import json
import os
import re
import socket
import ssl
import urllib.parse
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from .certificates import handshake, is_truststore, reason_of
from .contents import MANIFEST, SECRET, TRUSTED, Bundle, BundleError, properties_of, read_manifest

_HIDDEN: Final = ("/home", "/root", "/run/user", "/tmp", "/var/tmp")  # noqa: S108 - the unit does not see these
_IF_INTENDED: Final = "If you intend this, add --replace-secrets"


@dataclass(frozen=True, kw_only=True)
class Machine:
    etc: Path = Path("/etc/raftkafka")
    state: Path = Path("/var/lib/raftkafka")
    units: Path = Path("/etc/systemd/system")


@dataclass(frozen=True, kw_only=True)
class Choices:
    """The options of install.sh. `edited` is keep, replace or empty."""

    edited: str = ""
    replace_secrets: bool = False
    skip_host_check: bool = False


class Installation:
    """The constructor only reads, and raises BundleError if the bundle must not be installed."""

    def __init__(self, bundle: Bundle, machine: Machine, choices: Choices) -> None:
        self._bundle, self._machine, self._choices = bundle, machine, choices
        record = machine.etc / MANIFEST
        self._record = read_manifest(record) if record.exists() else {}
        self._is_unused = not self._record and not self._node_ids() and self._has_only_samples()
        self.due: list[str] = []
        self.kept: list[str] = []
        self._saved: list[str] = []
        self._check_identity()
        for name in bundle.files:
            self._decide(name)
        self.certificate_end = self._check_certificates()["notAfter"]
        self._log_dirs, self._store_dirs = self._outside_directories()

    def _node_ids(self) -> set[int]:
        """The nodes that have run here, or are installed or enabled."""
        used = [each.name for each in self._machine.state.glob("node-*") if each.is_dir() and any(each.iterdir())]
        enabled = [each.stem for each in self._machine.units.glob("*.wants/raftkafka@*.service")]
        numbers = [name.removeprefix("node-").removeprefix("raftkafka@") for name in (*used, *enabled)]
        found = {int(each) for each in numbers if each.isdecimal()}
        return found | ({self._record["node_id"]} if self._record else set())

    def _has_only_samples(self) -> bool:
        """install.sh without a bundle leaves samples and a random secret, which no node may ever have used."""
        return all(_is_sample(each) for each in self._machine.etc.glob("server-*.properties"))

    def _check_identity(self) -> None:
        bundle, record = self._bundle, self._record
        if others := self._node_ids() - {bundle.node_id}:
            raise BundleError(
                f"this machine has node {min(others)}, and the bundle is for node {bundle.node_id} on {bundle.host}"
            )
        if record and record["deployment"] != bundle.manifest["deployment"] and not self._choices.replace_secrets:
            raise BundleError(f"the bundle belongs to another cluster than this machine's node. {_IF_INTENDED}")
        if record.get("host") != bundle.host and not self._choices.skip_host_check and not _is_own(bundle.host):
            raise BundleError(
                f"the bundle is for {bundle.host}, which does not resolve to an address of this machine. "
                "If the machine has that name behind NAT, add --skip-host-check"
            )

    def _decide(self, name: str) -> None:
        path, new = self._machine.etc / name, _digest(self._bundle.files[name])
        found = _digest(path.read_bytes()) if path.exists() else None
        recorded = self._record.get("installed", {}).get(name)
        if found == new:
            return
        if found is None or (found == recorded and name != SECRET) or _is_sample(path):
            self.due.append(name)
        elif name == SECRET and (self._is_unused or self._choices.replace_secrets):
            self._replace_and_save(name)
        elif recorded == new:
            self.kept.append(name)
        elif name == SECRET:
            raise BundleError(f"the bundle has another secret than {path}, so the nodes may refuse it. {_IF_INTENDED}")
        elif self._choices.edited == "replace":
            self._replace_and_save(name)
        elif self._choices.edited == "keep":
            self.kept.append(name)
        else:
            raise BundleError(
                f"{path} was edited, and the bundle changes it: add --edited replace, which saves a copy, or --edited keep"
            )

    def _replace_and_save(self, name: str) -> None:
        self.due.append(name)
        self._saved.append(name)

    def _result(self, name: str) -> Path:
        """The file whose content the node will have."""
        return (self._machine.etc if name in self.kept else self._bundle.directory) / name

    def _check_certificates(self) -> dict[str, Any]:
        """Return the certificate that the node will have. The peers still have files like the installed ones."""
        host, etc = self._bundle.host, self._machine.etc
        keystore, trusted = self._result(self._bundle.keystore), self._result(TRUSTED)
        try:
            new = handshake(keystore, trusted, host)
        except OSError as error:
            raise BundleError(f"{keystore} cannot serve {host} with {trusted}: {reason_of(error)}") from error
        if self._choices.replace_secrets or not (etc / TRUSTED).exists():
            return new
        try:
            old = handshake(etc / self._bundle.keystore, etc / TRUSTED, None)
        except OSError:
            old = None  # it is missing, damaged or expired: a renewal must still be possible
        try:
            handshake(keystore, etc / TRUSTED if is_truststore(etc / TRUSTED) else trusted, host)
            if old is not None:
                handshake(etc / self._bundle.keystore, trusted, None)
        except OSError as error:
            raise BundleError(
                f"the bundle has another authority than this machine, so nodes and clients would refuse it. {_IF_INTENDED}"
            ) from error
        if old is not None and ssl.cert_time_to_seconds(new["notBefore"]) < ssl.cert_time_to_seconds(old["notBefore"]):
            raise BundleError(f"the bundle's certificate is older than the installed one. {_IF_INTENDED}")
        return new

    def _outside_directories(self) -> tuple[list[Path], list[Path]]:
        """The directories of logs, and of an object store, that the unit does not make writable by itself."""
        found = properties_of(self._result(self._bundle.settings).read_bytes())
        logs = f"{found.get('log.dirs', found.get('log.dir', ''))},{found.get('metadata.log.dir', '')}".split(",")
        url = urllib.parse.urlsplit(found.get("object.store.url", ""))
        stores = [urllib.parse.unquote(url.path)] if url.scheme == "file" else []
        return list(self._outside(logs)), list(self._outside(stores))

    def _outside(self, names: list[str]) -> Iterator[Path]:
        own = Machine().state / f"node-{self._bundle.node_id}"
        for path in [Path(each.strip()) for each in names]:
            if not path.is_absolute() or path.is_relative_to(own):
                continue
            if any(map(path.is_relative_to, _HIDDEN)) or re.search(r'["\\%]', str(path)):
                raise BundleError(f"the settings name {path}, which a service cannot use")
            # Creating it could put the data below a mount point whose disk is missing.
            if not path.is_dir():
                raise BundleError(f"the settings name {path}, which does not exist: create or mount it first")
            yield path

    def install(self, user: int, group: int, owner: int = 0) -> None:
        """`user` and `group` are those of the service. Repeating the call after a crash completes it."""
        etc, bundle = self._machine.etc, self._bundle
        for name in self._saved:
            names = (etc / f"{name}.before-{number}" for number in itertools.count(1))
            copy = next(each for each in names if not os.path.lexists(each))
            _replace(copy, (etc / name).read_bytes(), (owner, group), 0o600)
            print(f"saved the previous {name} as {copy}")
        for name, content in bundle.files.items():
            if name in self.due:
                _replace(etc / name, content, (owner, group), 0o640)
                print(f"wrote {etc / name}")
            elif not (etc / name).is_symlink():
                # A file that root has moved here by hand may be unreadable for the service.
                os.chown(etc / name, owner, group)
                os.chmod(etc / name, 0o640)
        for name in self.kept:
            print(f"{etc / name} was edited, and stays as it is: delete it to get the bundle's file")
        for path in (*self._log_dirs, *self._store_dirs):
            if path.stat().st_uid == 0 and not {each.name for each in path.iterdir()} - {"lost+found"}:
                os.chown(path, user, group)
        drop_in = self._machine.units / f"raftkafka@{bundle.node_id}.service.d" / "10-bundle.conf"
        drop_in.parent.mkdir(parents=True, exist_ok=True)
        _replace(drop_in, self._drop_in().encode(), (owner, -1), 0o644)
        record = {**bundle.manifest, "installed": {name: _digest(content) for name, content in bundle.files.items()}}
        _replace(etc / MANIFEST, json.dumps(record, indent=2).encode(), (owner, group), 0o640)
        print(f"the certificate of node {bundle.node_id} is valid until {self.certificate_end}")

    def _drop_in(self) -> str:
        lines = [
            "# install.sh rewrites this file. Put your own changes into another one, with systemctl edit.",
            "[Unit]",
            f"Wants=raftkafka-logins@{self._bundle.node_id}.service",
            *(f'RequiresMountsFor="{path}"' for path in self._log_dirs),
            *("After=remote-fs.target" for _ in self._store_dirs),
            "[Service]",
            *(f'ReadWritePaths="{path}"' for path in self._log_dirs),
            # A node starts without its object store.
            *(f'ReadWritePaths="-{path}"' for path in self._store_dirs),
        ]
        return "\n".join(lines) + "\n"


def _digest(content: bytes) -> str:
    return hashlib.sha256(content.replace(b"\r\n", b"\n")).hexdigest()


def _is_sample(path: Path) -> bool:
    sample = Path(__file__).parents[1] / path.name
    return path.suffix == ".properties" and sample.exists() and sample.read_bytes() == path.read_bytes()


def _is_own(host: str) -> bool:
    """Whether a socket can bind to an address of this host. Nothing is sent."""
    with contextlib.suppress(OSError):
        for family, kind, _, _, address in socket.getaddrinfo(host, 0, type=socket.SOCK_DGRAM):
            with contextlib.suppress(OSError), socket.socket(family, kind) as trial:
                trial.bind(address)
                return True
    return False


def _replace(path: Path, content: bytes, owners: tuple[int, int], mode: int) -> None:
    """The file appears at once, durably, with its owner and mode."""
    new = path.with_name(f"{path.name}.new")
    new.unlink(missing_ok=True)
    with open(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        file.write(content)
        file.flush()
        os.fchown(file.fileno(), *owners)
        os.fchmod(file.fileno(), mode)
        os.fsync(file.fileno())
    new.replace(path)
    directory = os.open(path.parent, os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)
