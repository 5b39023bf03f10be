"""What a disk can hold after a power loss: fixed choices of the unsynced writes and names that survive.

Unsynced writes are lost, torn, zeroed at their full size, or lack their first sector. Each file is also the only one
that is kept, lost or zeroed. Of a folder's unsynced names, all, none or only the last survive.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from tests.support.simulated.disk import SECTOR_BYTES, Directory, Inode, SimDisk

Contents = dict[str, tuple[bytes, int] | None]
"""By path, each file's bytes and time of modification, or None for a folder. A folder precedes its entries."""

Fate = Callable[[Inode], bytes]

ALL_NAMES: Final = slice(None)
NO_NAMES: Final = slice(0)
LAST_NAME: Final = slice(-1, None)


def kept(inode: Inode) -> bytes:
    return bytes(inode.content)


def lost(inode: Inode) -> bytes:
    return bytes(inode.durable)


def zeroed(inode: Inode) -> bytes:
    """The size has reached the disk, but no page has."""
    size = len(inode.content)
    return bytes(inode.durable[:size]).ljust(size, b"\0")


def torn(inode: Inode) -> bytes:
    """The writes end in their middle."""
    changed = _changed(inode)
    middle = (changed.start + changed.stop) // 2
    return bytes(inode.content[:middle] + inode.durable[middle:])


def holed(inode: Inode) -> bytes:
    """All sectors but the first changed one have reached the disk."""
    end = (_changed(inode).start // SECTOR_BYTES + 1) * SECTOR_BYTES
    return zeroed(inode)[:end] + inode.content[end:]


def _changed(inode: Inode) -> range:
    """From the first to the last byte that differs from the disk's."""
    difference = int.from_bytes(zeroed(inode), "little") ^ int.from_bytes(inode.content, "little")
    lowest_bit = difference & -difference
    return range(max(0, lowest_bit.bit_length() - 1) // 8, (difference.bit_length() + 7) // 8)


def outcomes(disk: SimDisk) -> Iterator[tuple[str, Contents]]:
    """Each choice with its name. Several may give the same contents."""
    visible = contents(disk)
    dirty = {path: inode for path, inode in disk.files() if inode.pending}
    after = {
        fate.__name__: {path: (fate(inode), inode.modified_ms) for path, inode in dirty.items()}
        for fate in (lost, zeroed, torn, holed)
    }
    yield "all", visible
    yield "nothing", contents(disk, NO_NAMES, lost)
    yield "no-names", contents(disk, NO_NAMES)
    yield "last-name", contents(disk, LAST_NAME)
    for name, files in after.items():
        yield name, visible | files
    for path in dirty:
        yield f"only:{path}", visible | after["lost"] | {path: visible[path]}
        for name in ("lost", "zeroed"):
            yield f"{name}:{path}", visible | {path: after[name][path]}


def contents(disk: SimDisk, names: slice = ALL_NAMES, fate: Fate = kept) -> Contents:
    """`names` selects among the unsynced changes of each folder. The defaults give what a process sees."""
    found: Contents = {}

    def walk(folder: Directory, prefix: str) -> None:
        entries: dict[str, Inode | Directory | None] = dict(folder.durable)
        for changes in folder.pending[names]:
            entries.update(changes)
        for name, node in sorted(entries.items()):
            if isinstance(node, Inode):
                found[f"{prefix}/{name}"] = fate(node), node.modified_ms
            elif node is not None:
                found[f"{prefix}/{name}"] = None
                walk(node, f"{prefix}/{name}")

    walk(disk.root, "")
    return found


def digest(held: Contents) -> int:
    """A hash of the names and bytes, valid in this process and its forks."""
    return hash(tuple([(path, file and file[0]) for path, file in held.items()]))


def install(disk: SimDisk, held: Contents) -> None:
    """Make the disk hold exactly this, durably."""
    disk.root, disk.used_bytes = Directory(), 0
    folders = {"": disk.root}
    for path, file in held.items():
        parent, _, name = path.rpartition("/")
        node: Inode | Directory
        if file is None:
            node = folders[path] = Directory()
        else:
            node = Inode()
            node.content, node.durable, node.modified_ms = bytearray(file[0]), bytearray(file[0]), file[1]
            disk.used_bytes += len(node.content)
        folders[parent].entries[name] = folders[parent].durable[name] = node
