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
        "A new member starts sooner, and a free member finds any job. Locks keep deliveries safe.",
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
        "The lag of a new partition shows while the group has no members, and a reset affects only what it names.",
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
        "The figures show the work that is left.",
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
        "A transaction that commits after the group has begun is new to it.",
        shares.latest_is_stable,
        diverges=True,
    ),
    Known(
        "share groups: deleted records",
        "A record below the log start is never delivered. Kafka can deliver the whole batch that contains the log start.",
        "DeleteRecords has removed the record.",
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
        "The cost of a record must not depend on the size of its batch.",
        deliveries.batch_is_excerpted,
    ),
    Known(
        "share groups: size of a response",
        "The broker skips transaction markers and compacted batches, which Kafka delivers for the client to acknowledge as "
        "gaps. Aborted records do not count against `max_records`. `batch_size` is ignored. A fetch exceeds "
        "`max_records` only to finish a batch of the log. Kafka finishes the range of an earlier delivery, and also halves repeated deliveries by those ranges. "
        "A response has at most 500 ranges of one partition.",
        "The records, their order and their delivery counts are the same.",
        deliveries.response_has_other_size,
        diverges=shares.changes_holders,
    ),
    Known(
        "share groups: records beside an error",
        "A fetch that has a new error for one partition does not wait for the disk. Records of other partitions that "
        "are not in the page cache come with the next fetch. Kafka sends both in one response.",
        "The client learns of the error at once, and no delivery attempt is used up.",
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
        "INVALID_REQUEST and UNKNOWN_TOPIC_OR_PARTITION, or NOT_LEADER_OR_FOLLOWER after the offsets were deleted. "
        "One below the start offset is always ignored. A fetch fails with UNKNOWN_TOPIC_ID for a deleted topic, and with "
        "UNKNOWN_TOPIC_OR_PARTITION for one that the group has not subscribed to. With `by_duration` and no such record, "
        "it starts at the end, where Kafka fails with OFFSET_NOT_AVAILABLE.",
        "Kafka's code depends on what it has in memory. For a refused fetch it may send UNKNOWN_SERVER_ERROR, or no error.",
        shares.refusal_has_other_code,
    ),
    Known(
        "share groups: an offset in two ranges",
        "A request that renews the lock of one offset twice fails with INVALID_RECORD_STATE. Kafka accepts it.",
        "The ranges of a request must not overlap, whatever their types.",
        shares.offset_is_renewed_twice,
    ),
    Known(
        "share groups: UNKNOWN_SERVER_ERROR",
        "An acknowledgement of offsets that nobody has fetched fails only for its partition. With `read_committed`, a group "
        "can start inside an aborted batch. Kafka can respond to both with UNKNOWN_SERVER_ERROR.",
        "The first is the client's fault, and the second is none.",
        shares.kafka_fails_inside,
        diverges=True,
    ),
    Known(
        "share groups: unknown acquire modes",
        "The fetch fails with INVALID_REQUEST, and leaves its session as it was. Kafka fails it with UNKNOWN_SERVER_ERROR "
        "when it begins to read.",
        "The fault is in the request.",
        shares.acquire_mode_is_unknown,
        diverges=True,
        is_about_rights=True,  # Kafka first refuses the topics that the user may not read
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
        "A client expects a result for every topic that it has named.",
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
