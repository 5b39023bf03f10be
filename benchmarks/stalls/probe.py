"""Runs a real node with a probe on its event loop: `python -m benchmarks.stalls.probe broker FILE`.

A timer reads the processor time of the main thread every millisecond. It cannot fire within a turn of the loop, so the
largest difference between two readings is the longest turn, plus at most one millisecond of shorter turns. The benchmark
sends orders, one JSON line each, to the port that the probe writes into the file `probe.port` beside the settings.
"""

from __future__ import annotations

import asyncio
import ctypes
import gc
import json
import signal
import sys
import time
from collections import Counter
from pathlib import Path
from types import FrameType
from typing import Any, Final
from unittest.mock import patch

from benchmarks.stalls.backup_orders import BackupOrders
from benchmarks.stalls.tier_orders import TierOrders
from raftkafka.adapters.system.clock import SystemClock
from raftkafka.broker.controller.leader_balance import LeaderBalance
from raftkafka.broker.controller.zookeeper import ZooKeeperChanges
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.cli.main import run
from raftkafka.coordinators.shares import backlogs
from raftkafka.model.ids import TimestampMs
from raftkafka.node import main
from raftkafka.node.lifecycle import Node

TICK_S: Final = 0.001
IDLE_S: Final = 0.0002
"""A tick that uses less processor time holds only the probe's own work."""
QUIET_TICKS: Final = 30
LATE_TICKS: Final = 5
LATE_S: Final = 0.15
"""On a busy machine ticks are late, and QUIET_TICKS would never fit between two rounds of a link. Fewer ticks then do."""
SAMPLE_S: Final = 0.004
PORT_FILE: Final = "probe.port"
CLOCK_FILE: Final = "clock.ahead.ms"


class Meter:
    """One measurement. It also samples the main thread's stack, to say where the longest turn was spent."""

    def __init__(self) -> None:
        self.disturb()
        self._longest_s = self._total_s = self._collecting_s = self._collected_s = self._collection_began_s = 0.0
        self._samples: list[str] = []
        self._longest_samples: list[str] = []
        self._all_samples: Counter[str] = Counter()
        _release_free_memory()
        Path("/proc/self/clear_refs").write_text("5")  # resets the peak of resident memory
        self._resident_mb = _status_mb("VmRSS")
        gc.callbacks.append(self._on_collection)
        signal.signal(signal.SIGPROF, self._sample)
        signal.siginterrupt(signal.SIGPROF, False)
        signal.setitimer(signal.ITIMER_PROF, SAMPLE_S, SAMPLE_S)
        self.skip()
        self._timer = asyncio.get_running_loop().call_later(TICK_S, self._tick)

    @property
    def is_quiet(self) -> bool:
        is_late = time.monotonic() - self._disturbed_s >= LATE_S
        return self._quiet_ticks >= (LATE_TICKS if is_late else QUIET_TICKS)

    def disturb(self) -> None:
        self._quiet_ticks, self._disturbed_s = 0, time.monotonic()

    def skip(self) -> None:
        """Leave out the time since the last reading."""
        self._thread_s, self._process_s = time.thread_time(), time.process_time()
        self._samples, self._collecting_s = [], 0.0

    def read(self) -> None:
        turn_s, used_s = time.thread_time() - self._thread_s, time.process_time() - self._process_s
        if turn_s > self._longest_s:
            self._longest_s, self._longest_samples, self._collected_s = turn_s, self._samples, self._collecting_s
        if used_s < IDLE_S:
            self._quiet_ticks += 1
        else:
            self.disturb()
            self._total_s += used_s
            self._all_samples.update(self._samples)
        self.skip()

    def end(self) -> dict[str, Any]:
        self._timer.cancel()
        signal.setitimer(signal.ITIMER_PROF, 0)
        if self._on_collection in gc.callbacks:
            gc.callbacks.remove(self._on_collection)
        return {
            "turn_ms": 1000 * self._longest_s,
            "collecting_ms": 1000 * self._collected_s,
            "total_ms": 1000 * self._total_s,
            "memory_mb": max(0.0, _status_mb("VmHWM") - self._resident_mb),
            "turn_stacks": Counter(self._longest_samples),
            "stacks": self._all_samples,
        }

    def _tick(self) -> None:
        self.read()
        self._timer = asyncio.get_running_loop().call_later(TICK_S, self._tick)

    def _on_collection(self, phase: str, about: object) -> None:
        if phase == "start":
            self._collection_began_s = time.thread_time()
        else:
            self._collecting_s += time.thread_time() - self._collection_began_s

    def _sample(self, number: int, frame: FrameType | None) -> None:
        names = []
        while frame is not None:
            _, found, path = frame.f_code.co_filename.rpartition("/raftkafka/")
            if found and not path.startswith(("cli/", "operations/", "node/main", "benchmarks/")):
                names.append(f"{path}:{frame.f_code.co_name}")
            frame = frame.f_back
        self._samples.append(" ".join(reversed(names)))


def _release_free_memory() -> None:
    """Otherwise a row would reuse what earlier rows have freed, and seem to need nothing."""
    if trim := getattr(ctypes.CDLL(None), "malloc_trim", None):
        trim(0)


def _status_mb(name: str) -> float:
    return int(Path("/proc/self/status").read_text().partition(f"{name}:")[2].split()[0]) * 1024 / 1e6


class ShiftedClock(SystemClock):
    def __init__(self) -> None:
        self.shift()

    def shift(self) -> None:
        self._ahead_ms = int((Path(sys.argv[2]).parent.parent / CLOCK_FILE).read_text())

    def now_ms(self) -> TimestampMs:
        return TimestampMs(super().now_ms() + self._ahead_ms)

    @property
    def moved_ms(self) -> int:
        """With this, the node takes a shift for time that has passed."""
        return self._ahead_ms


class ProbedNode(Node):
    """Each method `order_*` is an order. Jobs that run on a timer are started by an order, so that a row has only one."""

    def __init__(self, *arguments: Any, **named: Any) -> None:
        self._shifted = ShiftedClock()
        super().__init__(*arguments, **named, clock=self._shifted)

    async def start(self) -> None:
        self._orders = await asyncio.start_server(self._serve, "127.0.0.1", 0)
        Path(sys.argv[2]).with_name(PORT_FILE).write_text(str(self._orders.sockets[0].getsockname()[1]))
        await super().start()
        await self.parts.housekeeping.stop()
        self._meter = Meter()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            name, *arguments = json.loads(await reader.readline())
            writer.write(json.dumps(await getattr(self, f"order_{name}")(*arguments)).encode())
        finally:
            writer.close()

    async def order_begin(self) -> None:
        """A measurement also begins when the node has opened its ports."""
        self._meter.end()
        self._meter = Meter()

    async def order_settle(self) -> None:
        """Wait for the work that follows a response, such as opening logs."""
        meter = self._meter
        meter.disturb()
        while True:
            await asyncio.sleep(10 * TICK_S)
            if meter.is_quiet:
                meter.read()
                is_pending = any(self.parts.reconciler.is_pending(key) for key, _ in self.image.partitions())
                meter.skip()
                if not is_pending:
                    return
                meter.disturb()

    async def order_end(self) -> dict[str, Any]:
        return self._meter.end()

    async def order_shift_clock(self) -> None:
        self._shifted.shift()

    async def order_shift_shares(self, seconds: float) -> None:
        """Move the time of share groups forward. Their real timers then fire, all at once."""
        self._meter.read()
        table = self.parts.shares.table
        table.context.skew_s += seconds
        for share in table:
            share.changed()
        self._meter.skip()

    async def order_share_partitions(self) -> int:
        """The number that the node has in memory."""
        return len(list(self.parts.shares.table))

    async def order_flush(self) -> None:
        await self.parts.log_dirs.flush_all()

    async def order_duty(self, name: str) -> None:
        [duty] = [duty for duty, _ in self.parts.housekeeping._duties if duty.name == name]
        await duty.work()

    async def order_backlogs(self) -> int:
        """Check the backlogs as if any of them endangered its disk. Returns their size."""
        with patch.object(backlogs, "endangers", return_value=True) as endangers:
            await self.order_duty(TaskKind.BACKLOGS)
        return int(endangers.call_args.args[0])

    async def order_tier(self, name: str, *arguments: Any) -> Any:
        return await getattr(TierOrders(self.parts), name)(*arguments)

    async def order_backup(self, name: str) -> Any:
        return await getattr(BackupOrders(self.parts), name)()

    async def order_balance(self) -> None:
        await self.parts.controller.service(LeaderBalance).restore()

    async def order_snapshot(self) -> None:
        self.parts.consensus._parts.core.request_snapshot()

    async def order_collect(self) -> int:
        """A full collection, as the interpreter starts one whenever the heap has grown by a quarter."""
        return gc.collect()

    async def order_reap(self) -> None:
        upkeep = self.parts.controller.service(ZooKeeperChanges)
        upkeep._reap_at_s = 0.0
        await upkeep.work()

    async def order_broker_epoch(self) -> int:
        return self.image.brokers[self.settings.node_id].epoch

    async def order_epochs(self, topic: str) -> list[tuple[int, int]]:
        return [(each.leader_epoch, each.partition_epoch) for each in self.image.topic_by_name(topic).partitions]

    async def order_all_have(self, topic: str, leader: int, isr: list[int]) -> bool:
        """Whether all partitions of a topic have this leader and ISR, and none is being reassigned."""
        self._meter.read()
        partitions = self.image.topic_by_name(topic).partitions
        found = all(at.leader == leader and sorted(at.isr) == isr and not at.adding + at.removing for at in partitions)
        self._meter.skip()
        return found


if __name__ == "__main__":
    main.Node = ProbedNode
    run()
