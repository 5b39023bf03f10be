"""Copies what the logs commit into the history, before deletion or compaction can remove it.

Every committed batch has passed a follower. It counts when a leader's high watermark passes it. The stored states are
read by the formats of docs/design/share-groups.md, without the broker's decoders. A simulated state has few records, so
two seeds in three lower the size from which it is stored as changes.
"""

from __future__ import annotations

import contextlib
from collections import Counter, defaultdict
from collections.abc import Iterator
from math import inf
from struct import Struct
from typing import Any, Final
from unittest.mock import patch

from raftkafka.broker.partitions.partition import Partition
from raftkafka.coordinators.rules.groups.share import chain
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.model import dead_letters
from raftkafka.model.encoding.kafka_types import FlexibleReader
from raftkafka.model.ids import Offset, TopicIdPartition
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.record.header import crc_ok, iter_headers
from raftkafka.record.iterate import Record, decode_records
from raftkafka.record.markers import read_marker
from raftkafka.storage.log import Log
from tests.simulation.observers import Watermarks, replaced_on
from tests.simulation.shares.history import Letter, Logged, Stored, Unfinished
from tests.simulation.shares.queue import LETTERS_TOPIC, PARTITIONS_MAX, SOURCE_HEADER, TOPIC, Queue

_KNOWN_TOPIC: Final = 10_003
_STATE: Final = 10_004
_CHANGE: Final = 10_005
_HEAD: Final = Struct(">bqqiii")
_LOSSES: Final = Struct(">qqq")
_FINISHED: Final = -1
_FAILED: Final = (3, 4)
_RANGE: Final = Struct(">qibh")


class Logs:
    def __init__(self, queue: Queue) -> None:
        self._queue = queue
        self._history = queue.history
        self._batches: dict[tuple[TopicIdPartition, int, int], bytes] = {}
        """By partition, leader epoch and base offset."""
        self._ends: Counter[TopicIdPartition] = Counter()
        self._undecided: dict[tuple[int, int], list[Logged]] = defaultdict(list)
        self._coordinator = -1

    @contextlib.contextmanager
    def copying(self) -> Iterator[None]:
        append, moved = Log.append_as_follower, Watermarks.moved

        def following(log: Log, records: Any, **named: Any) -> Any:
            for position, header in iter_headers(records):
                key = log.topic_partition, header.partition_leader_epoch, header.base_offset
                if key not in self._batches and crc_ok(records, position, header.batch_size):
                    self._batches[key] = bytes(records[position : position + header.batch_size])
            return append(log, records, **named)

        def leading(partition: Partition) -> None:
            if partition.leader is not None and partition.topic in (TOPIC, LETTERS_TOPIC, OFFSETS_TOPIC):
                self._commit(partition)
            moved(partition)

        hosts = {node.host for node in self._queue.world.nodes.values()}
        with (
            replaced_on(hosts, Log, "append_as_follower", lambda _: following),
            replaced_on(hosts, Watermarks, "moved", lambda _: leading),
            _storing_changes() if self._queue.world.seed % 3 else contextlib.nullcontext(),
        ):
            yield

    def _commit(self, partition: Partition) -> None:
        key = partition.topic_partition
        while (offset := Offset(self._ends[key])) < partition.high_watermark:
            batch = self._batches[key, partition.log.epochs.epoch_at(offset), offset]
            [(_, header)] = iter_headers(batch)
            self._ends[key] = header.last_offset + 1
            if partition.topic == TOPIC:
                self._note_batch(key.partition, batch, header)
                continue
            for record in decode_records(batch, check_crc=False):
                if partition.topic == LETTERS_TOPIC:
                    self._note_letter(record)
                else:
                    self._note_state(record)
        if partition.topic == OFFSETS_TOPIC and self._coordinator != partition.leader_id:
            self._queue.actions["new coordinators"] += self._coordinator >= 0
            self._coordinator = partition.leader_id

    def _note_batch(self, partition: int, batch: bytes, header: Any) -> None:
        now, log = self._queue.now, self._history.logs[partition]
        if header.is_control:
            marker = read_marker(batch)
            assert marker is not None
            log.append(Logged(at=now, decided_at=now, is_marker=True))
            for each in self._undecided.pop((partition, header.producer_id), ()):
                each.decided_at, each.is_aborted = now, not marker.commits
                self._queue.actions["records aborted"] += each.is_aborted
            return
        for record in decode_records(batch, check_crc=False):
            log.append(
                Logged(at=now, decided_at=now, base_offset=header.base_offset, key=record.key, value=record.value)
            )
            log[-1].header = dict(record.headers).get(SOURCE_HEADER)
            if header.is_transactional:
                log[-1].decided_at = inf
                self._undecided[partition, header.producer_id].append(log[-1])

    def _note_letter(self, record: Record) -> None:
        headers = dict(record.headers)
        partition, offset = [int(headers[each] or b"") for each in (dead_letters.PARTITION, dead_letters.OFFSET)]
        self._history.letters.append(Letter(self._queue.now, partition, offset, record.value, headers))
        self._queue.tell(f"a letter for {partition}@{offset} is committed")

    def _note_state(self, record: Record) -> None:
        key, now = record.key or b"", self._queue.now
        kind = int.from_bytes(key[:2], "big")
        if kind == _KNOWN_TOPIC and record.value is None:
            self._queue.tell("the deletion of the offsets is committed")
            for partition in range(PARTITIONS_MAX):
                self._history.states[partition].append(Stored(now))
        elif kind == _STATE and record.value is not None:
            self._note_stored(int.from_bytes(key[-4:], "big"), _stored(now, record.value))
        elif kind == _CHANGE and record.value is not None:
            partition = int.from_bytes(key[-8:-4], "big")
            self._note_stored(partition, _stored(now, record.value, self._history.states[partition][-1]))
            self._queue.actions["changes stored"] += 1

    def _note_stored(self, partition: int, state: Stored) -> None:
        self._history.states[partition].append(state)
        if self._queue.world.readable:
            self._queue.tell(f"stored for {partition}: {_text(state)}")


@contextlib.contextmanager
def _storing_changes() -> Iterator[None]:
    with patch.object(snapshot, "changes_max", lambda _: 6), patch.object(chain, "BYTES_PER_SNAPSHOT_BYTE", 20):
        yield


def _stored(at: float, value: bytes, base: Stored | None = None) -> Stored:
    """`base` is the state before a change."""
    reader = FlexibleReader(value)
    state = Stored(at, reader.int32(), reader.string(), reader.int64())
    if base is not None:
        assert (state.claim, reader.int64()) == (base.claim, base.number), "a change does not follow its base"
    if not (content := reader.byte_string()):
        return state
    version, _, next_offset, count, *_ = _HEAD.unpack_from(content)
    unfinished = {} if base is None else dict(base.unfinished)
    for first, size, kind, deliveries in _RANGE.iter_unpack(content[_HEAD.size + version * _LOSSES.size :]):
        for offset in range(first, first + size):
            unfinished[offset] = Unfinished(deliveries, kind in _FAILED)
            if kind == _FINISHED:
                del unfinished[offset]
    assert len(unfinished) == count, "the head of a state miscounts its records"
    return state._replace(next_offset=next_offset, unfinished=dict(sorted(unfinished.items())))


def _text(state: Stored) -> str:
    rows = [f"{offset}:{count}{'!' * has_failed}" for offset, (count, has_failed) in state.unfinished.items()]
    claim = f"claim {state.claim[:4]} of epoch {state.leader_epoch}, number {state.number}" if state.claim else "reset"
    return f"{claim}, next {state.next_offset}, unfinished {' '.join(rows)}"
