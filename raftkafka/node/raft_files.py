"""Locates a node's Raft files in its directories, and refuses to recreate them next to the logs of a cluster.

Reads only. A vote is tied to the Raft files that recorded it (docs/design/raft.md), so a node with new files
has lost its vote. Invariants: a voter creates new Raft files only if its log directories have never belonged to a
cluster; if two directories have Raft files, their contents decide, never the order of `log.dirs`.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Sequence
from typing import Final

from raftkafka.adapters.raft import directory as raft_directory
from raftkafka.adapters.raft import synced_end
from raftkafka.adapters.raft.journal_load import load
from raftkafka.adapters.raft.snapshot import FILE_NAME as SNAPSHOT_FILE
from raftkafka.model.errors import StartupError, StorageError, UnfitSettingsError
from raftkafka.model.escaping import shell_word
from raftkafka.node.raft_contents import RaftContents, read
from raftkafka.ports.disk import Disk
from raftkafka.settings.values import Settings
from raftkafka.storage.directory.log_directory import META_FILE

_log = logging.getLogger("raftkafka.raft")

DIRECTORY_NAME: Final = "__cluster_metadata"
"""The name of the Raft directory within a log directory."""
DAMAGE_RUNBOOK: Final = "ops/runbooks/damaged-raft-files.md"


def raft_path(settings: Settings, disk: Disk) -> str:
    """Return the directory with this node's Raft files, or the one to create if there are none yet.

    Raises:
        StartupError: the files are missing although the node has been in a cluster, are not in `metadata.log.dir`, or
            exist in two directories. The message says what to do.
    """
    try:
        found, default = with_raft_files(settings, disk), default_path(settings)
        if not found:
            _check_may_begin(settings, disk, default)
            return default
        if settings.metadata_log_dir is None:
            return found[0] if len(found) == 1 else _chosen(settings, disk, found)
    except StorageError as error:
        raise StartupError(f"cannot look for the Raft files of node {settings.node_id}: {error}") from error
    if found[0] not in _named(default):
        source, target = shell_word(found[0]), shell_word(default)
        raise UnfitSettingsError(
            f"metadata.log.dir is {default}, but the Raft files of node {settings.node_id} are in {found[0]}: move them "
            f"(mkdir -p {target} && mv {source}/* {target}/), or remove metadata.log.dir from the settings"
        )
    _warn_of_unused(found, found[0])
    return found[0]


def default_path(settings: Settings) -> str:
    """The directory in which a node creates new Raft files."""
    if settings.metadata_log_dir is not None:
        return str(settings.metadata_log_dir.resolve())
    return f"{settings.log_dirs[0].resolve()}/{DIRECTORY_NAME}"


def with_raft_files(settings: Settings, disk: Disk) -> list[str]:
    """The configured directories that contain Raft files, with `metadata.log.dir` first."""
    places = [f"{path.resolve()}/{DIRECTORY_NAME}" for path in settings.log_dirs]
    if settings.metadata_log_dir is not None:
        places = [*_named(default_path(settings)), *places]
    return [path for path in dict.fromkeys(places) if _has_raft_files(disk, path)]


def cluster_of_logs(settings: Settings, disk: Disk) -> str:
    """The id of the cluster that this broker's log directories belong to, or an empty string."""
    for directory in settings.log_dirs:
        path = f"{directory.resolve()}/{META_FILE}"
        if disk.exists(path):
            lines = disk.read_file(path).decode("utf-8", "replace").splitlines()
            fields = {key.strip(): value.strip() for key, _, value in (line.partition("=") for line in lines)}
            if fields.get("broker.id") == str(settings.node_id) and fields.get("cluster.id"):
                return fields["cluster.id"]
    return ""


def _named(metadata_log_dir: str) -> tuple[str, str]:
    """Return both readings of `metadata.log.dir`: the Raft directory itself (ours) or its parent (Kafka's)."""
    return metadata_log_dir, f"{metadata_log_dir}/{DIRECTORY_NAME}"


def remove_raft_files(disk: Disk, path: str) -> None:
    """Remove only the Raft files, because `metadata.log.dir` may be a log directory. Journals go first and the id last,
    so that the node refuses to start after a partial removal.
    """
    for name in (*raft_files_in(disk, path), synced_end.FILE_NAME):
        disk.remove(f"{path}/{name}")
    disk.sync_dir(path)


def _has_raft_files(disk: Disk, path: str) -> bool:
    """A lock file alone does not count, because a refused start leaves one behind."""
    return disk.exists(path) and bool(raft_files_in(disk, path))


def raft_files_in(disk: Disk, path: str) -> list[str]:
    names = disk.list_dir(path)
    known = (SNAPSHOT_FILE, raft_directory.WITHOUT_VOTE_FILE, raft_directory.FILE_NAME)
    return [*(each for each in names if each.startswith("journal-")), *(each for each in known if each in names)]


def _check_may_begin(settings: Settings, disk: Disk, path: str) -> None:
    own, voters = settings.node_id, settings.voters
    cluster_id = cluster_of_logs(settings, disk)
    if not cluster_id:
        return
    if voters and all(each.node_id != own for each in voters):
        _log.warning("node %d has no Raft files: it makes new ones in %s, which have no vote", own, path)
        return
    way_back = "run rk rebuild follow" if len(voters) > 1 else remedy_without_voters(settings)
    raise StartupError(
        f"node {own} has taken part in cluster {cluster_id}, but its Raft files are missing, {path} has none: mount their disk, "
        f"or name their directory in log.dirs or metadata.log.dir; if they are lost, {way_back}"
    )


def remedy_without_voters(settings: Settings) -> str:
    """What helps a single node whose metadata is lost."""
    if settings.object_store.backup_enable:
        command = f"run `rk backup restore --from {shell_word(settings.object_store.url)}`"
    else:
        command = "import the logs with `rk log adopt`, unless you have a backup to restore"
    return f"move the node's directories away, start it with cluster.found.again=1, and {command}; see {DAMAGE_RUNBOOK}"


# Choosing among several directories


def _chosen(settings: Settings, disk: Disk, paths: Sequence[str]) -> str:
    if len({os.path.realpath(path) for path in paths}) == 1:
        return paths[0]
    found = {path: _contents(disk, path) for path in paths}
    cluster_id = cluster_of_logs(settings, disk)
    # Files of another cluster, or of no cluster, come from a start that did not find the real ones.
    own = {path: each for path, each in found.items() if each is not None and each.image.cluster_id == cluster_id}
    if len(own) > 1:
        newest = max(own.values(), key=lambda each: each.voters_index)
        ids = [each.directory_id for each in newest.voters if each.node_id == settings.node_id]
        own = {path: each for path, each in own.items() if raft_directory.read_directory_id(disk, path) in ids}
    if len(own) != 1:
        listed = " and ".join(f"{path} ({_age(each)})" for path, each in found.items())
        raise StartupError(
            f"node {settings.node_id} has Raft files in {listed}, and nothing in them says which have its vote: move the "
            "outdated directory away, as a rule the one with the lower term and entry"
        )
    (path,) = own
    _warn_of_unused(paths, path)
    return path


def _contents(disk: Disk, path: str) -> RaftContents | None:
    """Return None if the files contain no entry."""
    return read(disk, path) if disk.exists(f"{path}/{SNAPSHOT_FILE}") or load(disk, path).entries else None


def _age(contents: RaftContents | None) -> str:
    return "empty" if contents is None else f"entry {contents.last_index} of term {contents.last_term}"


def _warn_of_unused(paths: Sequence[str], used: str) -> None:
    for path in paths:
        if path != used:
            _log.warning("the Raft files in %s are not used, this node's vote belongs to those in %s", path, used)
