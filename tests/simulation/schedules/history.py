"""What the writers of a schedule were told, and what its target got. All times are true ones, by the calendar."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from raftkafka.model.ids import TopicId


class Fate(Enum):
    """What the writer knows of its record."""

    UNKNOWN = auto()
    ACKNOWLEDGED = auto()
    """In a transaction, the commit is acknowledged too."""
    UNCOMMITTED = auto()
    """The writer has not asked to commit its transaction."""
    MALFORMED = auto()
    FORBIDDEN = auto()
    """The writer may write to the schedule, but not to the target."""


class Cancellation(Enum):
    NONE = auto()
    UNKNOWN = auto()
    CONFIRMED = auto()


class Append(NamedTuple):
    """A leader of the target has appended a record. It may never be committed."""

    topic_id: TopicId
    at_ms: int
    is_from_closed_schedule: bool = False
    """A link or a restore was still filling the schedule."""


@dataclass(kw_only=True, eq=False)
class Sent:
    """One record. Its key is unique."""

    key: bytes
    value: bytes = b""
    due_ms: int
    partition: int = 0
    fate: Fate = Fate.UNKNOWN
    offset: int | None = None
    """Its offset in the schedule, if the write is acknowledged."""
    schedule_id: TopicId | None = None
    is_dropped: bool = False
    """Its schedule is emptied by the deletion of the target."""
    cancellation: Cancellation = Cancellation.NONE
    denied_ms: int | None = None
    """When a cancellation was refused, because the record did not wait."""
    appends: list[Append] = field(default_factory=list)
    deleted: tuple[str, int] | None = None
    """The first host whose replica of the schedule began after it, and when."""
    copies: list[bytes] = field(default_factory=list)
    """The values with its key in the target, in the end."""

    @property
    def must_arrive(self) -> bool:
        return self.fate is Fate.ACKNOWLEDGED and self.cancellation is Cancellation.NONE and not self.is_dropped


@dataclass(kw_only=True)
class ScheduleHistory:
    sent: dict[bytes, Sent] = field(default_factory=dict)
    strangers: list[bytes] = field(default_factory=list)
    """The keys in the target that no writer has sent, such as those of notes."""
    deleted_targets: set[TopicId] = field(default_factory=set)
    emptied_schedules: set[TopicId] = field(default_factory=set)
    is_complete: bool = False
    """Everything has been due for a while, and `copies` are filled in."""

    def note_deletion(self, target_id: TopicId, schedule_id: TopicId) -> None:
        self.deleted_targets.add(target_id)
        self.emptied_schedules.add(schedule_id)
        for each in self.sent.values():
            each.is_dropped |= each.schedule_id == schedule_id
