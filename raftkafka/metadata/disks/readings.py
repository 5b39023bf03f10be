"""What the brokers have told about their disks, and how fast the partitions grow. Pure; may pause."""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from raftkafka.metadata.image import Image
from raftkafka.metadata.moves import Sizes
from raftkafka.metadata.placement import Shares
from raftkafka.model.api.log_dirs import DescribeLogDirsResponse
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.model.slices import sliced

WINDOW_S: Final = 10.0
"""Write rates are averages over this time."""
WINDOW_MIN_S: Final = 0.25


class Report(NamedTuple):
    """The online log directories of one broker, and the sizes of the replicas in each."""

    disks: Sequence[DiskRoom]
    held: Sequence[Sizes]
    offline: int = 0
    """The number of its other directories."""

    @staticmethod
    def of(image: Image, answer: DescribeLogDirsResponse) -> Report:
        disks, held, ids = [], [], image.topic_ids
        for directory in answer.log_dirs:
            if (disk := DiskRoom.of(directory)) is not None:
                known = (each for each in sliced(directory.partitions) if each.topic in ids)
                disks.append(disk)
                held.append({TopicIdPartition(ids[each.topic], each.partition): each.size_bytes for each in known})
        return Report(disks, held, len(answer.log_dirs) - len(disks))


class Reading(NamedTuple):
    """The reports of the brokers that have answered. `image` is from before they were asked."""

    image: Image
    reports: Mapping[NodeId, Report]
    sizes: Sizes
    rates: Sizes | None = None
    """The bytes per second that each partition is written with; None after only one reading."""


def largest(reports: Iterable[Report]) -> Sizes:
    """The size of each partition's largest replica."""
    sizes: dict[TopicIdPartition, int] = {}
    for held in [each for report in reports for each in report.held]:
        for key, size in sliced(held.items()):
            sizes[key] = max(sizes.get(key, 0), size)
    return sizes


class WriteRates:
    """Derives write rates from the sizes of the leaders' logs. Other replicas also grow by catching up."""

    def __init__(self) -> None:
        self._last: Mapping[NodeId, Report] = {}
        self._last_image: Image | None = None
        self._last_at = 0.0
        self._intervals: deque[tuple[float, Sizes]] = deque()

    def update(self, image: Image, reports: Mapping[NodeId, Report], now: float) -> Sizes | None:
        """The rates, or None if the readings do not yet span enough time."""
        if self._last_image is not None:
            self._intervals.append((self._last_at, self._grown(self._last_image, reports)))
        self._last, self._last_image, self._last_at = reports, image, now
        while len(self._intervals) > 1 and now - self._intervals[1][0] >= WINDOW_S:
            self._intervals.popleft()
        if not self._intervals or (span_s := now - self._intervals[0][0]) < WINDOW_MIN_S:
            return None
        written: Counter[TopicIdPartition] = Counter()
        for _, grown in self._intervals:
            for key, count in sliced(grown.items()):
                written[key] += count
        return {key: int(count / span_s) for key, count in sliced(written.items())}

    def _grown(self, image: Image, reports: Mapping[NodeId, Report]) -> Sizes:
        """`image` must not be newer than the last reports, or a copy that has become the leader would count."""
        grown = {}
        for node_id in sorted(reports.keys() & self._last.keys()):
            for before, after in zip(self._last[node_id].held, reports[node_id].held, strict=False):
                for key, size in sliced(after.items()):
                    if size > before.get(key, size) and (each := image.partition(key)) and each.leader == node_id:
                        grown[key] = size - before[key]
        return grown


def placement_shares(disks: Mapping[NodeId, Sequence[DiskRoom]]) -> Shares:
    """A broker with less than half of the usual room gets new partitions in proportion to its room."""
    rooms = {node_id: sum(max(0, disk.room_bytes) for disk in each) for node_id, each in disks.items()}
    if not any(rooms.values()):
        rooms = {node_id: sum(disk.free_bytes for disk in each) for node_id, each in disks.items()}
    ranked = sorted(filter(None, rooms.values()))
    enough = ranked[len(ranked) // 2] / 2 if ranked else 0
    return {node_id: room / enough for node_id, room in rooms.items() if room < enough}
