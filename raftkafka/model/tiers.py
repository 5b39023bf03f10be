"""What the metadata knows of the object store: one head for each tiered partition, and who owns the objects.

Invariant (O8): these values have a fixed size, however long the history is.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.encoding.fields import AnyTime, Size
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_EPOCH, NO_TIMESTAMP, LeaderEpoch, Offset, PartitionIndex, TopicId

TIERED_CONFIG: Final = "remote.storage.enable"
"""The topic config that makes a topic tiered."""


@frozen
class Head:
    """What the metadata knows of one tiered partition: the object store has its records from `start` to `end`."""

    generation: Size = 0
    """It rises whenever `manifest` changes. An upload builds the next generation, so of two uploads only one counts."""
    manifest: str = ""
    """The name of the object that lists the partition's remote segments. It is empty if there are none."""
    start: Offset = Offset(0)
    """The records below are deleted, in the store and on the disks."""
    end: Offset = Offset(0)
    """The offset after the last uploaded record."""
    start_epoch: LeaderEpoch = NO_EPOCH
    """The leader epoch of the first record, or -1 if it is unknown."""
    last_epoch: LeaderEpoch = NO_EPOCH
    """The leader epoch of the last record, or -1 if it is unknown."""
    size_bytes: Size = 0
    """The size of the remote segments when the manifest was written. A higher start lowers it only with the next one."""
    max_timestamp: AnyTime = NO_TIMESTAMP
    """The largest timestamp in the manifest."""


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
    """The cluster's proof that it owns its objects: a random token that both the metadata and the object `owner` have.

    Copies of a cluster's disks share the prefix, but only one of them learns the next token (O10).
    """

    prefix: str = ""
    """The directory of the store that has the cluster's objects. It is empty until the first claim."""
    token: str = ""
    previous: str = ""
    """The token before. The object `owner` has this one until the controller has swapped it."""


NO_CLAIM: Final = Claim()
