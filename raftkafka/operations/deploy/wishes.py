"""Applies the command line of `rk deploy` to the description of a cluster, in memory."""

from __future__ import annotations

import secrets
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen
from raftkafka.operations.deploy import node_settings, sources
from raftkafka.operations.deploy.cluster import FILE, Cluster, canonical, decode
from raftkafka.operations.deploy.edits import Moved, with_edited_settings
from raftkafka.operations.deploy.membership import with_hosts

_DATA_KEYS = ("log.dirs", "log.dir", "metadata.log.dir")


@frozen
class Wishes:
    """The command line. An empty value in `settings` or `host_settings` removes its key."""

    hosts: tuple[str, ...]
    added: tuple[str, ...] = ()
    replaced: str | None
    removed: tuple[str, ...]
    settings: Mapping[str, str]
    host_settings: Mapping[tuple[str, str], str]
    """By host and key."""
    store_secret: bytes | None
    renews: bool
    days: int
    edited: str | None
    installs: bool


@frozen
class Draft:
    """A description that is checked, and not yet stored. `stored` is None for a new directory."""

    cluster: Cluster
    stored: Cluster | None
    notes: tuple[str, ...]
    left: frozenset[str] = frozenset()
    """The settings files whose edits the description cannot take."""


def draft_of(directory: Path, wishes: Wishes) -> Draft:
    """Only reads. Raises ConfigurationError, OSError."""
    stored = _stored(directory, wishes)
    has_store_secret = sources.has_store_secret(directory)
    cluster = stored or Cluster(deployment=secrets.token_hex(16), settings={})
    moved = Moved(cluster)
    if wishes.edited != "replace":
        moved = with_edited_settings(directory, cluster, has_store_secret=has_store_secret)
    cluster = with_hosts(
        moved.cluster,
        wishes.hosts,
        added=wishes.added,
        replaced=wishes.replaced,
        removed=wishes.removed,
        installs=wishes.installs,
    )
    cluster = _with_settings(cluster, wishes)
    if wishes.store_secret is not None and not (wishes.store_secret.strip() and "object.store.url" in cluster.settings):
        raise ConfigurationError(
            "--store-secret-file needs a file with a key, and an object store such as that of --backup"
        )
    advice = node_settings.check(cluster, has_store_secret=has_store_secret or wishes.store_secret is not None)
    # Advice is given by the run that earns it, and not by every later one.
    known = _earlier_advice(stored, has_store_secret=has_store_secret)
    notes = (*moved.notes, *(each for each in advice if each not in known), *_notes_on(cluster, stored, wishes))
    return Draft(cluster=cluster, stored=stored, notes=notes, left=moved.left)


def _earlier_advice(stored: Cluster | None, *, has_store_secret: bool) -> list[str]:
    try:
        return [] if stored is None else node_settings.check(stored, has_store_secret=has_store_secret)
    except ConfigurationError:  # this run corrects it
        return []


def described_in(directory: Path) -> Cluster:
    """Raises ConfigurationError, OSError."""
    if not (description := directory / FILE).exists():
        raise ConfigurationError(f"there is no cluster in the directory {directory}: name its directory with --out")
    return decode(read_bounded(description, SETTINGS), str(description))


def _stored(directory: Path, wishes: Wishes) -> Cluster | None:
    description = directory / FILE
    if description.exists():
        return described_in(directory)
    if any(directory.glob("*/bundle.json")):
        raise ConfigurationError(
            f"{description} is missing, and it has the node ids of the bundles there: restore it, or use --recover"
        )
    if wishes.renews or wishes.added or wishes.replaced or wishes.removed or (wishes.installs and not wishes.hosts):
        raise ConfigurationError(
            f"there is no cluster to change in the directory {directory}: name that of the first run with --out, "
            "or list the hosts of a new cluster"
        )
    return None


def _with_settings(cluster: Cluster, wishes: Wishes) -> Cluster:
    own = {node.host: dict(node.settings) for node in cluster.nodes}
    for (host, key), value in wishes.host_settings.items():
        node_settings.check_pair("--set-on", key, value)
        if canonical(host) not in own:
            raise ConfigurationError(f"--set-on {host}: the hosts of this cluster are {', '.join(own)}")
        if value:
            own[canonical(host)][key] = value
        else:
            own[canonical(host)].pop(key, None)
    return replace(
        cluster,
        nodes=tuple([replace(node, settings=own[node.host]) for node in cluster.nodes]),
        settings={key: value for key, value in {**cluster.settings, **wishes.settings}.items() if value},
    )


def _notes_on(cluster: Cluster, stored: Cluster | None, wishes: Wishes) -> Iterator[str]:
    known = [] if stored is None else [node.host for node in (*stored.nodes, *stored.leaving)]
    for host in filter(None, (*wishes.removed, wishes.replaced)):
        if canonical(host) not in known:  # no error, because a finished run may be repeated
            yield f"{host} has left already, or is misspelt: the hosts of this cluster are {', '.join(known)}"
    for node in cluster.nodes:
        for key in sorted(node.settings.keys() & wishes.settings.keys()):
            yield f"{node.host} keeps its own {key}: --set-on {node.host} {key}= removes that"
    named = {*wishes.settings, *(key for _, key in wishes.host_settings)}
    if stored is not None and not wishes.installs:
        for key in filter(named.__contains__, _DATA_KEYS):
            yield f"{key} moves no data: install.sh refuses the bundle of a node whose data would stay behind"
