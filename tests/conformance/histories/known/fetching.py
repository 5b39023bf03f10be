"""The differences in Fetch, ListOffsets and compacted logs."""

from typing import Final

from tests.conformance.histories.expected import reads
from tests.conformance.histories.known.entry import Known

KNOWN: Final = (
    Known(
        "compaction: markers",
        "A marker that alone records the epoch of a producer stays whole until the producer expires. Kafka removes its "
        "record after `delete.retention.ms`, and keeps the empty batch.",
        "aiokafka and kafka-python fail at a control batch without a record.",
    ),
    Known(
        "compaction: empty batches",
        "The first batch of a leader epoch stays as an empty batch. A consumer gets an empty batch only if its producer "
        "has not expired, or if the response ends with it. The list of aborted transactions names a transaction until its "
        "marker is removed, and Kafka's until its last batch is.",
        "Replicas find the leader epochs in the batches, and kafka-go fails at two empty batches in a row.",
    ),
    Known(
        "Fetch with a replica id",
        "A client's request fails with CLUSTER_AUTHORIZATION_FAILED, whatever its permissions. Kafka serves a client that has "
        "CLUSTER_ACTION on the cluster, and sends others TOPIC_AUTHORIZATION_FAILED.",
        "Only nodes replicate, and they authenticate with the cluster secret.",
        reads.fetch_as_follower,
        is_about_rights=True,
    ),
    Known(
        "fetch session of another user",
        "The request fails with FETCH_SESSION_ID_NOT_FOUND. Kafka lets any user continue a session.",
        "The response would name the topics that the session's owner reads.",
    ),
    Known(
        "last stable offset",
        "It is never below the log start, even if DeleteRecords has removed the beginning of an open transaction.",
        "A `read_committed` consumer that seeks to the end would be out of range.",
        reads.stable_offset_at_log_start,
    ),
    Known(
        "fetch sessions",
        "The next response has a partition even if nothing is new, after the client has changed its leader epoch or the topic "
        "was created again.",
        "The high watermark that the client knows is from another epoch or topic.",
        reads.partition_without_news,
    ),
    Known(
        "ListOffsets for the largest timestamp",
        "The lookup considers only records that have a timestamp and that the client may read. Kafka can return a deleted "
        "record, and returns nothing to a `read_committed` client if the newest record is above the last stable offset.",
        "The client can fetch the offset that it gets.",
        reads.largest_time_of_no_record,
    ),
    Known(
        "size of Fetch responses",
        "A response can have fewer records than its limits allow. The first one with records on a connection has at most "
        "1 MiB, `fetch.min.bytes` or one batch, whichever is most.",
        "Records are verified before they are sent, within a [budget of memory](../design/fetch.md#fetch-memory).",
    ),
)
