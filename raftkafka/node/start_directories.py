"""Could this node open the directories that the settings of its next start name?

Invariant: only a certain failure, or a start without any of the node's data, is reported. A node starts as long as one log
directory and its Raft directory work.
"""

from __future__ import annotations

import errno
import os
import tempfile
from pathlib import Path
from typing import Final

from raftkafka.model.errors import ConfigurationError, StartupError
from raftkafka.model.ids import NodeId
from raftkafka.node.raft_files import DIRECTORY_NAME
from raftkafka.settings.values import Settings
from raftkafka.storage.directory.identity import META_FILE, decode_identity

_LASTING: Final = frozenset({errno.EACCES, errno.EPERM, errno.ENOENT, errno.ENOTDIR, errno.ELOOP})


def check_directories(running: Settings, coming: Settings) -> None:
    """Raises ConfigurationError. Unchanged settings touch no disk, because one that hangs would block the loop."""
    in_use = {each.absolute() for each in running.log_dirs}
    log_dirs = [each.absolute() for each in coming.log_dirs]
    for path in log_dirs:
        owner = running.node_id if path in in_use else _owner(path)
        if owner not in (None, coming.node_id):
            raise ConfigurationError(
                f"the log directory {path} belongs to broker {owner}, but the settings are for broker {coming.node_id}"
            )
    faults = ["" if path in in_use else _fault(path) for path in log_dirs]
    raft = coming.metadata_log_dir
    if faults and faults[0] and (all(faults) or (raft is None and not any(map(_may_have_raft_files, log_dirs)))):
        raise ConfigurationError(f"log.dirs {faults[0]}")
    if raft is not None and raft != running.metadata_log_dir and (fault := _fault(raft.absolute())):
        raise ConfigurationError(f"metadata.log.dir {fault}")
    has_moved = coming.node_id == running.node_id and in_use.isdisjoint(log_dirs)
    if has_moved and running.node_id in map(_owner, in_use) and running.node_id not in map(_owner, log_dirs):
        raise ConfigurationError(
            f"log.dirs {','.join(map(str, log_dirs))} has none of this node's data, which would stay behind in "
            f"{','.join(map(str, sorted(in_use)))}: change the setting after you have stopped the node and moved the data"
        )


def _owner(path: Path) -> NodeId | None:
    try:
        return decode_identity((path / META_FILE).read_bytes(), str(path))[0].broker_id
    except OSError, ValueError, StartupError:
        return None


def _may_have_raft_files(log_dir: Path) -> bool:
    return os.path.lexists(log_dir / DIRECTORY_NAME)


def _fault(path: Path) -> str:
    """Why the directory can be neither created nor written; empty if it can, or if that is unknown."""
    nearest = next(each for each in (path, *path.parents) if os.path.lexists(each))
    try:
        # systemd shows all else as read-only, and a new ReadWritePaths= applies only after the restart.
        if nearest.is_dir() and os.statvfs(nearest).f_flag & os.ST_RDONLY:
            return ""
        tempfile.TemporaryFile(dir=nearest).close()
    except OSError as error:
        if error.errno in _LASTING:
            return f"{path}: cannot write in {nearest}: {error.strerror}"
    return ""
