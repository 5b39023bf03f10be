"""Opens the state of a log directory, in whichever form it has.

Invariant: nothing is written to a directory of another broker or cluster.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from dataclasses import replace

from raftkafka.model.errors import CorruptionError, FileError, StartupError
from raftkafka.ports.disk import Disk
from raftkafka.storage.directory.folders import keep_damaged, log_name
from raftkafka.storage.directory.identity import META_FILE, DirectoryIdentity, check_owner, decode_identity
from raftkafka.storage.directory.state import DirectoryState, ExpectedJournal, LogState
from raftkafka.storage.directory.state_file import StateFile
from raftkafka.storage.directory.state_format import STATE_FILES, read_state
from raftkafka.storage.directory.text_state import TEXT_FILES, TextState
from raftkafka.storage.journal.layout import JOURNAL_FILE

_log = logging.getLogger("raftkafka.log")


def open_state(disk: Disk, path: str, own: DirectoryIdentity | None = None) -> StateFile | TextState:
    """The state of the directory at `path`, which the caller has locked.

    A broker passes the identity that it gives to a new directory. Without `own`, any owner is accepted.

    Raises:
        StartupError: the directory belongs to another broker or cluster, or its identity is unreadable.
        StorageError: a disk operation failed.
    """
    for name in STATE_FILES:
        disk.drop_cached(f"{path}/{name}")
    stored, damage = None, ""
    try:
        stored = read_state(disk, path)
    except CorruptionError as error:
        damage = str(error)
    if stored is not None:
        identity, has_state_file = stored.directory.identity, True
    elif disk.exists(f"{path}/{META_FILE}"):
        identity, has_state_file = decode_identity(disk.read_file(f"{path}/{META_FILE}"), path)
    elif own is None or damage:
        raise StartupError(f"{path} is not a log directory of a node: {META_FILE} is missing")
    else:
        new = TextState(disk, path, own)
        new.save_identity(own)
        return new
    if own is not None:
        check_owner(identity, path, cluster_id=own.cluster_id, broker_id=own.broker_id)
    if stored is not None:
        return start_using(disk, path, StateFile(disk, path, stored))
    if has_state_file or damage:
        return start_using(disk, path, _in_doubt(disk, path, identity, damage or f"{path}/{STATE_FILES[0]} is missing"))
    return TextState(disk, path, identity)


def start_using(disk: Disk, path: str, state: StateFile) -> StateFile:
    """Open a state file for changes, and remove the files that it replaces."""
    try:
        state.open()
        for name in TEXT_FILES:
            with suppress(FileError):  # nothing reads them any more
                disk.remove(f"{path}/{name}")
    except BaseException:
        state.close()
        raise
    return state


def _in_doubt(disk: Disk, path: str, identity: DirectoryIdentity, damage: str) -> StateFile:
    """Replace a state of which both copies are lost. The batches cannot tell where their logs began or ended."""
    doubt = f"{damage}, and it has no valid copy, so the log start is unknown too, and deleted records may return"
    _log.error("%s: the logs in %s cannot lead until another replica has confirmed them", doubt, path)
    logs = dict.fromkeys(filter(None, map(log_name, disk.list_dir(path))), LogState(doubt=doubt))
    # Without the voids, a replay could overwrite good records. No journal has this id, so the file is only set aside.
    journal = ExpectedJournal(b"") if disk.exists(f"{path}/{JOURNAL_FILE}") else None
    for damaged in filter(disk.exists, [f"{path}/{name}" for name in STATE_FILES]):
        keep_damaged(disk, damaged)
    return StateFile.create(disk, path, DirectoryState(replace(identity, unsynced=True), journal=journal), logs)
