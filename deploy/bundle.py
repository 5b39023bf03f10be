"""Checks a bundle of `rk deploy` against this machine, and installs its files. install.sh runs it.

It uses only the standard library, so that a wrong bundle is refused before anything is installed. The installed
`bundle.json` records the machine's node, and the digest of each file as its bundle had it. A file that differs from that
digest was edited here.
"""

from __future__ import annotations

import argparse
import contextlib
import grp
import hashlib
import itertools
import json
import os
import pwd
import re
import socket
import ssl
import sys
import urllib.parse
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

FORMAT: Final = 1
USER: Final = "raftkafka"
MANIFEST: Final = "bundle.json"
SECRET: Final = "cluster.secret"  # noqa: S105 - the name of a file
TRUSTED: Final = "ca.pem"
_HIDDEN: Final = ("/home", "/root", "/run/user", "/tmp", "/var/tmp")  # noqa: S108 - the unit does not see these
_IF_INTENDED: Final = "If you intend this, add --replace-secrets"


class BundleError(Exception):
    """The bundle is refused. The message is one line."""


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


class Bundle:
    """A complete bundle. `files` are in the order of their installation: an authority goes before its certificate."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        if not (directory / MANIFEST).is_file():
            raise BundleError(f"{directory} is no bundle: give the directory DIR/HOST that rk deploy has written")
        self.manifest = _manifest(directory / MANIFEST)
        self.node_id: int = self.manifest["node_id"]
        self.host: str = self.manifest["host"]
        self.keystore, self.settings = f"node-{self.node_id}.pem", f"server-{self.node_id}.properties"
        self.files: dict[str, bytes] = {}
        for name in (TRUSTED, self.keystore, *self.manifest["secrets"], self.settings):
            if not (directory / name).is_file():
                raise BundleError(f"{directory} lacks {name}: copy the whole bundle again")
            self.files[name] = (directory / name).read_bytes()
        for name, digest in self.manifest["secrets"].items():
            if hashlib.sha256(self.files[name]).hexdigest() != digest:
                raise BundleError(f"{directory / name} is not the file that rk deploy wrote: copy the bundle again")
        found = _properties(self.files[self.settings])
        if found.get("node.id", found.get("broker.id")) != str(self.node_id):
            raise BundleError(f"{directory / self.settings} does not have the bundle's node id, {self.node_id}")


class Installation:
    """The constructor only reads, and raises BundleError if the bundle must not be installed."""

    def __init__(self, bundle: Bundle, machine: Machine, choices: Choices) -> None:
        self._bundle, self._machine, self._choices = bundle, machine, choices
        record = machine.etc / MANIFEST
        self._record = _manifest(record) if record.exists() else {}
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
        """The nodes that have run here, or are installed."""
        used = [each.name for each in self._machine.state.glob("node-*") if each.is_dir() and any(each.iterdir())]
        found = {int(name[5:]) for name in used if name[5:].isdecimal()}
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
        elif recorded == new and (name == SECRET or self._choices.edited != "replace"):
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
            new = _handshake(keystore, trusted, host)
        except OSError as error:
            raise BundleError(f"{keystore} cannot serve {host} with {trusted}: {_reason(error)}") from error
        if self._choices.replace_secrets or not (etc / TRUSTED).exists():
            return new
        try:
            old = _handshake(etc / self._bundle.keystore, etc / TRUSTED, None)
        except OSError:
            old = None  # it is missing, damaged or expired: a renewal must still be possible
        try:
            _handshake(keystore, etc / TRUSTED if _is_readable(etc / TRUSTED) else trusted, host)
            if old is not None:
                _handshake(etc / self._bundle.keystore, trusted, None)
        except OSError as error:
            raise BundleError(
                f"the bundle has another authority than this machine, so nodes and clients would refuse it. {_IF_INTENDED}"
            ) from error
        if old is not None and ssl.cert_time_to_seconds(new["notBefore"]) < ssl.cert_time_to_seconds(old["notBefore"]):
            raise BundleError(f"the bundle's certificate is older than the installed one. {_IF_INTENDED}")
        return new

    def _outside_directories(self) -> tuple[list[Path], list[Path]]:
        """The directories of logs, and of an object store, that the unit does not make writable by itself."""
        found = _properties(self._result(self._bundle.settings).read_bytes())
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
            print(f"{etc / name} was edited, and stays as it is")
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


def _manifest(path: Path) -> dict[str, Any]:
    try:
        found: dict[str, Any] = json.loads(path.read_bytes())
        if found["format"] != FORMAT:
            raise BundleError(f"{path} is from a newer release: use its install.sh")
        kinds = {"deployment": str, "host": str, "node_id": int, "secrets": dict}
        if not all(isinstance(found[key], kind) for key, kind in kinds.items()) or SECRET not in found["secrets"]:
            raise ValueError
        if not all(re.fullmatch(r"\w+\.\w+", name) for name in found["secrets"]):
            raise ValueError
    except (ValueError, KeyError, TypeError) as error:
        raise BundleError(f"{path} is damaged") from error
    return found


def _properties(content: bytes) -> dict[str, str]:
    text = re.sub(r"\\\r?\n\s*", "", content.decode("utf-8-sig", "replace"))
    return {key: value.strip() for key, value in re.findall(r"^[ \t]*([\w.-]+)[ \t]*[=: \t](.*)", text, re.MULTILINE)}


def _digest(content: bytes) -> str:
    return hashlib.sha256(content.replace(b"\r\n", b"\n")).hexdigest()


def _is_sample(path: Path) -> bool:
    sample = Path(__file__).with_name(path.name)
    return path.suffix == ".properties" and sample.exists() and sample.read_bytes() == path.read_bytes()


def _is_own(host: str) -> bool:
    """Whether a socket can bind to an address of this host. Nothing is sent."""
    with contextlib.suppress(OSError):
        for family, kind, _, _, address in socket.getaddrinfo(host, 0, type=socket.SOCK_DGRAM):
            with contextlib.suppress(OSError), socket.socket(family, kind) as trial:
                trial.bind(address)
                return True
    return False


def _is_readable(trusted: Path) -> bool:
    with contextlib.suppress(OSError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(trusted)
        return True
    return False


def _handshake(keystore: Path, trusted: Path, host: str | None) -> dict[str, Any]:
    """Connect two nodes with these files in memory, and return the certificate. Raises OSError if either refuses."""
    server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname = host is not None
    for context in (server, client):
        context.verify_mode = ssl.CERT_REQUIRED
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        context.load_cert_chain(keystore, password="")
        context.load_verify_locations(trusted)
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = client.wrap_bio(back, there, server_hostname=host), server.wrap_bio(there, back, server_side=True)
    for end in ends * 3:
        with contextlib.suppress(ssl.SSLWantReadError):
            end.do_handshake()
    return dict(ends[0].getpeercert() or {})


def _reason(error: OSError) -> str:
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"{error.verify_message.rstrip('.')} (check the bundle, and this machine's clock)"
    return "a file is damaged, or the key does not fit" if isinstance(error, ssl.SSLError) else str(error)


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


def main() -> int:
    parser = argparse.ArgumentParser(description="A part of install.sh.")
    parser.add_argument("step", choices=["check", "install"], help="check prints the node id and the files to write")
    parser.add_argument("bundle", type=Path)
    parser.add_argument("--edited", default="")
    parser.add_argument("--replace-secrets", action="store_true")
    parser.add_argument("--skip-host-check", action="store_true")
    options = parser.parse_args()
    choices = Choices(
        edited=options.edited, replace_secrets=options.replace_secrets, skip_host_check=options.skip_host_check
    )
    try:
        bundle = Bundle(options.bundle)
        installation = Installation(bundle, Machine(), choices)
        if options.step == "check":
            print(bundle.node_id, *installation.due)
        else:
            installation.install(pwd.getpwnam(USER).pw_uid, grp.getgrnam(USER).gr_gid)
    except (BundleError, OSError) as error:
        print(f"install.sh: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
