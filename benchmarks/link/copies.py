"""Writes backlogs to a source, times their copies, and checks that these are complete."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import zip_longest
from struct import Struct
from typing import Any, Final, NamedTuple, Protocol

from benchmarks.comparison import Broker, Run, observed
from benchmarks.load.brokers import Brokers
from benchmarks.load.control import TIMEOUT_S, Control, RefusedError
from benchmarks.load.generator import Load
from benchmarks.load.script import Leaders, batch_of
from benchmarks.load.workloads import Shape
from raftkafka.client import Admin
from raftkafka.model.api.links import LinkSettings
from raftkafka.record.header import LENGTH_OVERHEAD

PARTITIONS: Final = 12
POLL_S: Final = 0.01
COPY_TIMEOUT_S: Final = 300
"""The first copy includes the start of MirrorMaker, which takes minutes on a busy machine."""
LINK: Final = "bench"
_BATCH: Final = Struct(">qi5xI2xi")  # base offset, length, checksum and last offset delta

Ends = Mapping[int, int]


class IncompleteError(Exception):
    """A copy differs from its source."""


class Workload(NamedTuple):
    """`batches` is the size of one backlog."""

    records: int
    record_bytes: int
    codec: str
    batches: int

    @property
    def shape(self) -> Shape:
        return Shape(PARTITIONS, 2, 4, PARTITIONS, self.records, self.record_bytes)


class Copier(Protocol):
    pid: int

    def pause(self) -> None: ...

    def resume(self) -> None: ...


class Link:
    """A link from the source at `source_port` to `node`. `resume` creates it if there is none."""

    def __init__(self, node: Brokers, source_port: int) -> None:
        self.pid = node.pids[0]
        self._bootstrap = f"127.0.0.1:{node.ports[0]}"
        self._settings = LinkSettings(bootstrap_servers=f"127.0.0.1:{source_port}")
        self._exists = False

    def pause(self) -> None:
        self._call(Admin.pause_link)

    def resume(self) -> None:
        if self._exists:
            self._call(Admin.resume_link)
        else:
            self._call(Admin.create_link, self._settings)
            self._exists = True

    def delete(self) -> None:
        """Its topics are deleted too."""
        self._call(partial(Admin.delete_link, delete_topics=True))
        self._exists = False

    def _call(self, method: Any, *arguments: object) -> None:
        async def call() -> None:
            async with Admin(bootstrap_servers=self._bootstrap) as admin:
                await method(admin, LINK, *arguments)

        asyncio.run(call())


class Logs:
    """The partitions of one topic on one broker."""

    def __init__(self, broker: Brokers, control: Control, topic: str) -> None:
        self.broker = broker
        self.topic = topic
        self._control = control
        self._leaders: Leaders = {broker.ports[0]: range(PARTITIONS)}

    def ends(self) -> Ends:
        return self._control.ends(self.topic, self._leaders)

    def wait_for(self, ends: Ends, timeout_s: float = COPY_TIMEOUT_S) -> None:
        """Raises IncompleteError unless each partition comes to end exactly there."""
        deadline = time.monotonic() + timeout_s
        found: Ends = {}
        while True:
            with suppress(RefusedError):  # the topic is still being created
                found = self.ends()
            if found == ends:
                return
            if time.monotonic() > deadline or any(end > ends[index] for index, end in found.items()):
                raise IncompleteError(f"the copy of {self.topic} ends at {found}, and its source at {ends}")
            time.sleep(POLL_S)

    def batches(self, index: int, end: int) -> Iterator[tuple[int, int]]:
        """The base offset and the checksum of each batch."""
        offset = 0
        while offset < end:
            records, at = self._control.fetch(self.broker.ports[0], self.topic, index, offset), 0
            if not records:
                return
            while at + _BATCH.size <= len(records):
                base, length, checksum, last_delta = _BATCH.unpack_from(records, at)
                at, offset = at + LENGTH_OVERHEAD + length, base + last_delta + 1
                yield base, checksum

    def delete(self) -> None:
        self._control.delete(self.topic)


class Backlog:
    """A new topic of the source."""

    def __init__(self, source: Brokers, control: Control, topic: str, workload: Workload) -> None:
        self.logs = Logs(source, control, topic)
        self._batch_bytes = len(batch_of(workload.shape, workload.codec))
        self._load = Load(source, control, workload.shape, workload.codec)
        self._load.create_topic(topic)
        self._ends = self.logs.ends()

    def fill(self, batches: int) -> float:
        """Write at least `batches`, and one to each partition. Return their megabytes before compression."""
        megabytes = self._load.produce(TIMEOUT_S, batches * self._batch_bytes).megabytes
        self._ends = self.logs.ends()
        return megabytes

    def copy(self, copier: Copier, target: Logs) -> Run:
        """The `result` is the seconds from the order to resume until the target has all records."""
        for each in (self.logs, target):
            each.broker.wait_until_idle()
        with observed(Broker("", copier.pid)) as run:
            began = time.monotonic()
            copier.resume()
            target.wait_for(self._ends)
            run.result = time.monotonic() - began
        copier.pause()
        return run

    def check_batches(self, target: Logs) -> None:
        """Raises IncompleteError unless `target` has the same batches at the same offsets."""
        for index, end in self._ends.items():
            sides = [each.batches(index, end) for each in (self.logs, target)]
            for theirs, ours in zip_longest(*sides):
                if theirs != ours:
                    raise IncompleteError(f"partition {index} of {target.topic} has the batch {ours} for {theirs}")
