"""The metrics of the schedules that this node leads, read at scrape time.

A leader that is still reading its log delivers nothing, and cannot tell what is due. It counts as late for as long
as scrapes have found it so, because a read that never ends must not look punctual.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from heapq import nlargest

from raftkafka.broker.partitions.partition import Partition
from raftkafka.coordinators.schedules.table import Schedules
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.ports.probe import SCHEDULES_MAX, ScheduleStatistics


class ScheduleStatisticsReader:
    def __init__(self, schedules: Schedules) -> None:
        self._schedules = schedules
        self._loop_time = asyncio.get_running_loop().time
        self._reading_since: dict[Partition, float] = {}

    def __call__(self) -> tuple[ScheduleStatistics, ...]:
        """May pause."""
        waiting: Counter[str] = Counter()
        late_s: dict[str, float] = {}
        reading_since: dict[Partition, float] = {}
        now = self._loop_time()
        for partition in sliced(self._schedules.led()):
            try:
                described = self._schedules.describe(partition.topic_partition, 0)
            except ApiError as error:
                # After any other error, this node no longer leads. A standby's records are never late.
                if error.code is not ErrorCode.COORDINATOR_LOAD_IN_PROGRESS or partition.mirror is not None:
                    continue
                reading_since[partition] = self._reading_since.get(partition, now)
                own_late_s = now - reading_since[partition]
            else:
                waiting[partition.topic] += described.waiting
                own_late_s = described.late_ms / 1000
            late_s[partition.topic] = max(late_s.get(partition.topic, 0.0), own_late_s)
        self._reading_since = reading_since
        shown = nlargest(SCHEDULES_MAX, late_s, key=lambda topic: (late_s[topic], waiting[topic]))
        return tuple([ScheduleStatistics(topic=each, waiting=waiting[each], late_s=late_s[each]) for each in shown])
