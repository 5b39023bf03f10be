"""The times at which a periodic task is due. Pure.

Times are seconds since the epoch, because local times repeat. Across daylight saving, cronsim does what Debian's cron
does: a fixed time that is skipped or repeated is due once.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, tzinfo
from itertools import islice
from zoneinfo import ZoneInfo


class Cron:
    """A cron expression in a time zone. Raises ValueError if either is wrong."""

    def __init__(self, expression: str, zone: str | None) -> None:
        from cronsim import CronSimError

        if not isinstance(expression, str):
            raise ValueError(f"cron must be a str such as '30 2 * * *', not {expression!r}")
        try:
            self._zone: tzinfo = UTC if zone is None else ZoneInfo(zone)
        except LookupError, OSError, TypeError, ValueError:
            raise ValueError(f"zone must name a time zone such as 'Europe/Berlin', not {zone!r}") from None
        self._expression = " ".join(expression.split())
        try:
            next(self.ticks(after=86_400))
        except CronSimError as error:
            raise ValueError(f"{expression!r} is no cron expression: {error}") from None
        except StopIteration:
            raise ValueError(f"the cron expression {expression!r} matches no time") from None

    def __str__(self) -> str:
        return f"{self._expression} {self._zone}"

    def ticks(self, *, after: int) -> Iterator[int]:
        """In ascending order, each once."""
        from cronsim import CronSim

        # cronsim applies Debian's rules only to five fields, so the seconds are added here.
        fields = self._expression.split()
        first, minutes = (fields[0], fields[1:]) if len(fields) == 6 else ("0", fields)
        one_minute = CronSim(f"{first} * * * * *", datetime.fromtimestamp(59, UTC))
        seconds = sorted({each.second for each in islice(one_minute, 60)})
        for minute in CronSim(" ".join(minutes), datetime.fromtimestamp(after - after % 60 - 1, self._zone)):
            for second in seconds:
                # From within a repeated hour, cronsim may name a time of the first pass.
                if (tick := int(minute.timestamp()) + second) > after:
                    yield (after := tick)
