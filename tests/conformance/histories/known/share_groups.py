"""The differences in share groups."""

from typing import Final

from tests.conformance.histories.expected import deliveries, shares
from tests.conformance.histories.known.entry import Known

KNOWN: Final = (
    Known(
        "share groups: assignment",
        "A member gets its partitions in the first response, and has the heartbeat intervals of a consumer group. Epochs "
        "differ from Kafka's. Each member is assigned all partitions of its subscription, or a part of them in a very large "
        "group. Kafka divides the partitions among the members.",
        "Every worker reads all partitions, so a busy or dead one blocks only the records that it holds.",
    ),
    Known(
        "share groups: a topic that is created later",
        "A topic that is created, or created again, after the group has subscribed to its name is read from its start. "
        "Kafka applies `share.auto.offset.reset`.",
        "With `latest`, Kafka skips the records that arrive before the first fetch.",
        shares.late_topic_is_read_whole,
        diverges=True,
    ),
    Known(
        "share groups: partitions of a known topic",
        "A group has all partitions of a topic from the moment at which it has one. Those that a reset did not name follow "
        "`share.auto.offset.reset`. Kafka adds them at the next heartbeat, and starts them at 0.",
        "After a reset of some partitions, Kafka delivers all old records of the others, even with `latest`. If the "
        "group's offsets were deleted before, it repeats finished jobs.",
        shares.group_knows_whole_topics,
        diverges=True,
    ),
    Known(
        "share groups: start offset and lag",
        "The start offset is stored before the first fetch is answered, even if its `max_records` is 0, and with each later "
        "change. Kafka's is unknown until "
        "the first acknowledgement, and stays behind afterwards. It does not pass a deleted record that a member still holds, so other "
        "members cannot acknowledge that record. "
        "It passes other deleted records at the next fetch, or earlier. If no record waits, it also passes markers and "
        "aborted records without a fetch. The lag is never negative, and omits deleted and skipped offsets.",
        "Kafka's figures depend on when it last stored its state, and it skips records if it loses a start offset.",
        shares.offsets_are_current,
        diverges=shares.changes_holders,
    ),
    Known(
        "share groups: a group that is away",
        "`share.auto.offset.reset` is applied once. Kafka applies it again if all members disconnect before an "
        "acknowledgement. A reset takes effect at once, even if a former member is still connected.",
        "With `latest`, Kafka skips the records that arrive while the group is away.",
        shares.start_is_kept,
        diverges=True,
    ),
    Known(
        "share groups: `latest` with `read_committed`",
        "A new group starts at the last stable offset. In Kafka it starts at the high watermark.",
        "Kafka skips the first records of a transaction that commits after the group has begun.",
        shares.latest_is_stable,
        diverges=True,
    ),
    Known(
        "share groups: deleted records",
        "A record below the log start is never delivered. Kafka can deliver the whole batch that contains the log start.",
        "A deleted record must not be shown.",
        deliveries.deleted_records_stay_deleted,
        diverges=True,
    ),
    Known(
        "share groups: records that crash their workers",
        "A record that was lost with its holder's connection or lock is a *suspect* from half the delivery limit on. It is "
        "one as well if its holder closes its session from then on without an acknowledgement. A suspect is "
        "delivered alone, and its holder gets no other record from that broker until it has acknowledged the suspect. A "
        "record that is lost with a connection or session returns after a pause of up to a tenth of the lock duration, if it is a "
        "suspect or was lost with a connection before. Kafka delivers such records at once, with others.",
        "A record that crashes its worker must not use up the attempts of other records.",
        deliveries.suspect_comes_alone,
        diverges=shares.changes_holders,
    ),
    Known(
        "share groups: `max_records` in acquire mode 0",
        "A fetch finishes a batch only if that adds at most 4 times (`max_records` - 1) records, and at most 2,000. Otherwise it "
        "stops at `max_records`. If several members read a partition, a fetch may get fewer records while the jobs are slow "
        "or other fetches wait. Kafka always finishes the batch.",
        "One member must not lock the records that idle members could work on.",
        deliveries.long_batch_is_not_finished,
        diverges=shares.changes_holders,
    ),
    Known(
        "share groups: parts of a batch",
        "If a fetch acquires a part of a batch of more than 2 KiB, the response may have an uncompressed batch with only "
        "those records. It has gaps, like a compacted batch. Kafka sends the whole batch.",
        "Workers that fetch one job each must not all download the whole batch. Clients read it like a compacted batch.",
        deliveries.batch_is_excerpted,
    ),
    Known(
        "share groups: size of a response",
        "The broker skips transaction markers and compacted batches, which Kafka delivers for the client to acknowledge as "
        "gaps. Aborted records do not count against `max_records`. `batch_size` is ignored. A fetch exceeds "
        "`max_records` only to finish a batch of the log. Kafka finishes the range of an earlier delivery, and also halves repeated deliveries by those ranges. "
        "A response has at most 500 ranges of one partition.",
        "The broker chooses the size of a delivery to divide the work, and limits the cost of a response. The records, "
        "their order and their delivery counts are the same.",
        deliveries.response_has_other_size,
        diverges=shares.changes_holders,
    ),
    Known(
        "share groups: records beside an error",
        "A fetch that has a new error for one partition does not wait for the disk. Records of other partitions that "
        "are not in the page cache come with the next fetch. Kafka sends both in one response.",
        "The response that carries a record depends on timing in Kafka too. No delivery attempt is used up.",
    ),
    Known(
        "share groups: locks and retries",
        "`share.partition.max.record.locks` limits the unfinished records, not their distance. The end of a session also "
        "releases the records of partitions that it has dropped. `share.retry.backoff.ms` can delay a repeated delivery.",
        "One held record must not stop its partition, and a short outage must not use up the attempts.",
    ),
    Known(
        "share groups: codes of refusals",
        "An acknowledgement of a record that the member does not hold may get another of INVALID_RECORD_STATE, "
        "INVALID_REQUEST and UNKNOWN_TOPIC_OR_PARTITION, or NOT_LEADER_OR_FOLLOWER after a change of leader or a deletion "
        "of offsets. One below the start offset is always ignored. A fetch of a topic that the group has not subscribed to "
        "fails with UNKNOWN_TOPIC_OR_PARTITION. With `by_duration` and no such record, "
        "it starts at the end, where Kafka fails with OFFSET_NOT_AVAILABLE.",
        "Kafka's code depends on what it has in memory, and no client retries such an acknowledgement. Kafka refuses the "
        "fetch with UNKNOWN_SERVER_ERROR or not at all, and `by_duration` fails there until a record arrives.",
        shares.refusal_has_other_code,
    ),
    Known(
        "share groups: UNKNOWN_SERVER_ERROR",
        "An acknowledgement of offsets that nobody has fetched fails only for its partition. With `read_committed`, a group "
        "can start inside an aborted batch. Kafka can respond to both with UNKNOWN_SERVER_ERROR.",
        "In the first case, Kafka drops the results and the records of the other partitions. In the second, the group stalls.",
        shares.kafka_fails_inside,
        diverges=True,
    ),
    Known(
        "share groups: offsets of many groups",
        "Once a response to DescribeShareGroupOffsets has 200,000 partitions, its remaining groups get "
        "COORDINATOR_LOAD_IN_PROGRESS. Java's admin client then asks for them again.",
        "One request must not exhaust the node's memory.",
    ),
    Known(
        "share groups: hidden topics",
        "A refused AlterShareGroupOffsets has the topic's id only if the user may describe the topic.",
        "Kafka tells every user which topics exist.",
        shares.hidden_topic_has_no_id,
    ),
    Known(
        "share groups: deleting the offsets of a new group",
        "DeleteShareGroupOffsets reports UNKNOWN_TOPIC_OR_PARTITION for each topic of which the group has no offsets. Kafka "
        "omits these topics if the group has never had any.",
        "Java's admin client throws IllegalArgumentException if a topic that it has named has no result.",
        shares.every_deleted_topic_has_a_row,
    ),
    Known(
        "share groups: dead letters",
        "A letter keeps the record's headers, and has `__dlq.errors.topic.id`. If it lacks the key and value, it has "
        "`__dlq.errors.omitted`. A failed record waits until its dead letter is committed, whatever is wrong with the topic.",
        "Kafka drops the record if it cannot write the dead letter. `rk group redrive` needs the headers.",
        shares.letters_have_more_headers,
    ),
    Known(
        "share groups: coordinator of the state",
        "FindCoordinator with key type 2, the APIs 83 to 87 and the topic `__share_group_state` do not exist.",
        "Only Kafka's brokers use them. The group's coordinator stores the state.",
    ),
)
