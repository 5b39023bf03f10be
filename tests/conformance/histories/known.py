"""The differences from Apache Kafka that stay, each with its reason. `docs/reference/kafka-differences.md` is made from this list.

Prefer a change to the product over a new entry. An entry that histories can reach has a matcher in `expected/`, which
computes raftkafka's answer, and an example with a wrong answer in `examples/`.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from tests.conformance.histories.difference import Difference
from tests.conformance.histories.expected import (
    consumers,
    coordinators,
    deliveries,
    migrations,
    reads,
    shares,
    starts,
    writes,
)


@dataclass(frozen=True)
class Known:
    area: str
    behavior: str
    reason: str
    matches: Callable[[Difference], bool] | None = None
    diverges: bool | Callable[[Difference], bool] = False
    """The brokers have different states afterwards, so both replay the history without the steps that led there."""
    is_about_rights: bool = False
    """The verdicts differ. raftkafka must not do or show more than Kafka does."""


KNOWN: Final = (
    Known(
        "delegation tokens",
        "The APIs are listed in ApiVersions and refuse every request, as in a Kafka cluster without a token secret.",
        "Tokens are not implemented.",
    ),
    Known(
        "Streams groups, telemetry, Kerberos",
        "These are not supported.",
        "They are not implemented.",
    ),
    Known(
        "SASL PLAIN",
        "Without TLS, a node offers this mechanism only on loopback or with `allow.insecure.listeners=true`.",
        "PLAIN sends the password as it is.",
    ),
    Known(
        "compression levels",
        "These are not supported. See [topic configs](configuration.md#topic-configs).",
        "They are not implemented.",
    ),
    Known(
        "tiered storage: plug-ins",
        "One URL names the object store. Kafka's storage and metadata plug-ins, and the objects that they wrote, cannot be used.",
        "The objects have their own format, and the metadata lists them.",
    ),
    Known(
        "tiered storage: largest timestamp",
        "ListOffsets for the largest timestamp (-3) considers both tiers. Kafka considers only local records.",
        "The answer must not depend on where a record is stored.",
    ),
    Known(
        "tiered storage: last uploaded offset",
        "ListOffsets -5 returns -1 once all uploaded records are deleted. Kafka still returns the last one.",
        "The client can fetch the offset that it gets.",
    ),
    Known(
        "tiered storage: missing objects",
        "A read that needs a missing or damaged object fails with KAFKA_STORAGE_ERROR. Kafka answers UNKNOWN_SERVER_ERROR.",
        "Clients retry this error, and go on when the object is back.",
    ),
    Known(
        "tiered storage: switching on again",
        "All local records are uploaded. Kafka can remove segments that it uploaded before tiering was switched off, "
        "without uploading them again.",
        "Those records would be lost before their retention ends.",
    ),
    Known(
        "tiered storage: DeleteRecords and a crash",
        "Deleted records stay deleted. A Kafka broker that is killed soon after the request can serve them again.",
        "The response promises the deletion.",
    ),
    Known(
        "tiered storage: cleanup policy",
        "With an empty `cleanup.policy`, retention deletes nothing. Kafka applies it to the remote records. A tiered topic "
        "is never compacted, also if the broker's default policy becomes `compact`. Its retention then stops until it gets "
        "its own `cleanup.policy=delete`.",
        "An empty policy means that records stay. Uploaded records cannot be compacted.",
    ),
    Known(
        "tiered storage: internal topics",
        "`__consumer_offsets`, `__transaction_state` and `_schemas` cannot be tiered, whatever their cleanup policy.",
        "Coordinators and the schema registry must start while the object store is down.",
    ),
    Known(
        "tiered storage: timeouts",
        "`remote.fetch.max.wait.ms` and `remote.list.offsets.request.timeout.ms` change only with a restart, and the "
        "timeout in a ListOffsets request has no effect.",
        "A lookup ends when the client closes its connection.",
    ),
    Known(
        "invalid broker configs",
        "An invalid value for a dynamic broker config fails with INVALID_CONFIG. Kafka answers INVALID_REQUEST.",
        "Topics and groups get the same code. No retry can succeed.",
    ),
    Known(
        "connection limits",
        "The [limits](../operations/sizing.md#connections) have no form for one listener, and do not apply to the cluster "
        "secret. A client above `max.connections` is closed, where Kafka lets it wait. One above the quota of its address "
        "waits up to 10 s, where Kafka closes it. An unknown broker config is refused, where Kafka stores it.",
        "Nodes and the operator must get in during a flood, so every connection is accepted. No plug-in reads other keys.",
    ),
    Known(
        "consumer protocol: timing",
        "Some clients get [shorter heartbeat intervals](../guides/consumer-groups.md#short-heartbeats). Unless an interval "
        "is set, the assignor runs at once, where Kafka waits 1 s. A regex resolves in the heartbeat that brings it, "
        "without an epoch of its own. Kafka resolves it later.",
        "A new member gets its partitions sooner.",
    ),
    Known(
        "consumer protocol: assignors",
        "`uniform` may give a member other partitions than in Kafka. So may `range`, if the broker has chosen the member ids.",
        "Several assignments are equally even, and Kafka's choice depends on random ids.",
        consumers.other_targets,
        diverges=True,
    ),
    Known(
        "consumer protocol: empty subscription",
        "A member without topics does not affect the others. In Kafka, its join can leave all members without partitions, or give it some.",
        "Every subscribed partition needs an owner.",
        consumers.empty_subscription_empties_targets,
        diverges=True,
    ),
    Known(
        "consumer protocol: repeated assignment",
        "Every heartbeat response has the assignment until the member has reported it. Kafka sends it once.",
        "After a lost response, the rebalance would hang until its timeout.",
        consumers.assignment_is_repeated,
    ),
    Known(
        "consumer protocol: revocation",
        "A partition is not revoked before the member has reported owning it, unless its topic is deleted or unsubscribed. "
        "An owned list from before that report releases nothing. An unreported partition of an unsubscribed topic is "
        "offered again until the member acknowledges an assignment with or without it.",
        "librdkafka reports nothing as owned until it has applied its first assignment. Kafka takes that for a release, and "
        "gives the partition a second owner. If librdkafka has skipped the assignment, Kafka waits for a release that "
        "never comes.",
        consumers.revocation_waits_for_report,
        diverges=True,
    ),
    Known(
        "consumer protocol: new subscription during a revocation",
        "A member that still has to release partitions loses those of a topic that it has left after that release. Kafka "
        "takes them at once.",
        "A member has one revocation at a time, with one deadline.",
        consumers.revocation_is_not_extended,
        diverges=True,
    ),
    Known(
        "consumer protocol: previous epoch",
        "A heartbeat with the member's previous epoch gets the current epoch and assignment, even if it has no owned list "
        "or lists partitions of a deleted or unsubscribed topic. Kafka then responds with FENCED_MEMBER_EPOCH.",
        "A lost response must not fence a healthy member.",
        consumers.previous_epoch_is_answered,
    ),
    Known(
        "consumer protocol: progress after a lost response",
        "A heartbeat with the previous epoch may change the subscription, but does not move the member towards its target.",
        "If that response were lost too, the member would be two epochs behind and be fenced.",
        consumers.previous_epoch_moves_no_member,
        diverges=True,
    ),
    Known(
        "consumer protocol: topic change while assigning",
        "If a subscribed topic changes while the group is Assigning, the pending target covers the change. Kafka first "
        "raises the group epoch again.",
        "No member has seen a target for the pending epoch.",
        consumers.topic_change_shares_an_epoch,
        diverges=True,
    ),
    Known(
        "consumer protocol: upgrade during a rebalance",
        "A cooperative classic member keeps the unassigned partitions that it owned at its last join, until it releases them. "
        "Kafka gives them to other members at once.",
        "The member may still be reading them.",
        migrations.upgrade_keeps_owned_partitions,
        diverges=True,
    ),
    Known(
        "consumer protocol: upgrade of an unfinished assignment",
        "If the classic group is rebalancing, or its assignment does not match its topics, the upgrade raises the epoch and "
        "computes a target. Kafka does so only if the joining member changes the subscriptions.",
        "In Kafka, the group can become Stable with partitions that have no owner. The upgrade fails there with "
        "UNKNOWN_SERVER_ERROR if a member lacks the group's last protocol, or if `uniform` meets an assigned partition "
        "that its topic does not have.",
        migrations.upgrade_computes_a_target,
        diverges=True,
    ),
    Known(
        "consumer protocol: refused upgrade",
        "A refused heartbeat leaves a classic group's waiting joins and syncs alone. Kafka fails them with "
        "REBALANCE_IN_PROGRESS.",
        "A refused request changes nothing.",
        migrations.refused_upgrade_releases_nothing,
        diverges=True,
    ),
    Known(
        "consumer protocol: repeated static join",
        "A static member may join again under the same member id. Kafka responds with UNRELEASED_INSTANCE_ID.",
        "A client repeats its join after a lost response, and that error would end it.",
        consumers.repeated_static_join,
        diverges=True,
    ),
    Known(
        "consumer protocol: a member becomes static",
        "A member that joins again under its id with a new instance id gets its partitions in that response. Kafka's "
        "response lacks them.",
        "No other member holds them.",
        consumers.member_becomes_static,
        diverges=True,
    ),
    Known(
        "consumer protocol: join with the ids of two members",
        "A join with one member's id and another's instance id fails with UNRELEASED_INSTANCE_ID. Kafka merges the two.",
        "Kafka forgets the partitions of the first member, which may still be reading them.",
        consumers.join_as_two_members,
        diverges=True,
    ),
    Known(
        "consumer protocol: assignments after a downgrade",
        "Until the classic group has rebalanced, its members keep the partitions that they held. Kafka records their targets.",
        "If the group is upgraded again in that time, Kafka's record gives a partition to a member that was never told.",
        migrations.assignments_after_downgrade,
        diverges=True,
    ),
    Known(
        "consumer protocol: tie of assignors",
        "If equally many members name each assignor, the order in `group.consumer.assignors` decides.",
        "Kafka's choice depends on the order in a hash table, and it may describe another assignor than it uses.",
    ),
    Known(
        "consumer protocol: assignor of a replaced member",
        "A classic member that replaces a member with the consumer protocol does not inherit its choice of assignor. In "
        "Kafka it does.",
        "No running client asks for that assignor, and a classic member cannot withdraw the choice.",
        consumers.classic_member_names_no_assignor,
        diverges=True,
    ),
    Known(
        "consumer protocol: refused JoinGroup",
        "A JoinGroup with an unknown member id leaves an empty group as it is. Kafka drops the group from memory, or makes it a classic one.",
        "A refused request changes nothing, and the group may have offsets.",
        migrations.refused_join_keeps_empty_group,
        diverges=True,
    ),
    Known(
        "consumer protocol: disabled",
        "If the protocol is disabled, a client that lacks a permission gets the error for that permission. Kafka sends UNSUPPORTED_VERSION.",
        "Permissions are checked before anything else.",
    ),
    Known(
        "consumer protocol: downgrade",
        "A group that becomes classic always rebalances. Kafka skips the rebalance if a classic static member replaces the "
        "last member with the consumer protocol, or else gives that member an older generation. A group also becomes classic if that "
        "last member joins again under its id with the classic protocol. In Kafka it stays a consumer group.",
        "Members may still be waiting for partitions, which only a rebalance gives them in a classic group.",
        migrations.downgrade_rebalances,
        diverges=True,
    ),
    Known(
        "consumer protocol: leader after a downgrade",
        "Another member than in Kafka may lead the classic group.",
        "Kafka's choice depends on random ids.",
        migrations.leader_after_downgrade,
        diverges=True,
    ),
    Known(
        "consumer protocol: expiry of offsets",
        "The retention of an empty group's offsets counts from when the group became empty, or from a later commit. "
        "Kafka counts from each commit.",
        "A group with rare commits would lose its offsets during a short stop. Classic groups have the same rule.",
    ),
    Known(
        "consumer protocol: large regexes",
        "A regex that is very long or has large nested repeats, such as `(a{100}){100}`, fails with "
        "INVALID_REGULAR_EXPRESSION. Kafka accepts it.",
        "Compiling and matching it would delay all other requests.",
        consumers.regex_is_refused,
        is_about_rights=True,  # Kafka's member goes on, and may later be refused a topic
    ),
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
    Known(
        "very long strings",
        "A request of a flexible version with a string of 32 KiB to 1 MiB gets a response. Kafka closes the connection.",
        "The client can show the error to its user.",
        consumers.long_string_is_answered,
        is_about_rights=True,
    ),
    Known(
        "group configs",
        "`streams.*`, `share.assignment.interval.ms` and `*.assignor.offload.enable` are checked and stored, but have no "
        "effect. `share.retry.backoff.ms` and `share.retry.backoff.max.ms` exist only here. At most "
        "10,000 groups have configs, with ids of up to 512 characters and values of up to 255. An invalid `group.consumer.*` "
        "or `group.share.*` broker setting causes a warning, and the bounds of share groups may be lower than Kafka allows.",
        "Every node holds all configs in memory, and a settings file that earlier releases accepted must keep working.",
    ),
    Known(
        "feature levels",
        "`metadata.version` uses raftkafka's [own levels](../operations/compatibility.md#feature-levels). When `metadata.version` is "
        "4 or higher, the cluster reports `transaction.version=2`. Clients can still use the older transaction protocol. "
        "From level 6 on, it reports `group.version=1`, and from level 7 on, `share.version=2`.",
        "The levels describe raftkafka's formats, which are not Kafka's.",
    ),
    Known(
        "ListTransactions",
        "Only versions 0 and 1 are supported, so the broker cannot filter ids by pattern.",
        "The `kafka-transactions.sh` that [comes with raftkafka](scripts.md) applies `--transactional-id-pattern` on the "
        "client instead.",
    ),
    Known(
        "back-to-back transactions",
        "While a transaction is completing, the broker holds the producer's next "
        "request for up to a second. If the wait times out, the request fails with CONCURRENT_TRANSACTIONS.",
        "The wait is usually shorter than a client's backoff before a retry.",
    ),
    Known(
        "InitProducerId during a transaction",
        "The broker holds the request while it aborts the open transaction. Kafka responds with CONCURRENT_TRANSACTIONS.",
        "The producer gets the same id and epoch without a retry.",
        coordinators.init_is_held,
    ),
    Known(
        "repeated batches",
        "The response to a batch that is already stored has no append time, unless the topic uses `LogAppendTime`. Kafka "
        "sends the largest timestamp of the batch.",
        "A client would report that value as the timestamp of every record in the batch.",
        writes.time_of_duplicate,
    ),
    Known(
        "JoinGroup",
        "A client that got its member id without an instance id, and then joins with one, gets UNKNOWN_MEMBER_ID or "
        "FENCED_INSTANCE_ID instead of UNKNOWN_SERVER_ERROR.",
        "The fault is in the request.",
        coordinators.join_with_late_instance_id,
    ),
    Known(
        "OffsetCommit to an unknown group",
        "A member's commit fails with ILLEGAL_GENERATION in every version. Kafka sends GROUP_ID_NOT_FOUND from version 9 on.",
        "ILLEGAL_GENERATION makes a consumer join again, while GROUP_ID_NOT_FOUND ends it.",
        coordinators.commit_to_no_group,
    ),
    Known(
        "consumer protocol: commit for a deleted topic",
        "While a member holds a partition of a deleted topic, its commit by name for another partition with that number "
        "fails with UNKNOWN_TOPIC_OR_PARTITION, unless it holds that one too. Kafka stores the offset.",
        "The name may be that of a new topic, whose first records the group would then skip.",
        coordinators.commit_for_deleted_topic,
        diverges=True,
    ),
    Known(
        "OffsetFetch of all topics",
        "With `require_stable`, a partition whose first offset is in an open transaction gets UNSTABLE_OFFSET_COMMIT. Kafka "
        "leaves the partition out.",
        "A consumer that finds no offset starts from its reset position, and may process records twice.",
        coordinators.first_offset_is_unstable,
    ),
    Known(
        "unset replication settings",
        "`default.replication.factor` and `min.insync.replicas` [follow the number of brokers](../operations/durability.md#defaults-that-follow-the-brokers). "
        "In Kafka, both are 1.",
        "A cluster of three brokers must not lose acknowledged records with one disk.",
    ),
    Known(
        "ListGroups and ListTransactions in an outage",
        "While a partition of the coordinators' topic has no leader, every broker answers COORDINATOR_NOT_AVAILABLE. Kafka "
        "answers without an error.",
        "The list lacks the groups or transactions of that partition.",
    ),
    Known(
        "OffsetFetch of an added partition",
        "A group that had offsets in the topic before gets the partition's earliest offset, until it commits there. Kafka "
        "answers -1.",
        "With `auto.offset.reset=latest`, the group would skip what was written before its consumers noticed the partition.",
        starts.added_partition_has_a_start,
    ),
    Known(
        "InitProducerId with a stale epoch",
        "The request fails with PRODUCER_FENCED, and the open transaction goes on. Kafka aborts that transaction first.",
        "A fenced producer must not be able to abort the transaction of its successor.",
        coordinators.stale_init_spares_transaction,
        diverges=True,
    ),
    Known(
        "EndTxn with the previous epoch",
        "In version 5, the request counts as a retry only if the last transaction had that epoch. Otherwise it fails with "
        "PRODUCER_FENCED. Kafka takes any such request for a retry.",
        "Kafka can acknowledge the commit of a fenced producer whose records were aborted.",
        coordinators.end_by_fenced_producer,
        diverges=True,
    ),
    Known(
        "late transactional batches",
        "A refused batch of an ended transaction does not affect the next transaction. Kafka can refuse the next batch, "
        "which has the right sequence number, with OUT_OF_ORDER_SEQUENCE_NUMBER.",
        "A delayed duplicate must not stop a healthy producer.",
        writes.write_after_late_batch,
        diverges=True,
    ),
    Known(
        "invalid `acks`",
        "INVALID_REQUIRED_ACKS comes before other errors except a missing permission, and the request adds no partition to a transaction. Kafka checks "
        "`acks` last.",
        "No retry of such a request can succeed.",
        writes.invalid_acks_come_first,
        diverges=True,
    ),
    Known(
        "invalid batch in a transaction",
        "An invalid batch may get its own error where Kafka reports a stale epoch or a missing transaction. It may also "
        "leave its partition out of the transaction.",
        "No retry of such a batch can succeed.",
        writes.invalid_batch_before_transaction,
        diverges=True,
    ),
    Known(
        "two epochs in one Produce request",
        "An invalid batch, or one for an unknown topic, gets its own error and does not count. Kafka fails the whole "
        "request with INVALID_PRODUCER_ID_MAPPING.",
        "Such a batch is refused before its producer is looked at.",
        writes.mixed_epochs_beside_other_error,
        diverges=True,
    ),
    Known(
        "zstd before Produce version 7",
        "The batch fails with UNSUPPORTED_COMPRESSION_TYPE even if the topic has no such partition.",
        "No retry of such a batch can succeed.",
        writes.codec_before_partition,
    ),
    Known(
        "wrong offset deltas",
        "The records of an uncompressed batch are renumbered. Kafka stores them as they are.",
        "Consumers would see duplicate offsets, or offsets of other batches.",
        reads.renumbered_records,
    ),
    Known(
        "header names that are not UTF-8",
        "The name is kept when the broker compresses the batch again. Kafka replaces the invalid bytes.",
        "Consumers get what the producer sent.",
        reads.header_name_is_kept,
    ),
    Known(
        "malformed batches",
        "A compressed record with a wrong length, bytes after a compressed stream, and a producer id with epoch -1 are "
        "refused. Attributes that only a broker may set are cleared. Some malformed batches get another error code "
        "([design](../design/produce.md#checking-records)).",
        "Kafka stores some batches that no consumer can read.",
        reads.append_time_attribute,
    ),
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
        "very large compressed batches",
        "A batch that decompresses to more than 256 MiB fails with RECORD_LIST_TOO_LARGE. The limit is 64 MiB on topics that "
        "compact or compress again, and 8 times `max.message.bytes` if that is more.",
        "Checking a batch takes that much memory.",
    ),
    Known(
        "very many bad records",
        "One Produce response names up to a million bad records, and at least two of each batch. The first 10,000 have a "
        "message of their own. Kafka names and explains all. A client takes the others for valid, and they are named "
        "when it sends them again.",
        "A small compressed request could ask for gigabytes of messages.",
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
        "ACLs that cannot match",
        "CreateAcls fails with INVALID_REQUEST for a host that is neither `*` nor a client's address or network, a principal "
        "whose type is not `User`, and a name or prefix that no topic can have. Kafka stores such ACLs.",
        "A DENY that never matches looks like a protection and is none.",
    ),
    Known(
        "spellings in ACLs",
        "An IPv6 host matches in every spelling, and a certificate's user also in the spelling of release 0.2.0. In Kafka, "
        "only Java's spelling matches.",
        "Each spelling means the same host or certificate, and ACLs of earlier releases must keep matching.",
    ),
    Known(
        "transactional batch without a transactional id",
        "Without an authorizer, only its partition fails with TRANSACTIONAL_ID_AUTHORIZATION_FAILED. Kafka refuses the whole "
        "request.",
        "The other batches are valid.",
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
        "sequence numbers after a refused batch",
        "A transactional batch that was invalid, had a wrong epoch or used the other transaction protocol does not affect "
        "which sequence number may come next, and no refused batch affects one outside a transaction. In Kafka they can.",
        "A refused batch is not in the log, and its producer does not send it again.",
        writes.sequence_after_refusal,
        diverges=True,
    ),
    Known(
        "ListOffsets for the largest timestamp",
        "The lookup considers only records that have a timestamp and that the client may read. Kafka can return a deleted "
        "record, and returns nothing to a `read_committed` client if the newest record is above the last stable offset.",
        "The client can fetch the offset that it gets.",
        reads.largest_time_of_no_record,
    ),
    Known(
        "OffsetCommit version 1, DescribeConfigs version 0",
        "These versions are supported, although Kafka 4 has removed them.",
        "sarama 1.3x and the Java clients 0.11 and 1.0 need them.",
    ),
    Known(
        "AddPartitionsToTxn",
        "Versions 4 and later are not supported. Tools that guess a Kafka version from ApiVersions therefore show 3.5.",
        "Only Kafka's brokers send these versions.",
    ),
    Known(
        "broker loggers",
        "The [loggers](cli.md#log-levels) have raftkafka's names, such as `root` and `raftkafka.groups`.",
        "Kafka's loggers are named after its classes.",
    ),
    Known(
        "DescribeConfigs of a broker",
        "Keys of missing features are left out. `log.retention.ms` and `log.roll.ms` show the value in force where Kafka "
        "shows null. Some numbers have the type LONG instead of INT, and `compression.gzip.level` is 1.",
        "The response describes the settings that the node uses.",
    ),
    Known(
        "AlterReplicaLogDirs",
        "Moving a replica to another directory fails with UNSUPPORTED_VERSION.",
        "The move is not implemented.",
    ),
    Known(
        "empty cleanup policy",
        "A topic's `cleanup.policy` may be empty when `metadata.version` is 4 or higher. The broker's "
        "`log.cleanup.policy` cannot be empty.",
        "Nodes of lower levels do not accept an empty policy.",
    ),
    Known(
        "negative offsets",
        "A commit of a negative offset fails with INVALID_REQUEST, before the member and the transaction are checked.",
        "No record has a negative offset, and -1 in an OffsetFetch response means that nothing is committed.",
        coordinators.negative_offset,
        diverges=True,
    ),
    Known(
        "request size",
        "A request may name at most 20,000 items, such as topics, partitions and groups. Records do not count. "
        "ConsumerGroupHeartbeat may name 200,000. ShareFetch and ShareAcknowledge may name 100,000, including acknowledged "
        "ranges, and one range has at most 131,072 acknowledge types.",
        "One event loop serves a node, so a larger request would delay all others.",
    ),
    Known(
        "size of Fetch responses",
        "A response can have fewer records than its limits allow. The first one with records on a connection has at most "
        "1 MiB, `fetch.min.bytes` or one batch, whichever is most.",
        "Records are verified before they are sent, within a [budget of memory](../design/fetch.md#fetch-memory).",
    ),
    Known("CreateTopics with `validateOnly`", "The response has no topic id.", "No topic is created."),
    Known(
        "IncrementalAlterConfigs",
        "An unknown operation fails with INVALID_REQUEST instead of UNKNOWN_SERVER_ERROR.",
        "The fault is in the request.",
    ),
    Known(
        "UpdateFeatures",
        "An unknown feature fails with INVALID_REQUEST instead of INVALID_UPDATE_VERSION.",
        "The name is wrong, not the level.",
    ),
    Known(
        "UnregisterBroker",
        "A broker that holds replicas, or that is a running Raft voter, is refused with INVALID_REQUEST. "
        "[`rk cluster remove`](cli.md#balance-drain-and-remove) removes such a broker.",
        "Kafka leaves the replicas assigned to a broker that no longer exists. Here every node is also part of Raft.",
    ),
    Known(
        "error messages",
        "Some responses explain an error where Kafka sends only the code.",
        "Clients show the text to their users.",
    ),
)
