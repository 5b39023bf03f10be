"""The responses of one connection, in the order of its requests. It does no I/O.

Invariant: a frame becomes sendable only after the frames of all earlier requests.
"""

from collections.abc import Sequence
from typing import Any, Final

from raftkafka.broker.responses.pending import Pending
from raftkafka.model.fetch_memory import Reserved
from raftkafka.model.table import Table
from raftkafka.ports.sender import FramePart
from raftkafka.wire.session import Incoming

PARTS_WAITING_MAX: Final = 20_000
"""A connection stops reading when its unanswered requests have this many partitions and topics. Decoded, they take far
more memory than on the wire.
"""
_PARTS_WAITING_MAX: Final = PARTS_WAITING_MAX


class Slot:
    """The place of one response. `frame` is None until the response is encoded."""

    def __init__(self, incoming: Incoming, pending: Pending[Any] | Table | None, parts: int) -> None:
        self.incoming, self.pending, self.parts = incoming, pending, parts
        self.reserved: Reserved | None = None
        self.frame: Sequence[FramePart] | None = None
        self.bytes = 0


class ResponseQueue:
    """The attributes are read-only. They are plain attributes because every request reads them."""

    def __init__(self, *, in_flight_max: int, unsent_max_bytes: int) -> None:
        self._in_flight_max = in_flight_max
        self._unsent_max_bytes = unsent_max_bytes
        self.slots: list[Slot] = []
        """The first response that is not ready, and all responses behind it."""
        self.parts = 0
        """The partitions and topics of the requests in `slots`."""
        self.bytes = 0
        """The size of all frames that have not been taken."""
        self.sendable_bytes = 0
        self.reserved: list[tuple[int, Reserved]] = []
        """The memory of fetch responses that are sendable or taken, each with the stream position at which it ends."""
        self.sendable: list[FramePart] = []
        self._taken_bytes = 0

    def is_at_limit(self, backlog_bytes: int) -> bool:
        """Whether the next request has to wait. `backlog_bytes` have been taken, but not sent."""
        if self.bytes + backlog_bytes >= self._unsent_max_bytes:
            return True
        return len(self.slots) >= max(1, self._in_flight_max) or self.parts >= _PARTS_WAITING_MAX

    def add(self, incoming: Incoming, frame: Sequence[FramePart], reserved: Reserved | None = None) -> None:
        """Queue a response that is ready."""
        if self.slots:
            self.fill(self.reserve(incoming, None), frame, reserved)
        else:
            size = _size(frame)
            self.bytes += size
            self.sendable_bytes += size
            self.sendable += frame
            if reserved is not None:
                self.reserved.append((self._taken_bytes + self.sendable_bytes, reserved))

    def reserve(self, incoming: Incoming, pending: Pending[Any] | Table | None, parts: int | None = None) -> Slot:
        """Keep the next place for a response that `fill` brings later. `parts` replaces those of `incoming`."""
        slot = Slot(incoming, pending, incoming.parts if parts is None else parts)
        self.slots.append(slot)
        self.parts += slot.parts
        return slot

    def fill(self, slot: Slot, frame: Sequence[FramePart], reserved: Reserved | None = None) -> None:
        if not self.slots:
            return  # dropped while the response was encoded
        slot.pending, slot.frame, slot.bytes, slot.reserved = None, frame, _size(frame), reserved
        self.bytes += slot.bytes
        slots = self.slots
        while slots:
            first = slots[0]
            if first.frame is None:
                break
            del slots[0]
            self.parts -= first.parts
            self.sendable_bytes += first.bytes
            self.sendable += first.frame
            if first.reserved is not None:
                self.reserved.append((self._taken_bytes + self.sendable_bytes, first.reserved))

    def take_all(self) -> list[FramePart]:
        taken, size = self.sendable, self.sendable_bytes
        self.sendable, self.sendable_bytes = [], 0
        self.bytes -= size
        if self.reserved:  # only they refer to positions in the stream
            self._taken_bytes += size
        return taken

    def take_joined(self) -> Any:
        """As `take_all`, in one piece of bytes. They must contain no region."""
        parts: list[Any] = self.take_all()
        return b"".join(parts)

    def take(self, max_bytes: int) -> list[FramePart]:
        """Remove and return the next sendable bytes, at most `max_bytes` of them. They must contain no region."""
        if self.sendable_bytes <= max_bytes:
            return self.take_all()
        parts, count, size = self.sendable, 0, 0
        while size + len(parts[count]) <= max_bytes:
            size += len(parts[count])
            count += 1
        if size < max_bytes:
            view = memoryview(parts[count])  # type: ignore[arg-type]
            parts[count : count + 1] = view[: max_bytes - size], view[max_bytes - size :]
            count, size = count + 1, max_bytes
        self.sendable = parts[count:]
        self.sendable_bytes -= size
        self.bytes -= size
        self._taken_bytes += size
        return parts[:count]

    def confirm_sent(self) -> None:
        """The transport has passed on what was taken."""
        reserved = self.reserved
        while reserved and reserved[0][0] <= self._taken_bytes:
            reserved.pop(0)[1].release()
        self.note_progress()

    def note_progress(self) -> None:
        """The socket has taken a part of what was taken."""
        if self.reserved:
            self.reserved[0][1].moved()

    def drop(self) -> None:
        """Forget all responses, and cancel those that are pending."""
        slots, self.slots, self.sendable = self.slots, [], []
        self.parts = self.bytes = self.sendable_bytes = 0
        self.reserved.clear()
        for slot in slots:
            if slot.pending is not None:
                slot.pending.cancel()


def _size(frame: Sequence[FramePart]) -> int:
    size = 0
    for part in frame:
        size += len(part)
    return size
