"""Deliberate bugs that show only after days or weeks."""

from __future__ import annotations

from typing import Any

from raftkafka.coordinators.rules.groups.live_topics import LiveTopics
from raftkafka.coordinators.rules.groups.offsets import CommittedOffsets
from raftkafka.coordinators.transactions.timeouts import Deadlines
from raftkafka.record import rewrite
from raftkafka.storage.cleanup import compaction
from raftkafka.storage.replica.catching_up import CatchingUp
from raftkafka.storage.replica.producers import ProducerTable
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.weeks import checks
from tests.simulation.weeks.calendar import DAY_MS
from tests.simulation.weeks.scenario import SCENARIO


def continue_after_missed_tombstones() -> Bug:
    """A follower goes on with its log, whatever the leader has compacted away meanwhile."""
    return _replaced(CatchingUp, "is_complete", lambda original: lambda *given: True)


def leave_markers_without_a_record() -> Bug:
    """An expired marker that begins a leader epoch stays as an empty control batch."""
    return _replaced(compaction._Run, "_placeholder", lambda original: lambda self, header: rewrite.emptied(header))


def keep_producers_for_ever() -> Bug:
    """No producer expires, so each keeps a batch."""
    return _replaced(ProducerTable, "expire", lambda original: lambda self, **named: 0)


def never_clean_a_log_twice() -> Bug:
    """Compaction ends with the first cleaning."""

    def make(original: Any) -> Any:
        return lambda self, **named: None if self.cleaned_until else original(self, **named)

    return _replaced(compaction.Compactor, "cleanable", make)


def know_a_topic_by_its_name() -> Bug:
    """An offset is live while any topic has its name."""

    class AnyId(tuple[Any, ...]):
        __slots__ = ()

        def __contains__(self, topic_id: object) -> bool:
            return bool(self)

    return _replaced(LiveTopics, "ids", lambda original: lambda self, topic: AnyId(original(self, topic)))


def expire_offsets_after_a_day() -> Bug:
    """The coordinator ignores `offsets.retention.minutes`."""

    def make(original: Any) -> Any:
        return lambda self, **named: original(self, **named | {"retention_ms": DAY_MS})

    return _replaced(CommittedOffsets, "expired", make)


def let_no_transaction_time_out() -> Bug:
    """An abandoned transaction stays open."""
    return _replaced(Deadlines, "due", lambda original: lambda self: [])


HUNTS = Hunts(
    SCENARIO,
    Hunt(continue_after_missed_tombstones, checks.VALUES),
    Hunt(leave_markers_without_a_record, checks.EMPTY_MARKERS),
    Hunt(keep_producers_for_ever, checks.LEFTOVERS),
    Hunt(never_clean_a_log_twice, checks.GROWTH),
    Hunt(know_a_topic_by_its_name, checks.OLD_OFFSETS),
    Hunt(expire_offsets_after_a_day, checks.COORDINATORS),
    Hunt(let_no_transaction_time_out, checks.HANGING),
    seeds_max=40,
)
