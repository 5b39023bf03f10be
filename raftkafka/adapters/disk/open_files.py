"""The descriptor budget of a disk: idle files are closed, and reopened on their next use.

A node may have more logs than descriptors. Invariants: a file with unsynced bytes keeps its descriptor,
because the kernel reports a failed write only on descriptors that were open at the time. Files never take the
descriptors needed for directory syncs and checkpoints, because a failure there takes a log directory offline.
"""

from __future__ import annotations

import errno
import logging
import os
import time
from collections import OrderedDict
from collections.abc import Callable
from contextlib import suppress
from threading import Lock
from typing import Final, Protocol

from raftkafka.model.errors import NoDescriptorError

_log = logging.getLogger("raftkafka.log")


LOOKS: Final = 16
"""The number of files to examine per descriptor to reclaim, before falling back to a full scan."""
SPARED_MAX: Final = 256
"""A scan that has examined so many files takes the next idle one, even if it has grown."""
KEEP_EVERY: Final = 7
"""At the limit, one of so many new files displaces an old one, so that files which are no longer used leave in time."""
REGIONS_SHARE: Final = 4
"""Regions keep their files open until a client reads them. They may take one of so many descriptors."""
PATIENCE_S: Final = 10.0
"""How long a short operation waits if another thread takes the spare descriptor while it is released."""
NO_DESCRIPTOR: Final = frozenset({errno.EMFILE, errno.ENFILE})
REMEDY: Final = "raise ulimit -n, or LimitNOFILE= of the unit"


class Rests(Protocol):
    """The part of an open file that the budget uses."""

    @property
    def size(self) -> int: ...

    @property
    def is_idle(self) -> bool:
        """True when its descriptor may be closed: it is not in use, and everything in the file is synced."""
        ...

    def rest(self) -> None:
        """Close the descriptor until the file is used again."""
        ...


class OpenFiles:
    """At most `limit` files with a descriptor."""

    def __init__(self, limit: int) -> None:
        self._limit = max(1, limit)
        self._sizes: OrderedDict[Rests, int] = OrderedDict()
        """The size of each file at its last check. A file that has grown since then stays open."""
        self._passing: OrderedDict[Rests, None] = OrderedDict()
        """Those among them that are closed first, once they are idle; see `opened`."""
        self._all_in_use = False
        self._opened_at_limit = 0
        self._told = False
        self._held = 0
        """The number of files that a thread or a region is using."""

    def __len__(self) -> int:
        return len(self._sizes)

    @property
    def room_for_regions(self) -> int:
        """How many more files may be held for regions."""
        return max(0, self._limit // REGIONS_SHARE - self._held)

    def make_room(self) -> None:
        """Make room for one more descriptor.

        Raises:
            NoDescriptorError: every open file is being written; a sync will make some of them idle.
        """
        excess = len(self._sizes) - self._limit + 1
        if excess <= 0:
            return
        if not self._all_in_use and not self.give_back(excess):
            self._all_in_use = not self.give_back(excess, looks=2 * len(self._sizes))
        if self._all_in_use:
            refusal = f"{self._limit} files are being written, which is the limit on open files ({REMEDY})"
            if not self._told:
                self._told = True
                _log.warning("%s", refusal)
            raise NoDescriptorError(refusal)

    def opened(self, file: Rests) -> None:
        """At the limit, most new files are the next to be closed.

        Otherwise a reader or writer that goes round more files than the limit would find none of them open.
        """
        self._sizes[file] = file.size
        if len(self._sizes) >= self._limit:
            self._opened_at_limit += 1
            if self._opened_at_limit % KEEP_EVERY:
                self._sizes.move_to_end(file, last=False)
                self._passing[file] = None

    def closed(self, file: Rests) -> None:
        self._sizes.pop(file, None)
        self._passing.pop(file, None)
        self._all_in_use = False

    def hold_began(self) -> None:
        self._held += 1

    def hold_ended(self) -> None:
        """The file may have become idle."""
        self._held -= 1
        self._all_in_use = False

    def synced(self) -> None:
        """Note that some files may have become idle."""
        self._all_in_use = False

    def give_back(self, count: int, *, looks: int | None = None) -> bool:
        """Close up to `count` idle files, oldest first. Return False if none was closed."""
        sizes, passing, left = self._sizes, self._passing, count
        if passing:
            file = next(iter(passing))
            if file.is_idle:
                del passing[file], sizes[file]
                file.rest()
                left -= 1
            else:
                passing.move_to_end(file)
        # At most two passes: the first may only find that a file has grown since it was opened.
        for look in range(min(2 * len(sizes), LOOKS * count) if looks is None else looks):
            if not left or not sizes:
                break
            file, size = sizes.popitem(last=False)
            if file.is_idle and (file.size == size or look >= SPARED_MAX):
                passing.pop(file, None)
                file.rest()
                left -= 1
            else:
                sizes[file] = file.size
        return left < count


class SpareDescriptor:
    """A descriptor reserved for short operations that must not fail at the descriptor limit. Thread-safe."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._descriptor = -1
        self._take()

    def __del__(self) -> None:
        self._give()

    def for_a_moment[T](self, call: Callable[[], T]) -> T:
        """Run `call`, which briefly opens a file. Release the spare descriptor for it if no other is available."""
        try:
            return call()
        except OSError as error:
            if error.errno not in NO_DESCRIPTOR:
                raise
        with self._lock:
            deadline = time.monotonic() + PATIENCE_S
            while True:
                self._give()
                try:
                    return call()
                except OSError as error:
                    if error.errno not in NO_DESCRIPTOR or time.monotonic() > deadline:
                        raise
                finally:
                    self._take()
                time.sleep(0.01)

    def _take(self) -> None:
        if self._descriptor < 0:
            with suppress(OSError):
                self._descriptor = os.open(os.devnull, os.O_RDONLY | os.O_CLOEXEC)

    def _give(self) -> None:
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1

    def close(self) -> None:
        self._give()
