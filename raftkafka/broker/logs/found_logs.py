"""The logs found and missing at startup, which the broker reports when it registers.

A missing log must not count as an empty one: the cluster would elect a leader without the records that it had
acknowledged (I4).
"""

from __future__ import annotations

import logging
from collections.abc import Callable

from raftkafka.broker.logs.log_dir import OpenLogDir
from raftkafka.broker.logs.moved_logs import NAMES_MAX, complete_copy, doubt_arrivals, follow_moves, open_arrivals
from raftkafka.metadata.image import Image
from raftkafka.model.api.broker_lifecycle import HeldLogs
from raftkafka.model.errors import StartupError
from raftkafka.model.ids import (
    NO_BROKER_EPOCH,
    NO_NODE,
    BrokerEpoch,
    DirectoryId,
    NodeId,
    PartitionIndex,
    TopicId,
    TopicIdPartition,
)
from raftkafka.model.listing import some
from raftkafka.ports.disk import Disk
from raftkafka.storage.directory.state import LogName, LogState

_log = logging.getLogger("raftkafka.log")


class FoundLogs:
    """Implements `registration.Disks`. `dirs` and `dir_of` are owned by `LogDirs`."""

    def __init__(
        self,
        *,
        node_id: NodeId,
        disk: Disk,
        dirs: list[OpenLogDir],
        dir_of: dict[TopicIdPartition, OpenLogDir],
        new_id: Callable[[], bytes],
    ) -> None:
        self._node_id = node_id
        self._disk = disk
        self._dirs = dirs
        self._dir_of = dir_of
        self._new_id = new_id
        self._losses_admitted = False
        self._arrivals: dict[OpenLogDir, list[LogName]] = {}
        """The logs that lack their journal if a directory has left the node."""
        self._doubted_at_level: int | None = None

    def match_moved_logs(self) -> None:
        """Call once all directories are open. A log that was moved from one to another is not lost. Raises StorageError."""
        # A new directory has no state file, and says nothing of the last stop.
        clean_stops = [each.directory.was_clean for each in self._dirs if each.directory.state_file is not None]
        follow_moves(self._disk, self._dirs, self._dir_of)
        if not any(clean_stops):
            self._arrivals = {
                each: open_arrivals(self._disk, each, has_crashed=bool(clean_stops)) for each in self._dirs
            }

    def check_arrivals(self, image: Image) -> None:
        """Doubt the logs that have come without their journal, if `image` shows that a directory has left the node.

        Call it before a log is opened, which may precede the registration. Raises StorageError.
        """
        if not any(self._arrivals.values()) or self._losses_admitted or self._doubted_at_level == image.feature_level:
            return
        own = image.brokers.get(self._node_id)
        if own is not None and not set(own.directories) <= set(self.directory_ids):
            doubt_arrivals(self._arrivals, level=image.feature_level)
            self._doubted_at_level = image.feature_level

    def newer_copy(self, key: TopicIdPartition, topic: str, opened: OpenLogDir) -> OpenLogDir:
        """Choose between two copies of a log, in `opened` and in an earlier directory, and set the older one aside.

        A log is created a second time only after the cluster has given up the first one, with its disk.

        Raises:
            StartupError: the newer copy cannot be determined.
        """
        other = self._dir_of.get(key)
        if other is None:
            return opened
        name = (topic, int(key.partition))
        older, newer = sorted((other, opened), key=lambda each: each.directory.state.logs[name].since)
        same_age = older.directory.state.logs[name].since == newer.directory.state.logs[name].since
        if same_age or name in older.arrived or name in newer.arrived:
            raise StartupError(
                f"the log of {topic}-{key.partition} is in two log directories, {other.directory.path} and "
                f"{opened.directory.path}: remove the one that is out of date"
            )
        path = older.directory.partition_path(topic, key.partition)
        complete_copy(self._disk, older, key, path)
        del older.found[key]
        kept = older.directory.set_aside(path)
        _log.warning(
            "%s-%d is in %s and, out of date, in %s: the old log is kept in %s",
            topic,
            key.partition,
            newer.directory.path,
            older.directory.path,
            kept,
        )
        return newer

    def path_of(self, key: TopicIdPartition, topic: str) -> str:
        """The partition's folder in its log directory, even if it is a link. Empty if the log is not here."""
        opened = self._dir_of.get(key)
        return "" if opened is None else opened.directory.partition_path(topic, key.partition)

    def final_state(self, key: TopicIdPartition, topic: str) -> LogState | None:
        """The state of a log that was damaged or missing at the start, if it says exactly where the log ended."""
        for opened in self._dirs:
            log = opened.directory.state.logs.get((topic, key.partition))
            if log is not None and log.topic_id == key.topic_id and log.is_final and not log.doubt:
                return log
        return None

    @property
    def previous_broker_epoch(self) -> BrokerEpoch:
        """The epoch of the last clean shutdown; -1 if any directory was not closed cleanly. If the directories disagree
        (one may be an old copy), the oldest epoch.
        """
        epochs = {opened.directory.previous_broker_epoch for opened in self._dirs}
        stops = epochs - {NO_BROKER_EPOCH}
        return min(stops) if stops and (len(stops) > 1 or len(epochs) == 1) else NO_BROKER_EPOCH

    @property
    def were_synced(self) -> bool:
        """True when everything that was acknowledged before this start was synced first, or by an orderly stop."""
        return all(opened.directory.was_synced for opened in self._dirs)

    @property
    def directory_ids(self) -> tuple[DirectoryId, ...]:
        return tuple([opened.directory.identity.directory_id for opened in self._dirs])

    def held(self) -> tuple[HeldLogs, ...]:
        """The logs that were here at the start, topic by topic."""
        topics: dict[TopicId, list[PartitionIndex]] = {}
        for opened in self._dirs:
            for key in opened.found:
                topics.setdefault(key.topic_id, []).append(key.partition)
        return tuple([HeldLogs(topic_id=each, partitions=tuple(sorted(topics[each]))) for each in sorted(topics)])

    def admit_losses(self, image: Image) -> bool:
        """True when a log that this broker ought to have is missing. Its directory then gets a new id, so that the
        cluster relies only on the logs that `held` names.

        `image` may be stale: a log of an unknown topic counts as expected, which is harmless if the topic was deleted.
        """

        def may_be_expected(name: LogName, listed: LogState) -> bool:
            unknown = listed.topic_id is not None and listed.topic_id not in image.topics
            return unknown or _is_expected(image, name, listed, self._node_id)

        self.check_arrivals(image)
        for opened in [] if self._losses_admitted else self._dirs:
            if any(may_be_expected(name, listed) for name, listed in opened.lost.items()):
                opened.directory.rename_identity(DirectoryId(self._new_id()))
                self._losses_admitted = True
        return self._losses_admitted

    def report_missing(self, image: Image) -> None:
        """Log which assigned replicas are missing. `image` includes the current registration."""
        own = self._node_id
        for opened in self._dirs:
            for name, listed in list(opened.lost.items()):
                if not _is_expected(image, name, listed, own):
                    opened.strike(name)
            opened.drop_offsets_of_deleted(image.topics)
        missing = [
            (f"{topic.name}-{each.index}", each.leader)
            for topic in image.topics.values()
            for each in topic.partitions
            if own in each.emptied and TopicIdPartition(topic.topic_id, each.index) not in self._dir_of
        ]
        waiting = [name for name, leader in missing if leader == NO_NODE]
        fetched = [name for name, leader in missing if leader not in (NO_NODE, own)]
        if fetched:
            _log.warning("%s missing, fetched again from the leaders: %s", _counted(fetched), some(fetched, NAMES_MAX))
        if waiting:
            _log.error(
                "%s missing, and no other replica is known to be complete: %s. They stay offline until a start finds them, "
                "or until `rk cluster elect-leaders --unclean` elects a leader without them",
                _counted(waiting),
                some(waiting, NAMES_MAX),
            )


def _counted(names: list[str]) -> str:
    return "1 log is" if len(names) == 1 else f"{len(names)} logs are"


def _is_expected(image: Image, name: LogName, listed: LogState, node_id: NodeId) -> bool:
    """Whether `image` assigns the log to this broker; a log without a topic id is matched by topic name."""
    topic_id = listed.topic_id or image.topic_ids.get(name[0])
    return topic_id is not None and is_wanted(image, TopicIdPartition(topic_id, PartitionIndex(name[1])), node_id)


def is_wanted(image: Image, key: TopicIdPartition, node_id: NodeId) -> bool:
    state = image.partition(key)
    return state is not None and node_id in state.replicas
