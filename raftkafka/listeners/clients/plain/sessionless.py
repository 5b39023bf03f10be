"""Answers the fetches of a Kafka consumer that uses no session. `compiled/append/_fetching.h` is the twin of the answer.

Layer 4. Such a consumer lists all its partitions in each request, in an order that rotates. Each attempt therefore
examines all rows, and nothing about them has to be kept valid. Invariant (A1): the topics that the client may read are
remembered only for one image and one user.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from operator import attrgetter
from typing import Any, Final, NamedTuple, cast

from raftkafka.broker.fetch.checks import has_enough, may_read_tail
from raftkafka.broker.handlers.fetch import FetchHandler
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import Targets
from raftkafka.broker.requests.plain_requests import PlainRequests, Served
from raftkafka.compiled import COMPILED
from raftkafka.listeners.clients.plain.parking import Parking
from raftkafka.listeners.clients.plain.round import Step
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.context import RequestContext
from raftkafka.model.rights import AclOperation
from raftkafka.replica.aborted import Aborted
from raftkafka.replica.append_state import IS_COMPILED
from raftkafka.replica.fetch_session import FINAL_EPOCH, NO_SESSION
from raftkafka.storage.read.tail import FILE_HOOKS, backlog_bytes, read_tail_in_python
from raftkafka.wire.kafka import plain_fetch
from raftkafka.wire.kafka.plain_fetch import PlainFetch

if IS_COMPILED:
    from raftkafka.compiled.append._append import answer_fetch

# An attempt cannot pause, so these limit its work.
READS_MAX: Final = 256
UNSTABLE_MAX: Final = 2_048
"""The rows whose partitions have undecided transactions."""
ABORTED_MAX: Final = 256
PYTHON_FRAME_MAX_BYTES: Final = 160 << 10
"""About 5,000 rows. The compiled code takes frames of any size."""
PYTHON_LONG_BYTES: Final = 8 << 10
PYTHON_BYTE_S: Final = 1e-7
"""About the time that Python needs for each byte of a frame."""

Answer = tuple[bytes, Served] | int | list[bytes] | bool | None
"""One of these:

- the response, and the partitions of its records;
- the longest wait in milliseconds, once the watcher is subscribed;
- a list, if the general way must read the records and is certain to answer at once. It has the encoded entry of each
  row without records, and an empty one for each other row;
- False for a frame with a session, and None for any other frame that is not plain.
"""

_STABLE_OFFSET_OF: Final = attrgetter("last_stable_offset")

_Row = tuple[Partition, int, int, int, int, int, int, int]
"""A partition, its index, the offset, the end of its readable records, the limit, and the offsets of its entry."""


class Hooks(NamedTuple):
    """What an attempt needs of its connection."""

    descriptor_of: Callable[..., int]
    read: Callable[..., object]
    stable_offset_of: Callable[[Partition], int]
    known: dict[str | bytes, Targets]
    """The partitions of the topics that the client may read, by the name or the id."""
    readable: Callable[[str | bytes], Targets | None]
    """Asked for a topic that is not known."""
    aborted: Callable[[Partition, int, int], list[Aborted]]
    watcher: object
    watched: dict[int, dict[Any, None]]
    """The dictionaries of consumers that the watcher has joined, by their identity. They keep no partition alive."""
    ignores_racks: bool


class Sessionless:
    """The part of a connection's taker for fetches without a session."""

    __slots__ = ("_answer", "_context", "_hooks", "_image", "_parking", "_principal", "_store")

    def __init__(self, broker: PlainRequests, context: RequestContext, parking: Parking) -> None:
        self._store = broker.store
        self._context = context
        self._parking = parking
        self._image: object = None
        self._principal = ""
        self._answer = answer_fetch if IS_COMPILED and COMPILED.get() else answer_fetch_in_python
        known: dict[str | bytes, Targets] = {}
        ignores_racks = cast(FetchHandler, broker.routes[Fetch]).checks.select_replica is None
        readable = partial(_learn, broker, context, known)
        self._hooks = Hooks(*FILE_HOOKS, _STABLE_OFFSET_OF, known, readable, _aborted, parking, {}, ignores_racks)

    def answer(self, view: memoryview, room_bytes: int, step: Step) -> Answer:
        """Raises StorageError if a read fails."""
        context = self._context
        if self._answer is answer_fetch_in_python and PYTHON_LONG_BYTES < len(view) <= PYTHON_FRAME_MAX_BYTES:
            step.rest_s += len(view) * PYTHON_BYTE_S
        if self._store.image is not self._image or context.principal != self._principal:
            self.forget()
            self._image, self._principal = self._store.image, context.principal
        outcome: Answer = self._answer(self._hooks, context.client_id, view, room_bytes, self._parking.is_over)
        if outcome is None:
            self._hooks.known.clear()  # a topic gets new targets if it returns to this node
        return outcome

    def forget(self) -> None:
        known, watched = self._hooks.known, self._hooks.watched
        for consumers in watched.values():
            consumers.pop(self._parking, None)
        known.clear()
        watched.clear()
        self._image = None


def _learn(
    broker: PlainRequests, context: RequestContext, known: dict[str | bytes, Targets], topic: str | bytes
) -> Targets | None:
    if (targets := broker.targets(context, AclOperation.READ, topic)) is not None:
        known[topic] = targets
    return targets


def _aborted(partition: Partition, start: int, end: int) -> list[Aborted]:
    return partition.log.aborted.between(start, end)


def answer_fetch_in_python(
    hooks: Hooks, client_id: str, view: memoryview, room_bytes: int, is_final: bool, /
) -> Answer:
    """Attempt the one frame in `view`, with at most `room_bytes` of records. With `is_final`, it may wait no longer."""
    frame = plain_fetch.read(view, client_id) if len(view) <= PYTHON_FRAME_MAX_BYTES else None
    if frame is None:
        return None
    if frame.session_id != NO_SESSION or frame.session_epoch != FINAL_EPOCH:
        return False
    if frame.forgotten or (frame.rack_id and not hooks.ignores_racks) or not (rows := _rows_of(frame, hooks)):
        return None
    unread = [row for row in rows if row[2] < row[3]]
    # The general way serves a partition that is listed twice from its last row.
    if unread and len({row[0] for row in rows}) < len(rows):
        return None
    if (found := _read(frame, hooks, unread, room_bytes)) is None:
        return _quiet_entries(frame, rows) if _is_answered_at_once(frame, unread) else None
    served = [(partition, len(records)) for partition, (records, _) in found.items()]
    if (
        is_final
        or frame.max_wait_ms <= 0
        or has_enough(sum([size for _, size in served]), frame.min_bytes, frame.max_bytes)
    ):
        entries = _quiet_entries(frame, rows)
        for at in [at for at, entry in enumerate(entries) if not entry]:
            partition, index, _, _, _, *offsets = rows[at]
            entries[at] = frame.form.entry(frame.is_committed, index, offsets, *found[partition])
        return plain_fetch.write_whole(frame, entries), served
    for row in rows:
        if hooks.watcher not in (consumers := row[0].appender.consumers):
            hooks.watched[id(consumers)] = consumers
            consumers[hooks.watcher] = None
    return frame.max_wait_ms


def _rows_of(frame: PlainFetch, hooks: Hooks) -> list[_Row] | None:
    rows: list[_Row] = []
    is_committed, unstable = frame.is_committed, 0
    for topic, _, block in frame.topics:
        if not block or (targets := hooks.known.get(topic) or hooks.readable(topic)) is None:
            return None
        for index, epoch, offset, _, limit in frame.form.rows_in(block):
            if (target := targets.get(index)) is None or not may_read_tail(state := target[0], epoch, offset):
                return None
            partition, watermark, start = target[1], state.high_watermark, state.log_start_offset
            stable = watermark if watermark > start else start  # noqa: FURB136 - `max` is slower
            if state.producers.undecided or state.producers.decided:
                stable, unstable = partition.last_stable_offset, unstable + 1
            if start <= state.tier_end:
                start = state.tier_start
            rows.append(
                (partition, index, offset, stable if is_committed else watermark, limit, watermark, stable, start)
            )
    return rows if unstable <= UNSTABLE_MAX else None


def _read(
    frame: PlainFetch, hooks: Hooks, unread: list[_Row], room_bytes: int
) -> dict[Partition, tuple[bytes, list[Aborted]]] | None:
    if len(unread) > READS_MAX:
        return None
    found, left_bytes, aborted_left = {}, min(room_bytes, frame.max_bytes), ABORTED_MAX
    for partition, _, offset, end, limit, *_ in unread:
        if (records := read_tail_in_python(partition.appender, offset, end, min(limit, left_bytes))) is None:
            return None
        aborted = hooks.aborted(partition, offset, end) if frame.is_committed else []
        found[partition] = records, aborted
        left_bytes -= len(records)
        aborted_left -= len(aborted)
        if aborted_left < 0:
            return None
    return found


def _is_answered_at_once(frame: PlainFetch, unread: list[_Row]) -> bool:
    """The general way must not wait with a part of the rows: the others would not wake it."""
    sizes = [min(backlog_bytes(row[0].appender, row[2], row[3]), row[4]) for row in unread]
    return has_enough(max(1, sum([size for size in sizes if size > 0])), frame.min_bytes, frame.max_bytes)


def _quiet_entries(frame: PlainFetch, rows: list[_Row]) -> list[bytes]:
    told, rest = frame.form.told, frame.form.without_records[frame.is_committed]
    return [
        b"" if offset < end else told(index, watermark, stable, start) + rest
        for _, index, offset, end, _, watermark, stable, start in rows
    ]
