"""Checks `server.properties` files, individually and as a cluster.

`reading` checks each file, so `rk broker` rejects the same errors. This module adds the conflicts between
files: duplicate ids and advertised addresses.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from types import MappingProxyType
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.settings.files.findings import Finding, Level
from raftkafka.settings.files.properties import Property
from raftkafka.settings.files.reading import NO_CHECKS, Checks, Reading
from raftkafka.settings.files.surroundings import NOTHING, Surroundings
from raftkafka.settings.parsers import split_list
from raftkafka.settings.providers import has_placeholder
from raftkafka.settings.values import Settings

__all__ = ["Finding", "Level", "lint"]


@frozen
class _File:
    name: str
    found: dict[str, Property]

    @property
    def broker(self) -> str:
        """The name of this file's broker in messages."""
        given = self.found.get("broker.id") or self.found.get("node.id")
        return f"broker {given.value}" if given is not None and given.value else f"the broker of {self.name}"


_ENDPOINT: Final = re.compile(r"[^:/\s,]*://(?P<host>.*):(?P<port>\d+)")
_ZOOKEEPER: Final = re.compile(r"(?P<host>[A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\])(:(?P<port>\d{1,5}))?")
_EVERY_INTERFACE: Final = ("", "0.0.0.0", "[::]", "::")
_DEFAULT_ID: Final = Property(key="broker.id", value=str(Settings().node_id), line=0)
_AT_BOOT: Final = ("/tmp/", "/var/tmp/", "/dev/shm/")  # noqa: S108 - a log directory there gets a warning


def lint(
    files: Sequence[tuple[str, str | bytes]], surroundings: Surroundings = NOTHING, checks: Checks = NO_CHECKS
) -> list[Finding]:
    """The findings for these (name, content) pairs, ordered by file and line. Those in a JAAS file come last.

    The nodes may have other `surroundings`, so a missing file or variable is only a warning.
    """
    findings: list[Finding] = []
    read: list[_File] = []
    for name, content in files:
        reading = Reading(
            content,
            source=name,
            overrides=MappingProxyType({}),
            surroundings=surroundings,
            checks=checks,
            is_elsewhere=True,
        )
        file = _File(name=name, found=reading.found)
        read.append(file)
        findings += [*reading.findings, *reading.changes, *_of_zookeeper(file), *_of_places(file)]
    findings += [*_same_ids(read), *_same_addresses(read), *_other_voters(read), *_without_secret(read)]
    order = {name: at for at, (name, _) in enumerate(files)}
    return sorted(dict.fromkeys(findings), key=lambda each: (order.get(each.file, len(order)), each.line))


# One file


def _of_zookeeper(file: _File) -> Iterator[Finding]:
    """Check `zookeeper.connect` as Kafka does: whitespace is ignored, and a chroot may follow the servers."""
    found = file.found.get("zookeeper.connect")
    if found is None or not found.value:
        return
    text, slash, path = found.value.partition("/")
    servers = split_list(text)
    for server in servers:
        match = _ZOOKEEPER.fullmatch(server)
        if match is None or not 0 < int(match["port"] or 2181) < 1 << 16:
            yield _at(file, found, Level.WARNING, f"zookeeper.connect: {server!r} is not of the form host:port")
    if not servers:
        yield _at(file, found, Level.WARNING, "zookeeper.connect: names no server")
    blanks = ", whitespace is ignored" if re.search(r"\s", found.value) else ""
    chroot = f", chroot {slash}{path.strip()}" if slash else ""
    servers_text = "1 server" if len(servers) == 1 else f"{len(servers)} servers"
    yield _at(file, found, Level.NOTE, f"zookeeper.connect: accepted, {servers_text}{chroot}{blanks}")


def _of_places(file: _File) -> Iterator[Finding]:
    for name in ("log.dirs", "log.dir", "metadata.log.dir"):
        found = file.found.get(name)
        for directory in split_list(found.value) if found is not None else ():
            if f"{directory}/".startswith(_AT_BOOT):
                assert found is not None
                yield _at(file, found, Level.WARNING, f"{name}: {directory} may be emptied at every boot")


# All files


def _same_ids(files: Sequence[_File]) -> Iterator[Finding]:
    first: dict[str, tuple[_File, Property]] = {}
    for file in files:
        found = file.found.get("broker.id") or file.found.get("node.id") or _DEFAULT_ID
        if not found.value.isdecimal():
            continue
        other, there = first.setdefault(str(int(found.value)), (file, found))
        if other is not file:
            place = f"{other.name}:{there.line}" if there.line else other.name
            given = f"{found.key}={found.value}" if found.line else f"there is no broker.id, and {found.value}"
            text = f"{given} is the id of another broker too ({place})"
            yield _at(file, found, Level.ERROR, text)


def _same_addresses(files: Sequence[_File]) -> Iterator[Finding]:
    first: dict[tuple[str, int], tuple[_File, Property]] = {}
    for file in files:
        found = file.found.get("advertised.listeners")
        if found is None or not found.value:
            found = file.found.get("listeners")
        for host, port in _endpoints(found.value) if found is not None else ():
            assert found is not None
            other, there = first.setdefault((host, port), (file, found))
            if other is not file:
                yield _at(
                    file,
                    found,
                    Level.ERROR,
                    f"{found.key}: {file.broker} advertises {host}:{port}, which {other.broker} advertises already "
                    f"({other.name}:{there.line})",
                )


def _endpoints(text: str) -> Iterator[tuple[str, int]]:
    """The advertised addresses, even if Markdown surrounds them."""
    for part in split_list(text.replace("*", "")):
        match = _ENDPOINT.fullmatch(part)
        if (
            match is not None
            and not has_placeholder(part)
            and match["host"] not in _EVERY_INTERFACE
            and len(match["port"]) <= 5
        ):
            yield match["host"].lower(), int(match["port"])


def _other_voters(files: Sequence[_File]) -> Iterator[Finding]:
    voters = [
        (file, file.found["controller.quorum.voters"]) for file in files if "controller.quorum.voters" in file.found
    ]
    for file, found in voters[1:]:
        before, there = voters[0]
        if set(split_list(found.value)) != set(split_list(there.value)):
            text = (
                f"controller.quorum.voters: differs from {before.name}:{there.line}: these nodes cannot form a cluster"
            )
            yield _at(file, found, Level.ERROR, text)


def _without_secret(files: Sequence[_File]) -> Iterator[Finding]:
    """A sole voter can start without the secret, but then no other node can join it."""
    key = "controller.quorum.voters"
    if len(files) > 1 and any("cluster.secret.file" in file.found for file in files):
        for file in files:
            if key in file.found and "cluster.secret.file" not in file.found:
                text = f"{key}: the other nodes need cluster.secret.file here as well, with the same secret"
                yield _at(file, file.found[key], Level.ERROR, text)


def _at(file: _File, found: Property, level: Level, text: str) -> Finding:
    return Finding(file=file.name, line=found.line, level=level, text=text)
