"""What the metadata knows of the object store: one head for each tiered partition, and who owns the objects.

Layer 0. Invariant (O8): these values have a fixed size, however long the history is.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.fields import AnyTime, Size
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_EPOCH, NO_TIMESTAMP, LeaderEpoch, Offset, PartitionIndex, TopicId

TIERED_CONFIG: Final = "remote.storage.enable"


@frozen
class Head:
    """The store has the records from `start` to `end`. Those below `start` are deleted, in both tiers.

    `manifest` names the object that lists them, and is empty if there are none. `generation` rises whenever that name
    changes. `start_epoch` and `last_epoch` are the leader epochs of the first and the last record, or -1 if unknown.
    """

    generation: Size = 0
    manifest: str = ""
    start: Offset = Offset(0)
    end: Offset = Offset(0)
    start_epoch: LeaderEpoch = NO_EPOCH
    last_epoch: LeaderEpoch = NO_EPOCH
    size_bytes: Size = 0
    max_timestamp: AnyTime = NO_TIMESTAMP


NO_HEAD: Final = Head()


@frozen
class HeadChange:
    """What the leader of a partition asks for. Without a manifest, it only raises the start to that of `head`.
    Otherwise `head` replaces the head of the generation before it.
    """

    topic_id: TopicId
    partition: PartitionIndex
    leader_epoch: LeaderEpoch
    head: Head


@frozen
class Claim:
    """The cluster's objects lie under `prefix`. Their object `owner` holds `token`, or `previous` until it is swapped.

    Copies of a cluster's disks share the prefix, but only one of them learns the next token (O10).
    """

    prefix: str = ""
    token: str = ""
    previous: str = ""


NO_CLAIM: Final = Claim()
