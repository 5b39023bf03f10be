"""Logs the records that share groups lose.

A group's first loss of each kind is logged at once. Those that follow are summed up until the next `flush`, so
the number of lines depends neither on the number of records nor on that of partitions.
"""

from __future__ import annotations

import logging
from itertools import islice
from typing import Final

from raftkafka.coordinators.rules.shares.losses import Loss, Lost
from raftkafka.model.ids import GroupId
from raftkafka.model.slices import sliced

_log = logging.getLogger("raftkafka.shares")

PARTITIONS_SHOWN: Final = 10
_VERBS: Final = {"given_up": "has given up", "expired": "has lost", "compacted": "has skipped"}
_NOUNS: Final = {"given_up": "record", "expired": "expired record", "compacted": "offset"}


class LossLog:
    def __init__(self) -> None:
        self._pending: dict[tuple[GroupId, Loss], dict[str, Lost]] = {}
        """By partition. An entry without partitions says that a line was written since the last flush but one."""

    def note(self, group_id: GroupId, place: str, loss: Loss, lost: Lost) -> None:
        if (pending := self._pending.get((group_id, loss))) is None:
            self._pending[group_id, loss] = {}
            _write(group_id, loss, {place: lost})
        else:
            pending[place] = lost.joined(pending.get(place))

    def flush(self) -> None:
        """May pause."""
        for key in sliced(list(self._pending)):
            if pending := self._pending.pop(key, None):
                self._pending[key] = {}
                _write(*key, pending)


def _write(group_id: GroupId, loss: Loss, by_place: dict[str, Lost]) -> None:
    places = [_offsets(*each) for each in islice(by_place.items(), PARTITIONS_SHOWN)]
    if len(by_place) > len(places):
        places.append(f"{len(by_place) - len(places)} more partitions")
    count = sum([each.records for each in by_place.values()])
    _log.log(
        logging.INFO if loss is Loss.COMPACTED else logging.WARNING,
        "share group %s %s %d %s (%s): %s",
        *(group_id, _VERBS[loss.outcome], count, _NOUNS[loss.outcome] + "s" * (count > 1)),
        *(", ".join(places), loss.reason),
    )


def _offsets(place: str, lost: Lost) -> str:
    records, first, last = lost
    if first == last:
        return f"offset {first} of {place}"
    return f"{'' if records > last - first else f'{records} among '}offsets {first} to {last} of {place}"
