"""The random work of one process, and the checks that it makes progress."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress

from raftkafka.model.errors import StorageError
from tests.simulation.journal.broker import Broker
from tests.simulation.journal.disk import JOURNAL

PATIENCE_S = 3.0
SMALL_BYTES = 100


class Workload:
    def __init__(self, broker: Broker) -> None:
        self._broker, self._lives, self._random = broker, broker.lives, broker.random
        logs, spawn, opened = broker.logs, broker.spawn, broker.open_logs
        self._steps: dict[Callable[[int], object], float] = {
            self._append_to_some: 50,
            lambda at: broker.append(at, self._random.choice([5_000, 12_000])): 2,
            broker.append_unsynced: 8,
            broker.read: 8,
            broker.change_role: 2,
            lambda at: broker.truncate(at, restarts=False): 4,
            lambda at: broker.truncate(at, restarts=True): 0.7,
            lambda at: spawn(broker.compact(at, opened[at])): 8,
            lambda at: spawn(broker.delete_records(at, opened[at])): 1.5,
            lambda at: spawn(logs.delete_old_segments()): 2,
            lambda at: spawn(logs.checkpoint_recovery_points()): 0.7,
            lambda at: spawn(logs.checkpoint_watermarks()): 0.5,
            lambda at: spawn(broker.create_again(at, broker.remove(at), keeps_id=self._random.random() < 0.5)): 1,
        }

    def open_all(self) -> list[asyncio.Task[None]]:
        closed = sorted(self._broker.closed_logs)
        self._broker.closed_logs.clear()
        return [self._broker.spawn(self._broker.open(at)) for at in closed]

    async def run(self, count: int) -> None:
        """Take `count` steps, or fewer if the directory goes offline."""
        broker, random = self._broker, self._random
        for step in random.choices(list(self._steps), list(self._steps.values()), k=count):
            if broker.directory.failed is not None:
                return
            self._lives.change_faults()
            if random.random() < 0.05:
                self.open_all()
            if online := self._online():
                with self._lives.excusing():
                    step(random.choice(online))
                broker.check_memory()
            await asyncio.sleep(random.choice([0, 0.0003, 0.001, 0.004]))

    def _online(self) -> list[int]:
        return [at for at, each in self._broker.open_logs.items() if not (each.offline or each.log.offline)]

    def _append_to_some(self, at: int) -> None:
        online = self._online()
        for each in [at, *self._random.sample(online, min(len(online), self._random.choice([0, 0, 1, 3])))]:
            self._broker.append(each, self._random.choice([10, 200, 900, 1_500]))

    async def settle(self) -> bool:
        """Wait until all work has ended and every record is acknowledged (W4). False if the directory is offline."""
        broker = self._broker

        def is_settled() -> bool:
            logs = [broker.open_logs[at].log for at in self._online()]
            return broker.directory.failed is not None or (
                all(each.done() for each in broker.tasks)
                and all(log.flushed_offset == log.log_end_offset for log in logs)
                and not any(broker.open_logs[at].waiting_commits for at in self._online())
            )

        if not await _until(is_settled):
            self._lives.violate("W4: an append or a task never ends")
        return broker.directory.failed is None

    async def write_during_a_checkpoint(self) -> None:
        """A small append is acknowledged although no sync of a segment ends (W4)."""
        broker, disk, directory = self._broker, self._broker.disk, self._broker.directory
        with suppress(StorageError):
            if not await self.settle() or not (online := self._online()):
                return
            await directory.checkpointer.checkpoint()
            partition = broker.open_logs[at := self._random.choice(online)]
            broker.append(at, SMALL_BYTES)
            if not await self.settle() or partition not in directory.writer.unsaved:
                return
            disk.gate.clear()
            try:
                held = disk.held
                broker.spawn(directory.checkpointer.checkpoint())
                await _until(lambda: disk.held > held or directory.failed is not None)
                broker.append(at, SMALL_BYTES)
                # After a roll, or without space, the append needs a sync of its segment.
                if partition.appender.segment.takes_journal and disk.free_bytes(JOURNAL) > 1 << 30:
                    log = partition.log
                    self._lives.actions["write during a held checkpoint"] += 1
                    if not await _until(lambda: log.flushed_offset == log.log_end_offset or bool(directory.failed)):
                        self._lives.violate(f"W4: an append to {log} waits for a checkpoint")
            finally:
                disk.gate.set()


async def _until(condition: Callable[[], bool]) -> bool:
    for _ in range(int(PATIENCE_S / 0.005)):
        if condition():
            return True
        await asyncio.sleep(0.005)
    return False
