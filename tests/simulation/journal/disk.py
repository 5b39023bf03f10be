"""A simulated disk that knows which work each step belongs to, so that a crash can be aimed at rare work."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable, Sequence
from typing import Any

from raftkafka.model.errors import DiskFullError, StorageError
from raftkafka.ports.disk import File
from raftkafka.storage.journal.layout import JOURNAL_FILE
from tests.support.simulated.disk import ProcessDisk, SimDisk
from tests.support.simulated.loop import Incarnation

DIRECTORY = "/data"
JOURNAL = f"{DIRECTORY}/{JOURNAL_FILE}"
TOTAL_BYTES_MIN = 64 << 20
"""Other files take most of a full disk. On a tiny disk, the journal would have no room at all."""

WORK_OF = {
    "Partition.append": "append",
    "Log.append_as_follower": "append",
    "Segments.roll": "roll",
    "Journal.write": "commit",
    "Journal._grow": "growth",
    "Journal.write_head": "head",
    "Journal.create": "creation",
    "Journal.remove": "removal",
    "SavedLog.add_void": "void",
    "StateFile._rewrite": "rewrite of the state",
    "replay": "replay",
    "recover": "recovery",
    "LogTruncation.truncate_to": "truncation",
    "LogTruncation.truncate_fully_and_start_at": "truncation",
    "_Run.clean": "compaction",
    "LogCleanup.delete_old_segments": "retention",
    "LogDirectory.discard": "deletion",
    "LogDirectory.remove": "deletion",
    "LogDirs.close": "stop",
}
"""The innermost of these functions on the stack names the work. Syncs of the writer and the flusher have no caller."""
WORKS = (*dict.fromkeys(WORK_OF.values()), "journal sync", "segment sync", "checkpoint sync")


class AimedDisk(ProcessDisk):
    """Calls `on_step` with the work before each step. Syncs of segments wait while `gate` is cleared."""

    def __init__(self, host: SimDisk, process: Incarnation, *, on_step: Callable[[str], None]) -> None:
        super().__init__(host, process)
        self._on_step = on_step
        self.is_checkpointing: Callable[[], bool] = lambda: False
        self.copies_on_write = False
        """Whether a full disk also refuses to overwrite."""
        self.write_failure_chance = 0.0
        """That of each append to a segment, if the process has not had a failed one."""
        self.has_failed_write = False
        self.slow_chance = 0.0
        self.gate = asyncio.Event()
        self.gate.set()
        self.held = self.overtaken = 0
        self._journal_syncs: list[object] = []

    def check(self, step: str = "", path: str = "") -> None:
        if self.process.alive:
            self._on_step(self._work(step, path))
        super().check(step, path)
        if step == "write_at" and self.copies_on_write and self.free_bytes(path) < 4096:
            raise DiskFullError(f"cannot write to {path}: no space left on device")
        may_fail = step == "append" and path.endswith(".log") and self.write_failure_chance
        if may_fail and not self.has_failed_write and self.host.random.random() < self.write_failure_chance:
            self.has_failed_write = True
            raise StorageError(f"cannot write to {path}: input/output error")

    def _work(self, step: str, path: str) -> str:
        frame: Any = sys._getframe(2)
        while frame is not None:
            if work := WORK_OF.get(frame.f_code.co_qualname):
                return work
            frame = frame.f_back
        if step != "sync":
            return "other"
        return "journal sync" if path == JOURNAL else "checkpoint sync" if self.is_checkpointing() else "segment sync"

    def total_bytes(self, path: str) -> int:
        return max(TOTAL_BYTES_MIN, super().total_bytes(path))

    async def sync(self, files: Sequence[File]) -> None:
        if any(each.path == JOURNAL for each in files):
            self._journal_syncs.append(mine := object())
            try:
                await super().sync(files)
            finally:
                self.overtaken += self._journal_syncs[0] is not mine
                self._journal_syncs.remove(mine)
            return
        if not self.gate.is_set():
            self.held += 1
            await self.gate.wait()
        await super().sync(files)

    def sync_time_s(self) -> float:
        """A few syncs take much longer than those that begin after them."""
        random = self.host.random
        return random.uniform(0.01, 0.06) if random.random() < self.slow_chance else super().sync_time_s()
