"""The threads that wait for the device of one directory.

A disk that hangs keeps every thread that calls it. Directories therefore share none, so the others work on.
"""

from __future__ import annotations

from raftkafka.adapters.disk.sync_threads import SyncThreads
from raftkafka.adapters.system.thread_pool import ThreadPool
from raftkafka.adapters.workers.threads import Workers


class DirectoryThreads:
    """`threads` limits concurrent cold reads, and twice as many syncs can run. All are started on demand."""

    def __init__(self, threads: int) -> None:
        self.pool = ThreadPool(threads, "disk", keeps_one=True)
        self.syncs = SyncThreads(2 * threads)  # so that a journal does not wait behind the syncs of segments
        self.readers = Workers(threads, "read")

    def close(self) -> None:
        """Stop the threads after they finish their work."""
        self.readers.close()
        self.syncs.close()
        self.pool.shutdown()
