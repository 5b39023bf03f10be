"""Copies what the logs of both clusters commit into the history, before deletion or compaction can remove it.

The batches come from the writes to the simulated disks, so it does not matter which code appended them. They count when
a leader's high watermark passes them.
"""

from __future__ import annotations

import contextlib
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator
from operator import attrgetter
from typing import Any, Final
from unittest.mock import patch

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from raftkafka.record.header import BatchHeader, iter_headers
from raftkafka.record.iterate import decode_pairs
from raftkafka.record.markers import read_marker
from tests.simulation.links.history import Batch, Line, Place
from tests.simulation.links.sites import FRAIL, Sites
from tests.simulation.observers import Watermarks, appends_on
from tests.support.simulated.disk import SimFile
from tests.support.simulated.loop import OWNER

_AFTER_EPOCH: Final = 16
_BASE: Final = attrgetter("base_offset")


class Ledger:
    def __init__(self, sites: Sites) -> None:
        self._sites = sites
        self._history = sites.history
        self._target_hosts = {node.host for node in sites.target.nodes.values()}
        self._logs: dict[tuple[str, Place], list[Batch]] = defaultdict(list)
        """What each host has written last at each offset."""
        self._known: dict[tuple[bool, Place, bytes], Batch] = {}

    @contextlib.contextmanager
    def copying(self) -> Iterator[None]:
        moved, lead = Watermarks.moved, Partition.lead
        hosts = self._target_hosts | {node.host for node in self._sites.source.nodes.values()}

        def appended(file: SimFile, written: bytes) -> None:
            if file.path.endswith(".log") and file.path.startswith("/data/"):
                topic, _, index = file.path.split("/")[2].rpartition("-")
                if topic != TRANSACTIONS_TOPIC:
                    self._note_write(file.process.host, (topic, int(index)), written)

        def moving(partition: Partition) -> None:
            if partition.leader is not None:
                self._commit(partition)
            moved(partition)

        def leading(partition: Partition, *given: Any, **named: Any) -> None:
            lead(partition, *given, **named)
            self._commit(partition)

        with (
            appends_on(hosts, appended),
            patch.object(Watermarks, "moved", moving),
            patch.object(Partition, "lead", leading),
        ):
            yield

    def _note_write(self, host: str, place: Place, written: bytes) -> None:
        log, is_target = self._logs[host, place], host in self._target_hosts
        for position, header in iter_headers(written):
            raw = written[position : position + header.batch_size]
            if (batch := self._known.get((is_target, place, raw))) is None:
                batch = self._known[is_target, place, raw] = self._decoded(place, raw, header)
            while log and log[-1].next_offset > batch.base_offset:
                log.pop()
            log.append(batch)

    def _decoded(self, place: Place, raw: bytes, header: BatchHeader) -> Batch:
        marker = read_marker(raw) if header.is_control else None
        return Batch(
            base_offset=header.base_offset,
            next_offset=header.next_offset,
            content=raw[_AFTER_EPOCH:],
            records=() if header.is_control else tuple(decode_pairs(raw)),
            producer_id=header.producer_id,
            is_transactional=header.is_transactional,
            commits=None if marker is None else marker.commits,
            at=self._sites.now,
            state=self._sites.state_of(place[0]),
        )

    def _commit(self, partition: Partition) -> None:
        owner = OWNER.get()
        assert owner is not None
        log = self._logs[owner.host, partition.name]
        line = self._line(partition, log, is_target=owner.host in self._target_hosts)
        for batch in log[bisect_left(log, line.end, key=_BASE) :]:
            if batch.next_offset > partition.high_watermark:
                break
            line.batches.append(batch)
            line.times.append(self._sites.now)

    def _line(self, partition: Partition, log: list[Batch], *, is_target: bool) -> Line:
        lines = (self._history.target if is_target else self._history.source)[partition.name]
        topic_id = partition.topic_partition.topic_id
        epoch = partition.leader_epoch if partition.topic == FRAIL and not is_target else 0
        for line in lines:
            if line.topic_id == topic_id and line.leader_epoch == epoch:
                return line
        lines.append(Line(topic_id, epoch))
        if epoch:
            lines.sort(key=attrgetter("leader_epoch"))
            inherited = [each for each in log if each.next_offset <= partition.log.log_end_offset]
            if any(each.batches != inherited[: len(each.batches)] for each in lines):
                self._history.rewritten.add(FRAIL)
        return self._line(partition, log, is_target=is_target)
