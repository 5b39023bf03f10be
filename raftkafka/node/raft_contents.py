"""Reads the latest metadata and voter set from the Raft files of a stopped node.

Reads only. Uncommitted entries are included, so the newest of several copies contains every decision.
"""

from __future__ import annotations

from raftkafka.adapters.raft.journal_load import Loaded, load
from raftkafka.adapters.raft.library import COMMAND_REGULAR
from raftkafka.adapters.raft.snapshot import Snapshot, SnapshotStore
from raftkafka.adapters.raft.spans import lineage_of
from raftkafka.adapters.raft.voters import VoterBook, VoterSet
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.image import Image
from raftkafka.model.errors import StartupError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import RaftIndex
from raftkafka.model.lineage import Lineage
from raftkafka.ports.disk import Disk


@frozen
class RaftContents:
    """`term` is the node's current term, which may exceed that of its newest entry. `voters_index` is the index of the
    entry that set `voters`; without such an entry it is 0, and `voters` is empty.
    """

    image: Image
    last_term: int
    last_index: int
    term: int
    voters: VoterSet
    voters_index: int
    snapshot_index: int
    log: Lineage


def read(disk: Disk, path: str) -> RaftContents:
    """Raises StartupError for files that are damaged, or that lack their beginning."""
    if not disk.exists(path):
        raise StartupError(f"{path} is missing: there is no metadata here")
    snapshot = SnapshotStore(disk, path).load()
    loaded = load(disk, path)
    check_joint(path, snapshot, loaded)
    commands: list[tuple[RaftIndex, bytes]] = []
    book = VoterBook(())
    if snapshot is not None:
        book.restored(snapshot.index, snapshot.voters)
    newest = snapshot.last if snapshot is not None else loaded.entries[0]
    for entry in loaded.entries:
        command, index, _ = entry
        if index <= (0 if snapshot is None else snapshot.index):
            continue
        newest = entry
        book.appended(entry)
        if command[0] == COMMAND_REGULAR:
            commands.append((RaftIndex(index), command[1:]))
    entries = loaded.entries
    if snapshot is not None and snapshot.last not in entries:
        entries = [snapshot.previous, snapshot.last]  # the next start discards this journal
    return RaftContents(
        image=MetadataStore().replayed(None if snapshot is None else snapshot.state, commands),
        last_term=newest[2],
        last_index=newest[1],
        term=loaded.term,
        voters=book.current,
        voters_index=book.index,
        snapshot_index=0 if snapshot is None else snapshot.index,
        log=lineage_of(entries),
    )


def check_joint(path: str, snapshot: Snapshot | None, loaded: Loaded) -> None:
    """Refuse a journal that neither starts at the first entry nor continues from the snapshot."""
    if not loaded.entries:
        raise StartupError(f"there is no Raft journal in {path}")
    first = loaded.entries[0][1]
    if first > (1 if snapshot is None else snapshot.previous[1]):
        raise StartupError(f"the Raft journal in {path} begins at entry {first}, and the earlier entries are missing")
