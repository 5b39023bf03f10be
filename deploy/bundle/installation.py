"""Decides what a bundle changes on this machine, and writes it.

The installed `bundle.json` records the machine's node, and the digest of each file as its bundle had it. A file that
differs from that digest was edited here. Invariants: no key, certificate or setting is overwritten without a copy; only
the first installation lets a node found a cluster.
"""

from __future__ import annotations

import contextlib
import json
import os
import socket
import ssl
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from . import own_settings
from .certificates import handshake, is_truststore, reason_of
from .contents import LOGINS, MANIFEST, SECRET, TRUSTED, Bundle, BundleError, digest, properties_of
from .directories import Directories
from .machine import Machine, replace_file, save_copy

_IF_INTENDED: Final = "If you intend this, add --replace-secrets"
_LEARNED: Final = frozenset({"controller.quorum.voters"})
"""A running node learns changes of these from its cluster."""


@dataclass(frozen=True, kw_only=True)
class Choices:
    """The options of install.sh. `edited` is keep, replace or empty."""

    edited: str = ""
    replace_secrets: bool = False
    skip_host_check: bool = False
    join: bool = False
    found_again: bool = False


class Installation:
    """The constructor only reads, and raises BundleError if the bundle must not be installed."""

    def __init__(self, bundle: Bundle, machine: Machine, choices: Choices) -> None:
        self._bundle, self._machine, self._choices = bundle, machine, choices
        self._record = machine.record()
        self._is_unused = not machine.node_ids() and self._has_only_samples()
        self._contents = dict(bundle.files)
        self.due: list[str] = []
        self.kept: list[str] = []
        self._check_identity()
        for name in bundle.files:
            self._decide(name)
        self.certificate_end = self._check_certificates()["notAfter"]

        before = machine.settings(bundle.node_id)
        after = before if bundle.settings in self.kept else properties_of(self._contents[bundle.settings])
        self.changed_keys = [key for key in {**before, **after} if before.get(key) != after.get(key)]
        self._directories = Directories(after, machine, bundle.node_id)
        self._directories.check_usable()
        Directories(before, machine, bundle.node_id).check_successor(self._directories)
        if not self._directories.has_data:  # the file may have been edited after the node's start
            Directories(self._record.get("settings", {}), machine, bundle.node_id).check_successor(self._directories)
        if choices.found_again and self._directories.has_data:
            raise BundleError("--found-again is only for nodes that have lost their data, and this one has some")
        is_first = not self._record and not choices.join and not self._directories.has_data
        self.may_found = is_first or choices.found_again

    @property
    def needs_restart(self) -> bool:
        """A running node takes new certificates by itself."""
        has_new_secret = any(name.endswith(".secret") for name in self.due)
        return has_new_secret or self._choices.found_again or not _LEARNED.issuperset(self.changed_keys)

    def _has_only_samples(self) -> bool:
        """install.sh without a bundle leaves samples and a random secret, which no node may ever have used."""
        return all(_is_sample(each) for each in self._machine.etc.glob("server-*.properties"))

    def _check_identity(self) -> None:
        bundle, record, secret = self._bundle, self._record, self._machine.etc / SECRET
        nodes = {record["node_id"]} if record else self._machine.node_ids()
        # A machine may have further nodes of the same cluster, but it has only one bundle.
        is_neighbour = not record and secret.exists() and secret.read_bytes() == bundle.files[SECRET]
        if nodes and bundle.node_id not in nodes and not is_neighbour:
            # A host that `rk deploy` has removed keeps its directories, and gets another id when it is added again.
            remedy = "" if record else f". If that node has left its cluster, delete {self._machine.home(min(nodes))}"
            raise BundleError(
                f"this machine has node {min(nodes)}, and the bundle is for node {bundle.node_id} on {bundle.host}{remedy}"
            )
        if record and record["deployment"] != bundle.manifest["deployment"] and not self._choices.replace_secrets:
            raise BundleError(f"the bundle belongs to another cluster than this machine's node. {_IF_INTENDED}")
        if record.get("host") != bundle.host and not self._choices.skip_host_check and not _is_own(bundle.host):
            raise BundleError(
                f"the bundle is for {bundle.host}, which does not resolve to an address of this machine. "
                "If the machine has that name behind NAT, add --skip-host-check"
            )

    def _decide(self, name: str) -> None:
        path, new = self._machine.etc / name, digest(self._bundle.files[name])
        found = digest(path.read_bytes()) if path.exists() else None
        recorded = self._record.get("installed", {}).get(name)
        if found == new:
            return
        may_go = (self._is_unused or self._choices.replace_secrets) if name == SECRET else found == recorded
        if found is None or may_go or _is_sample(path):
            self.due.append(name)
        elif recorded == new:
            self.kept.append(name)
        elif name == SECRET:
            raise BundleError(f"the bundle has another secret than {path}, so the nodes may refuse it. {_IF_INTENDED}")
        elif self._choices.edited == "replace" or (name == self._bundle.settings and self._merges(path, recorded)):
            self.due.append(name)
        elif self._choices.edited == "keep":
            self.kept.append(name)
        else:
            raise BundleError(
                f"{path} was edited, and the bundle changes it: add --edited replace, which saves a copy, or --edited keep"
            )

    def _merges(self, path: Path, recorded: str | None) -> bool:
        """Give the new settings this machine's own, unless both have changed the same key."""
        found, new = path.read_bytes(), self._bundle.files[path.name]
        base = self._record.get("settings") or own_settings.guessed_base(found, new, recorded)
        merged = None if base is None else own_settings.merged(found, base, new)
        if merged is not None:
            self._contents[path.name] = merged
        return merged is not None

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
                f"the bundle has another authority (CA) than this machine, so nodes and clients would refuse it. {_IF_INTENDED}"
            ) from error
        if old is not None and ssl.cert_time_to_seconds(new["notBefore"]) < ssl.cert_time_to_seconds(old["notBefore"]):
            raise BundleError(f"the bundle's certificate is older than the installed one. {_IF_INTENDED}")
        return new

    def install(self, user: int, group: int, owner: int = 0) -> None:
        """`user` and `group` are those of the service. Repeating the call after a crash completes it."""
        etc, bundle = self._machine.etc, self._bundle
        for name, content in self._contents.items():
            if name in self.due:
                if (etc / name).exists() and name != LOGINS and not _is_sample(etc / name):
                    print(f"saved the previous {name} as {save_copy(etc / name, (owner, group))}")
                replace_file(etc / name, content, (owner, group), 0o640)
                print(f"wrote {etc / name}")
            elif not (etc / name).is_symlink():
                # A file that root has moved here by hand may be unreadable for the service.
                os.chown(etc / name, owner, group)
                os.chmod(etc / name, 0o640)
        for name in self.kept:
            print(f"{etc / name} was edited, and stays as it is: delete it to get the bundle's file")
        self._prepare_directories(user, group)
        drop_in = self._machine.drop_in(bundle.node_id)
        drop_in.parent.mkdir(parents=True, exist_ok=True)
        replace_file(drop_in, self._drop_in().encode(), (owner, -1), 0o644)
        is_same_cluster = self._record.get("deployment") == bundle.manifest["deployment"]
        record = {
            **(self._record if is_same_cluster else {}),  # with the notes of `rk deploy --install`
            **bundle.manifest,
            "installed": {name: digest(content) for name, content in bundle.files.items()},
            "settings": properties_of(bundle.files[bundle.settings]),
        }
        replace_file(etc / MANIFEST, json.dumps(record, indent=2).encode(), (owner, group), 0o640)
        print(f"the certificate of node {bundle.node_id} is valid until {self.certificate_end}")

    def _prepare_directories(self, user: int, group: int) -> None:
        known, node_id = self._directories, self._bundle.node_id
        for path in known.outside(known.audit):
            path.mkdir(mode=0o750, parents=True, exist_ok=True)
        for path in known.outside([*known.logs, *known.metadata, *known.stores, *known.audit]):
            if path.stat().st_uid == 0 and not {each.name for each in path.iterdir()} - {"lost+found"}:
                os.chown(path, user, group)
        if self.may_found:
            self._machine.home(node_id).mkdir(mode=0o700, parents=True, exist_ok=True)
            os.chown(self._machine.home(node_id), user, group)
            replace_file(self._machine.founding_file(node_id), b"", (user, group), 0o600)

    def _drop_in(self) -> str:
        known, node_id = self._directories, self._bundle.node_id
        needed = list(known.outside([*known.logs, *known.metadata, *known.audit]))
        stores = list(known.outside(known.stores))
        lines = [
            "# install.sh rewrites this file. Put your own changes into another one, with systemctl edit.",
            "[Unit]",
            f"Wants=raftkafka-logins@{node_id}.service",
            *(f'RequiresMountsFor="{path}"' for path in needed),
            *("After=remote-fs.target" for _ in stores),
            "[Service]",
            f"Environment=RAFTKAFKA_FOUNDING_FILE={Machine().founding_file(node_id)}",
            *(f'ReadWritePaths="{path}"' for path in needed),
            # A node starts without its object store.
            *(f'ReadWritePaths="-{path}"' for path in stores),
        ]
        return "\n".join(lines) + "\n"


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
