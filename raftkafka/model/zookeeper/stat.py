"""The metadata of a znode."""

from __future__ import annotations

from raftkafka.model.frozen import frozen


@frozen
class Stat:
    """The zxids identify the node's creation and the last changes to its data and children. Times are milliseconds,
    UTC.
    """

    czxid: int = 0
    mzxid: int = 0
    ctime_ms: int = 0
    mtime_ms: int = 0
    version: int = 0
    cversion: int = 0
    aversion: int = 0
    ephemeral_owner: int = 0
    """The session of an ephemeral node; 0 for all others, containers and TTL nodes too (as ZooKeeper 3.8 shows them)."""
    data_length: int = 0
    num_children: int = 0
    pzxid: int = 0
