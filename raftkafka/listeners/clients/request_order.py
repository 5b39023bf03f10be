"""Which pipelined requests of a Kafka client wait for an earlier response. Layer 4.

Apache Kafka handles one request per connection at a time, so a client may send a write and then a read without
waiting, and expect the read to see the write. A node handles requests concurrently, but holds back the request after
one of `WRITES` until the write is answered. Requests of the same API still overlap, so that commits share a disk sync.
Produce is not listed: it appends before the next request is read.
"""

from __future__ import annotations

from typing import Final

WRITES: Final = frozenset(
    {
        8,  # OffsetCommit
        19,  # CreateTopics
        20,  # DeleteTopics
        21,  # DeleteRecords
        22,  # InitProducerId
        24,  # AddPartitionsToTxn
        25,  # AddOffsetsToTxn
        26,  # EndTxn
        28,  # TxnOffsetCommit
        30,  # CreateAcls
        31,  # DeleteAcls
        33,  # AlterConfigs
        37,  # CreatePartitions
        42,  # DeleteGroups
        43,  # ElectLeaders
        44,  # IncrementalAlterConfigs
        45,  # AlterPartitionReassignments
        47,  # OffsetDelete
        49,  # AlterClientQuotas
        51,  # AlterUserScramCredentials
        57,  # UpdateFeatures
        64,  # UnregisterBroker
        79,  # ShareAcknowledge
        91,  # AlterShareGroupOffsets
        92,  # DeleteShareGroupOffsets
    }
)


def is_same_api(unread: memoryview, api_key: int) -> bool:
    """Whether the next frame has this key, which follows its 4-byte length. False if the key has not arrived yet."""
    return unread[4:6] == api_key.to_bytes(2)
