"""Says why replicas cannot move: a lack of disk space, a silent broker, or a throttle below the write rate.

Pure; may pause.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from raftkafka.metadata import moves, reassignment
from raftkafka.metadata.disks.forecast import Forecast
from raftkafka.metadata.disks.readings import Reading
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.metadata.moves import Aim, Move
from raftkafka.model.disk_room import margin_bytes, size_text
from raftkafka.model.ids import NO_NODE, NodeId, TopicIdPartition
from raftkafka.model.slices import sliced

BROKERS_NAMED_MAX: Final = 3
_REMEDY: Final = "enlarge a disk, delete data or add a broker"
_GOAL_THROTTLE: Final = "--throttle of `rk cluster balance`, `drain` or `remove`"


class Obstacle(NamedTuple):
    """`need` completes the words "waiting for". The figures are in `detail`, so that a log can omit repetitions."""

    need: str
    detail: str

    def __str__(self) -> str:
        return f"{self.need}: {self.detail}"


def no_room(reading: Reading, nodes: Iterable[NodeId], purpose: str) -> Obstacle:
    """These brokers cannot take replicas, or have not said whether they can."""
    named = sorted(nodes)
    if silent := [each for each in named if each not in reading.reports]:
        return Obstacle(f"broker {silent[0]} to report its disks", "it does not answer the controller")
    return Obstacle(f"disk space {purpose}", f"{_states(reading, named)}; {_REMEDY}")


def _states(reading: Reading, nodes: Sequence[NodeId]) -> str:
    def state(node_id: NodeId) -> str:
        report = reading.reports[node_id]
        free = sum(each.free_bytes for each in report.disks)
        kept = sum(each.free_bytes - each.room_bytes for each in report.disks)
        rate = sum(rate for key, rate in sliced((reading.rates or {}).items()) for held in report.held if key in held)
        growth = f", grows by {size_text(rate)}/s" if rate else ""
        return f"broker {node_id} has {size_text(free)} free{growth} and must keep {size_text(kept)}"

    return ", ".join(map(state, nodes[:BROKERS_NAMED_MAX]))


def left_behind(image: Image, aim: Aim, reading: Reading, planned: Iterable[Move]) -> Obstacle | None:
    """Why the plan leaves replicas on leaving brokers although there are other brokers for them."""
    if not aim.leaving:
        return None
    after = {each.key: each.after for each in sliced(planned)}
    count = size = 0
    sources: set[NodeId] = set()
    takers: set[NodeId] = set()
    for key, partition in sliced(image.partitions()):
        replicas = set(after.get(key) or reassignment.target(partition))
        if (stay := replicas & aim.leaving) and partition.leader != NO_NODE and (others := aim.takers - replicas):
            count += len(stay)
            size += len(stay) * reading.sizes.get(key, 0)
            sources |= stay
            takers |= others
    if not count:
        return None
    found = no_room(reading, takers, f"for {count} replica(s) of broker {', '.join(map(str, sorted(sources)))}")
    return (
        found._replace(detail=f"they need {size_text(size)}, but {found.detail}")
        if takers <= reading.reports.keys()
        else found
    )


def unevenness(forecast: Forecast, aim: Aim, planned: Iterable[Move]) -> str | None:
    """A sentence that names the brokers whose disks keep the planned balance from being even."""
    reading = forecast.reading
    short = moves.short_of_space(forecast.image, aim, reading.sizes, forecast.space(), planned)
    if not (named := sorted(short & reading.reports.keys())):
        return None
    return (
        f"Disk space limits the share of broker {', '.join(map(str, named))}: {_states(reading, named)}, "
        "and a balance makes no disk much fuller than the others."
    )


def stuck_copies(forecast: Forecast) -> Obstacle | None:
    """Why a reassignment in progress cannot end."""
    image, reading = forecast.image, forecast.reading
    left: Counter[tuple[NodeId, int]] = Counter()
    for copy in sliced(forecast.copies):
        left[copy.node_id, copy.directory] += copy.left_bytes
    for (node_id, directory), size in sorted(left.items()):
        disk = reading.reports[node_id].disks[directory]
        margin = margin_bytes(disk.capacity_bytes)
        if size > max(0, disk.free_bytes - margin):
            return Obstacle(
                f"disk space on broker {node_id}",
                f"it has {size_text(size)} to copy and {size_text(disk.free_bytes)} free, and stops copying at "
                f"{size_text(margin)}; free some space, or cancel the reassignment",
            )
    copies = [(each.key, each.node_id) for each in sliced(forecast.copies)]
    return low_throttle(image, reading, copies, image.upkeep.throttled_rate)


def low_throttle(
    image: Image, reading: Reading, copies: Iterable[tuple[TopicIdPartition, NodeId]], goal_rate: int
) -> Obstacle | None:
    """A throttle under which these copies to these brokers cannot catch up. `goal_rate` is 0 for no limit."""
    written: Counter[tuple[NodeId, str, int]] = Counter()
    listed = _ListedThrottles(image)
    for key, node_id in sliced(copies):
        if (rate := (reading.rates or {}).get(key)) and (partition := image.partition(key)) is not None:
            written[listed.of("follower", key, node_id) or (node_id, _GOAL_THROTTLE, goal_rate)] += rate
            if sending := listed.of("leader", key, partition.leader):
                written[sending] += rate
    for (node_id, setting, limit), rate in sorted(written.items()):
        if 0 < limit <= rate:
            return Obstacle(
                f"a higher throttle on broker {node_id}",
                f"{size_text(limit)}/s is below the write rate of its moving partitions, {size_text(rate)}/s; "
                f"raise {setting}",
            )
    return None


class _ListedThrottles:
    """The throttles that Kafka's tools set: a rate for a broker, and a list of replicas for a topic (KIP-73)."""

    def __init__(self, image: Image) -> None:
        self._image = image
        self._lists: dict[str, set[str]] = {}

    def of(self, side: str, key: TopicIdPartition, node_id: NodeId) -> tuple[NodeId, str, int] | None:
        """The broker, the setting and its value, if the replica is throttled."""
        text = self._image.topics[key.topic_id].configs.get(f"{side}.replication.throttled.replicas", "")
        if text not in self._lists:
            self._lists[text] = set(text.split(","))
        if self._lists[text].isdisjoint(("*", f"{key.partition}:{node_id}")):
            return None
        setting, configs = f"{side}.replication.throttled.rate", self._image.broker_configs
        rate = configs.get(node_id, {}).get(setting) or configs.get(ALL_BROKERS, {}).get(setting, "")
        return (node_id, setting, int(rate)) if rate.isdecimal() else None
