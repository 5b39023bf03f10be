"""Lets a node found a cluster once.

Empty directories look the same at a first start, and after a disk was not mounted or was wiped. So a node leaves marks
elsewhere (`cluster_marks.py`). Invariant: a node that finds a mark helps to found a cluster only with a new value of
`cluster.found.again`. It may still join one.

A deployed node needs no marks. The installer names a file in the unit's environment, and creates it only at a machine's
first installation. Such a node helps to found a cluster only while the file exists, and deletes it once it belongs to a
cluster. Earlier releases ignore the variable, so a rollback needs no other unit.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from types import MappingProxyType
from typing import Final

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.model.errors import StartupError, StorageError
from raftkafka.node.cluster_marks import ORDER, Mark, encode_mark, file_of_mark
from raftkafka.node.raft_files import cluster_of_logs, with_raft_files
from raftkafka.ports.disk import Disk
from raftkafka.settings.values import Founding, Settings

_log = logging.getLogger("raftkafka.node")

VARIABLE: Final = "RAFTKAFKA_FOUNDING_FILE"
_LIST_OTHERS: Final = "; if the cluster has other voters, list them in controller.quorum.voters instead"


def with_founding(settings: Settings, environment: Mapping[str, str]) -> Settings:
    if not environment.get(VARIABLE):
        return settings
    path = Path(environment[VARIABLE])
    founding = Founding.WITH_ALL if path.exists() else Founding.NEVER
    controller = replace(settings.controller, founding=founding)
    return replace(settings, founding_file=path, mark_file=None, controller=controller)


def with_mark_file(settings: Settings, path: str, overrides: Mapping[str, str] = MappingProxyType({})) -> Settings:
    """Keep a mark beside the settings file `path`. A pipe or a descriptor has no folder."""
    file = Path(os.path.abspath(path))
    if not file.is_file() or file.parent == Path("/dev") or file.parent.name == "fd":
        return settings
    return replace(settings, mark_file=file_of_mark(file, settings.node_id, overrides))


def may_have_lost_data(settings: Settings, disk: Disk) -> bool:
    """Whether the marks decide if this node may found a cluster."""
    try:
        return settings.founding_file is None and not cluster_of_logs(settings, disk)
    except StorageError:
        return True


def marks_in_folder(settings: Settings) -> list[Mark]:
    """The mark beside the settings file, if there is one."""
    path = settings.mark_file
    if path is None or not os.path.lexists(path):
        return []
    try:
        return [Mark.decode(read_bounded(path, SETTINGS), str(path))]
    except OSError:
        return [Mark(location=str(path))]


def objection_of(settings: Settings, marks: Iterable[Mark]) -> str:
    """Why this node, if it has no data, must found no cluster. Empty if it may."""
    binding = [each for each in marks if settings.found_again in (0, each.order)]
    if not binding:
        return ""
    directories = ", ".join(str(each.absolute()) for each in settings.log_dirs)
    where = " on every voter" if len(settings.voters) > 1 else ""
    return (
        f"node {settings.node_id} has no data in {directories}, but {binding[0].location} shows that it has belonged to a "
        "cluster, so it founds no other: mount its disk, or correct log.dirs; to give up that cluster's data and begin "
        f"an empty one, start with the setting {ORDER}={binding[0].order + 1}{where}"
    )


def with_objection(settings: Settings, objection: str) -> Settings:
    return replace(settings, controller=replace(settings.controller, founding_objection=objection))


def refuse_if_alone(settings: Settings, disk: Disk, objection: str) -> None:
    """Raises StartupError for a node that has no cluster to join, before it writes below an empty mount point."""
    is_alone = all(each.node_id == settings.node_id for each in settings.voters)
    if objection and is_alone and not with_raft_files(settings, disk):
        raise StartupError(objection + (_LIST_OTHERS if settings.voters else ""))


def end_founding(settings: Settings, disk: Disk, cluster_id: str) -> None:
    """Call this when the node has joined a cluster, before it serves."""
    if settings.founding_file is not None:
        try:
            settings.founding_file.unlink(missing_ok=True)
        except OSError as error:
            _log.error("delete %s, or this node may found a second cluster: %s", settings.founding_file, error.strerror)
    if settings.mark_file is not None and not settings.is_disposable:
        path, content = str(settings.mark_file), encode_mark(settings, cluster_id)
        try:
            if not disk.exists(path) or disk.read_file(path) != content:
                disk.write_atomic(path, content)
        except StorageError as error:
            _log.info("the folder of the settings will not show that this node has had a cluster: %s", error)
