"""What the jobs, their workers and their cancellers have done. Times are those of the event loop."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from math import inf

from raftkafka.tasks import JobState


@dataclass(kw_only=True)
class Fate:
    """Of one job. `state` is what the product says in the end, and None if the run has not come that far."""

    is_confirmed: bool = False
    starts: list[float] = field(default_factory=list)
    admissions: list[float] = field(default_factory=list)
    """The times of the starts. An attempt that has lost its lock before its start counts from the call of its handler."""
    has_returned: bool = False
    is_asked_to_cancel: bool = False
    cancelled_at: float = inf
    """When `cancel` first reported success."""
    state: JobState | None = None


@dataclass(kw_only=True)
class TaskHistory:
    """Jobs and ticks go by their ids. All but `jobs` is noted in the end."""

    jobs: dict[str, Fate] = field(default_factory=dict)
    letters: set[str] = field(default_factory=set)
    """The jobs with a dead letter that a redrive would send."""
    due_ticks: set[str] = field(default_factory=set)
    enqueued_ticks: Counter[str] = field(default_factory=Counter)
    """The records of each in the queue's topic."""
