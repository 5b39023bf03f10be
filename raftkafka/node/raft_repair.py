"""Checks the Raft files of a starting node, and replaces damaged ones with the other voters' (docs/design/recovery.md).

Invariants: files are set aside only while a majority of the voters runs without them; their vote ends before
the first file moves; a start that is refused has changed no file.

With other voters, the node replaces its files in these cases. As the only voter, it fails to start:

- The journal or snapshot is damaged, unreadable or missing, or they do not fit together.
- The journal ends before the position in `synced-end`, which is written after each fsync.

If the journal otherwise ends before an entry that `cluster-history` knows to be committed, the node does not campaign
until it has a leader, and votes only for a log with that entry. The only voter fails to start.

`directory.id` is written again if it differs in at most four bytes from the id in the voter set. If it is missing or
malformed, the only voter writes it again, and any other node replaces its files.

The node's new directory id has a fixed prefix, which asks the controller to return the vote whatever its settings say.

A leader sends its snapshot from memory, so damage to the file matters only at the next start. Retention and compaction
wait until a node's metadata is current, because a snapshot may have older configs.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from random import Random
from typing import Final

from raftkafka.adapters.raft import directory as raft_directory
from raftkafka.adapters.raft.consensus import RaftConsensus
from raftkafka.adapters.raft.journal_load import load
from raftkafka.adapters.raft.snapshot import SnapshotStore
from raftkafka.adapters.raft.synced_end import SyncedEnd
from raftkafka.adapters.raft.voters import VoterBook
from raftkafka.adapters.raft.witnesses import Witnesses
from raftkafka.broker.logs.log_dirs import LogDirs
from raftkafka.model.errors import ForeignHistoryError, StartupError, UnreadableError
from raftkafka.model.lineage import Lineage
from raftkafka.node.raft_contents import check_joint
from raftkafka.node.raft_files import DAMAGE_RUNBOOK, raft_files_in, remedy_without_voters
from raftkafka.ports.consensus import RaftVoter
from raftkafka.ports.disk import Disk
from raftkafka.settings.values import Settings
from raftkafka.storage.directory.folders import keep_damaged
from raftkafka.wire.node_auth import NodeIdentity

_log = logging.getLogger("raftkafka.raft")

MAJORITY_WAIT_S: Final = 20.0
ASIDE_PREFIX: Final = "damaged-"
"""The files get no folder of their own, because `metadata.log.dir` may be a log directory."""


async def repair_raft_files(
    settings: Settings, disk: Disk, consensus: RaftConsensus, log_dirs: LogDirs, random: Random
) -> None:
    """Call this after the history is established, and before Raft starts.

    Raises:
        StartupError: the files are damaged, and no majority of other voters runs. The message says what to do.
    """
    path, history = consensus.directory, log_dirs.history.own.lineage
    if not disk.exists(path) or not set(raft_files_in(disk, path)) - {raft_directory.WITHOUT_VOTE_FILE}:
        return
    lock = disk.lock(f"{path}/lock")
    try:
        _check(settings, disk, path, history, has_joined=bool(log_dirs.cluster_id))
    except (StartupError, UnreadableError) as damage:
        identity = NodeIdentity(cluster_id=log_dirs.cluster_id, directory_id=raft_directory.repaired_id(random))
        witnesses = Witnesses(consensus.new_network, node_id=settings.node_id, identity=identity, history=history)
        await _require_majority(settings, witnesses, damage)
        _set_aside(disk, path, identity.directory_id)
    finally:
        lock.release()


def _check(settings: Settings, disk: Disk, path: str, history: Lineage, *, has_joined: bool) -> None:
    """Raises StartupError or UnreadableError for damage."""
    snapshot, journal = SnapshotStore(disk, path).load(), load(disk, path)
    if has_joined and not journal.segment:
        raise StartupError(f"the Raft journal in {path} is missing or empty")
    book = VoterBook([RaftVoter(node_id=each.node_id, host=each.host, port=each.port) for each in settings.voters])
    last_index = 0
    if snapshot is not None:
        book.restored(snapshot.index, snapshot.voters)
        last_index = snapshot.index
    if journal.entries:
        check_joint(path, snapshot, journal)
        last_index = max(last_index, journal.entries[-1][1])
    for entry in journal.entries:
        book.appended(entry)
    is_alone = all(each.node_id == settings.node_id for each in book.current)
    if last_index < history.last_index or journal.term < history.last_term:
        behind = (
            f"the Raft journal in {path} ends at entry {last_index} in term {journal.term}, but entry "
            f"{history.last_index} of term {history.last_term} was committed"
        )
        if is_alone:
            raise ForeignHistoryError(f"{behind}: it was cut short, or the directories do not belong together")
        # A follower may learn of a commit before it has the entry. `HistoryGuard` restricts its vote meanwhile.
        _log.warning("%s: this node needs a leader that has that entry", behind)
    if (journal.segment, journal.end) < SyncedEnd(disk, path).read():
        raise StartupError(
            f"the Raft journal in {path} lacks records that were fsynced: it was cut short, or is an older copy"
        )
    if journal.segment:
        recorded = next((each.directory_id for each in book.current if each.node_id == settings.node_id), b"")
        _check_id(disk, path, recorded, is_alone=is_alone)


def _check_id(disk: Disk, path: str, recorded: bytes, *, is_alone: bool) -> None:
    """The file has no checksum, but the voter set has a copy of the id: `recorded`. Restore it if it is this disk's."""
    file = f"{path}/{raft_directory.FILE_NAME}"
    found = b""
    with suppress(StartupError, UnreadableError):
        found = raft_directory.read_directory_id(disk, path)
    if found and not raft_directory.is_garbled(found, recorded):
        return
    if not found and not is_alone:
        # These files may have replaced the recorded ones, and must not inherit their vote.
        raise StartupError(f"{file} is missing or damaged")
    _log.warning("%s is missing or damaged, and is written again", file)
    if recorded:
        raft_directory.write_directory_id(disk, path, recorded)
    else:
        disk.remove(file)  # no node knows the id, so Raft may choose another


async def _require_majority(settings: Settings, witnesses: Witnesses, damage: Exception) -> None:
    own = settings.node_id
    others = [
        RaftVoter(node_id=each.node_id, host=each.host, port=each.port)
        for each in settings.voters
        if each.node_id != own
    ]
    if not others:
        kind = type(damage) if isinstance(damage, StartupError) else StartupError
        raise kind(
            f"{damage}. Nothing was deleted, and controller.quorum.voters names no other node that has the metadata: "
            f"{remedy_without_voters(settings)}"
        ) from damage
    _log.error("%s. Node %d looks for a majority of other voters, to copy their metadata", damage, own)
    if not await witnesses.form_majority(others, timeout_s=MAJORITY_WAIT_S):
        raise StartupError(
            f"{damage}. Nothing was changed, because no majority of the voters runs with intact Raft files. Start the "
            "other voters and then this node, which repairs itself. If too few have intact files, stop all nodes and "
            f"run `rk rebuild begin` on one that has; see {DAMAGE_RUNBOOK}"
        ) from damage


def _set_aside(disk: Disk, path: str, new_id: bytes) -> None:
    """After a crash in between, the next start finds damage again, or files without a vote."""
    with suppress(StartupError, UnreadableError):
        if old_id := raft_directory.read_directory_id(disk, path):
            _log.info("the damaged Raft files had the directory id %s", old_id.hex())
    disk.write_atomic(f"{path}/{raft_directory.WITHOUT_VOTE_FILE}", b"")
    raft_directory.write_directory_id(disk, path, new_id)
    for name in raft_files_in(disk, path):
        if name not in (raft_directory.WITHOUT_VOTE_FILE, raft_directory.FILE_NAME):
            if disk.exists(kept := f"{path}/{ASIDE_PREFIX}{name}"):
                keep_damaged(disk, kept)  # from an earlier repair
            disk.rename(f"{path}/{name}", kept)
    disk.sync_dir(path)
    _log.warning(
        "the damaged Raft files are kept as %s/%s*. This node copies the metadata from the leader, and has no vote until then",
        path,
        ASIDE_PREFIX,
    )
