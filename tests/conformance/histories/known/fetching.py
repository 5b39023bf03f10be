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
        "The first batch of a leader epoch stays as an empty batch. A fetch [passes empty batches](../design/fetch.md#empty-batches), "
        "and its first batch with records may exceed the limits. The list of aborted transactions names a transaction until its "
        "marker is removed, and Kafka's until its last batch is.",
        "Replicas find where their logs diverge by the epochs in the batches. At empty batches, KafkaJS stalls and kafka-go "
        "repeats records.",
    ),
    Known(
        "Fetch from a new leader",
        "Until its followers have the records with which it took over, it reports their end as the high watermark. Kafka "
        "reports the lower one that it has.",
        "A consumer that reads to the end would stop before records that the previous leader has acknowledged.",
    ),
    Known(
        "Fetch from a follower",
        "Without `client.rack`, it fails with NOT_LEADER_OR_FOLLOWER. Kafka serves it from version 11.",
        "A consumer with old metadata would stay with a former leader that may get no more records.",
    ),
    Known(
        "DeleteRecords while a replica is down",
        "The response also waits for a replica that is down but could be elected, and may be REQUEST_TIMED_OUT. Kafka "
        "waits only for live replicas.",
        "That replica would serve the deleted records again.",
    ),
    Known(
        "Fetch with a replica id",
        "A client's request fails with TOPIC_AUTHORIZATION_FAILED, whatever its permissions. Kafka serves a client that has "
        "CLUSTER_ACTION on the cluster.",
        "A false follower could move the high watermark. Nodes authenticate with the cluster secret.",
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
        "A `read_committed` consumer that seeks to the end would be out of range, and its reset could repeat records.",
        reads.stable_offset_at_log_start,
    ),
    Known(
        "ListOffsets for the largest timestamp",
        "The lookup considers only records that are not deleted. Kafka can return a deleted record.",
        "A consumer that seeks there would be out of range, and its reset could skip records.",
        reads.largest_time_of_no_record,
    ),
    Known(
        "size of Fetch responses",
        "A response can have fewer records than its limits allow. The first one with records on a connection has at most "
        "1 MiB, `fetch.min.bytes` or one batch, whichever is most.",
        "Records are verified before they are sent, within a [budget of memory](../design/fetch.md#fetch-memory).",
    ),
)
