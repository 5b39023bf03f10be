"""The scenario `journal`: one process after another works on a log directory, and each finds what the last has promised."""

from __future__ import annotations

import asyncio
import traceback
from collections.abc import Coroutine, Iterable, Iterator
from contextlib import contextmanager
from random import Random
from typing import Any

from raftkafka.metadata.image import Topic
from raftkafka.model.errors import StartupError, StorageError
from raftkafka.model.ids import PartitionIndex, TopicId, TopicIdPartition
from raftkafka.settings.values import LogSettings
from raftkafka.storage.directory.folders import STRAY_SUFFIX
from raftkafka.storage.journal.layout import COMMIT, decode_head, live_commits
from raftkafka.storage.journal.replay import read_journal
from raftkafka.storage.journal.ring import Journal
from raftkafka.storage.log import Log
from tests.simulation.journal.broker import Broker
from tests.simulation.journal.disk import DIRECTORY, JOURNAL, WORKS, AimedDisk
from tests.simulation.journal.model import Promised
from tests.simulation.journal.workload import Workload
from tests.simulation.observers import replaced_on
from tests.simulation.run import Feature, Run, Scenario, Tally
from tests.simulation.world import World
from tests.support.simulated.disk import DeadProcessError, Directory, Inode, ProcessDisk
from tests.support.simulated.loop import Incarnation

FAULTS = ("kill", "power", "stop", "disk_full", "failing_sync", "failing_write", "slow_disk", "bit_flip")
MODES = ("none", "all", "some", "reordered", "holes")
AT_A_START = ("replay", "replay", "removal", "recovery", "creation")
"""The work at which a second crash follows the first."""
ROOMY_BYTES = 1 << 40
LIFE_MAX_S = 30.0
POLICIES = ({"cleanup.policy": "compact"}, {"retention.bytes": "3000"}, {"retention.ms": "1"}, {})


def shape(seed: int, choices: Random) -> World:
    log = LogSettings(
        journal_bytes=choices.choice([64 << 10, 64 << 10, 128 << 10, 1 << 20]), index_interval_bytes=1_000
    )
    world = World(seed=seed, nodes=1, log=log)
    world.look_interval_s = LIFE_MAX_S
    disk = world.nodes[1].disk
    disk.cold_chance = 0
    disk.root.change({DIRECTORY.strip("/"): Directory()})  # a mount point
    disk.root.sync()
    return world


class Lives(Feature):
    """Starts and ends the processes, and injects the faults."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self.node, self.tell = self.world.nodes[1], self.world.tell
        self.promised = [self._new_log(at) for at in range(self.random.randint(2, 7))]
        self.epoch = self.appended = self._read = 0
        drawn = [each for each in FAULTS if each == "power" or self.random.random() < 0.6]
        self._faults = [each for each in run.faults or drawn if each not in run.without]
        self._copies_on_write = self.random.random() < 0.3
        self._problems: list[str] = []
        self._broker: Broker | None = None
        self._is_calm = self._is_damaged = self._was_full = False
        self._failed_before = 0
        self._aim, self._steps_left = "", 0
        self._ended = asyncio.Event()
        run.observers.append(replaced_on([self.node.host], Journal, "_finds_room", self._counting_wraps))

    def _counting_wraps(self, original: Any) -> Any:
        def finds_room(journal: Journal, file: object) -> bool:
            before, is_found = journal.mark().position, original(journal, file)
            self.actions["wrap of the journal"] += journal.mark().position < before
            self.actions["commit that finds no room"] += not is_found
            return is_found

        return finds_room

    def _new_log(self, at: int) -> Promised:
        topic_id = TopicId(at.to_bytes(8) + self.random.randbytes(8))
        configs = {"segment.bytes": str(self.random.choice([25_000, 25_000, 200_000])), **self.random.choice(POLICIES)}
        if self.random.random() < 0.6:
            configs["segment.ms"] = str(self.random.choice([15, 60]))
        topic = Topic(name=f"topic{at}", topic_id=topic_id, configs=configs, partitions=())
        return Promised(key=TopicIdPartition(topic_id, PartitionIndex(0)), topic=topic)

    async def strike(self) -> None:
        self._lives = self.run.background(self._live_until_calm())

    async def calm(self) -> None:
        self._is_calm = True

    async def recover(self) -> None:
        await self._lives
        if "bit_flip" in self._faults and not self._problems:
            self._damage()
        if not self._problems:
            await self._live(is_last=True)

    def violations(self) -> Iterable[str]:
        return [*self._problems[:3], *[f"W4: {each}" for each in self.run.history.unexpected[:3]]]

    def tally(self) -> Tally:
        return Tally(acknowledged=self.appended, read=self._read)

    # Checks

    def violate(self, problem: str) -> None:
        self.tell(problem)
        self._problems.append(problem)

    def compare(self, promised: Promised, log: Log) -> None:
        for problem in promised.compare(log, self.node.disk, is_journal_damaged=self._is_damaged):
            self.violate(problem)
        self._read += len(promised.batches)

    @property
    def _is_excused(self) -> bool:
        return self._was_full or self._disk.has_failed_write or self.node.disk.failed_syncs > self._failed_before

    @contextmanager
    def excusing(self) -> Iterator[None]:
        """Only a fault of the disk explains an error."""
        try:
            yield
        except (StorageError, StartupError) as error:
            self.tell(f"refused: {error}")
            if not self._is_excused:
                self.violate(f"W4: {error!r} on a sound disk")

    async def guarded(self, work: Coroutine[Any, Any, None]) -> None:
        try:
            with self.excusing():
                await work
        except DeadProcessError:
            pass
        except Exception as error:  # noqa: BLE001 - any other exception is a bug
            self.violate(f"W4: {error!r} in {traceback.extract_tb(error.__traceback__)[-1]}")

    # Processes

    async def _live_until_calm(self) -> None:
        while not self._is_calm and not self._problems:
            await self._live(is_last=False)

    async def _live(self, *, is_last: bool) -> None:
        node, random, host = self.node, self.random, self.node.disk
        node.process = process = Incarnation(node.host)
        self.tell(f"{node.host} starts")
        host.capacity_bytes, host.sync_failures, self._failed_before = ROOMY_BYTES, 0, host.failed_syncs
        self._broker, self._was_full, self._aim = None, False, ""
        disk = self._disk = AimedDisk(host, process, on_step=self._on_step)
        host.keeps_reservations = not self._copies_on_write
        if not is_last:
            disk.copies_on_write, disk.slow_chance = self._copies_on_write, 0.1 * ("slow_disk" in self._faults)
            disk.write_failure_chance = 0.02 * ("failing_write" in self._faults)
            if {"kill", "power"} & set(self._faults):
                self._aim = random.choice(AT_A_START if random.random() < 0.25 else WORKS)
                self._steps_left = random.randint(1, random.choice([2, 6, 40]))
            if disk.exists(JOURNAL):
                self.change_faults(chance=0.25)
        self._ended.clear()
        self.world.loop.create_task(self._main(disk, is_last=is_last), context=process.context)
        try:
            await asyncio.wait_for(self._ended.wait(), LIFE_MAX_S)
        except TimeoutError:
            self.violate("W4: the process hangs")
            self._crash("a wait")
        self.actions["journal sync that overtakes another"] += disk.overtaken
        await asyncio.sleep(0.001)

    async def _main(self, disk: AimedDisk, *, is_last: bool) -> None:
        await self.guarded(self._work(disk, is_last=is_last))
        if disk.process.alive:
            self._crash("a wait")

    async def _work(self, disk: AimedDisk, *, is_last: bool) -> None:
        segments = self._segment_names()
        broker = self._broker = Broker(self, disk)
        if broker.directory.directory.was_synced == self._is_damaged:
            self.violate(
                f"W3: the journal is {'' if self._is_damaged else 'not '}damaged, and the start says otherwise"
            )
        workload = Workload(broker)
        await asyncio.wait(workload.open_all())
        for path in sorted(self._segment_names() - segments):
            if STRAY_SUFFIX not in path and disk.exists(path) and disk.file_size(path):
                self.violate(f"W2: the start has brought back {path}")
        if not is_last:
            await workload.run(self.random.choice([10, 40, 120]))
            if self.random.random() < 0.15:
                await workload.write_during_a_checkpoint()
            elif self.random.random() < 0.2:
                await workload.settle()
        if is_last or self._aim == "stop" or ("stop" in self._faults and self.random.random() < 0.3):
            self.world.note_fault("stop")
            await broker.stop()
            if not self._is_excused and disk.exists(JOURNAL):
                self.violate("W5: an orderly stop has left the journal")

    def _segment_names(self) -> set[str]:
        return {
            path.removesuffix(".swap") for path, _ in self.node.disk.files() if path.endswith((".log", ".log.swap"))
        }

    # Faults

    def _on_step(self, work: str) -> None:
        if work == self._aim:
            self._steps_left -= 1
            if not self._steps_left:
                self._crash(work)

    def _crash(self, work: str) -> None:
        if self._broker is not None:
            self._broker.note()
        kind = self.random.choice([each for each in ("kill", "power", "power") if each in self._faults] or ["kill"])
        mode = self.random.choice(MODES)
        self.tell(f"crash during: {work}")
        self.world.note_fault(kind if kind == "kill" else f"power ({mode})")
        self.actions[f"crash during {work}"] += 1
        self.actions["failed write"] += self._disk.has_failed_write
        if kind != "kill" or self.node.disk.failed_syncs > self._failed_before:
            for each in self.promised:
                each.written = 0
        if kind == "kill":
            self.world.kill(1)
        else:
            self.world.cut_power(1, mode)
        self._ended.set()

    def change_faults(self, chance: float = 0.008) -> None:
        host, random = self.node.disk, self.random
        if host.capacity_bytes < ROOMY_BYTES:
            if random.random() < 0.05:
                self.tell("the disk has space again")
                host.capacity_bytes = ROOMY_BYTES
        elif "disk_full" in self._faults and random.random() < chance:
            self.tell("the disk fills up")
            self.world.note_fault("disk_full at a start" if self._broker is None else "disk_full")
            host.capacity_bytes, self._was_full = host.used_bytes + random.choice([0, 60, 1_000, 6_000]), True
        if "failing_sync" in self._faults and random.random() < chance / 2:
            suffix = random.choice([JOURNAL, ".log"])
            self.tell(f"the next sync of *{suffix} fails")
            self.world.note_fault(f"failing_sync ({'journal' if suffix == JOURNAL else 'segment'})")
            host.sync_failures, host.is_failing = 1, lambda path: path.endswith(suffix)

    def _damage(self) -> None:
        """Flip a bit in a live commit that was durable when a later one was written."""
        host = self.node.disk
        if not isinstance(inode := host.find(JOURNAL), Inode) or inode.has_lost_pages:
            return
        if read_journal(ProcessDisk(host, Incarnation("reader")), DIRECTORY, {}).head is None:
            return  # it is applied, and about to be removed
        content = bytes(inode.content)
        head = decode_head(content, JOURNAL)
        assert head is not None
        commits, durable_below = live_commits(content, head)
        if early := [each for each in commits if each < durable_below]:
            sequence = self.random.choice(early)
            start = content.index(head.journal_id + sequence.to_bytes(8), 4096)
            host.flip(inode, start + self.random.randrange(COMMIT.size + len(commits[sequence])), 1)
            self.tell(f"commit {sequence} is damaged")
            self.world.note_fault("bit_flip")
            self._is_damaged = True


SCENARIO = Scenario(shape=shape, features=(Lives,), faults_s=0.4, invariants=())
