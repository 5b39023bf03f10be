"""Establishes the history of a starting node, before Raft connects to any other node (docs/design/recovery.md).

Reads only. A log directory of an earlier release has no current history file, and Raft does not store its
commit index. The Raft files still show that most of their entries were committed.
"""

from __future__ import annotations

from collections.abc import Iterable

from raftkafka.broker.logs.log_dirs import LogDirs
from raftkafka.broker.membership.own_history import landmarks_of
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.ids import TopicId
from raftkafka.node.raft_contents import RaftContents, read
from raftkafka.ports.disk import Disk


def establish_history(log_dirs: LogDirs, disk: Disk, raft_directory: str) -> None:
    """Raises ForeignHistoryError if the node's directories belong to different histories."""
    if log_dirs.history.load():
        return
    try:
        found = read(disk, raft_directory)
    except RaftKafkaError:
        return  # the logs stay unproven, and Raft reports damaged files when it starts
    if found.image.cluster_id == log_dirs.cluster_id:
        index = _committed(found, [each.topic_id for each in log_dirs.found.held()])
        log_dirs.history.own.add(found.log.joined(landmarks_of(found.image)).up_to(index))
        log_dirs.history.prove(found.log, found.image)


def _committed(found: RaftContents, held: Iterable[TopicId]) -> int:
    """An index up to which the entries are certainly committed."""
    image = found.image
    # A log is created, and a broker is unfenced, only after the topic or the registration has been applied.
    created = [image.topics[each].growth[0].stamp.zxid for each in held if each in image.topics]
    registered = [each.epoch for each in image.brokers.values() if each.unfenced.zxid > each.epoch]
    return min(found.log.last_index, max([found.snapshot_index, *created, *registered]))
