"""The differences in the members of classic groups and consumer groups."""

from typing import Final

from tests.conformance.histories.expected import consumers, migrations
from tests.conformance.histories.known.entry import Known

KNOWN: Final = (
    Known(
        "consumer protocol: timing",
        "Some clients get [shorter heartbeat intervals](../guides/consumer-groups.md#short-heartbeats). Unless an interval "
        "is set, the assignor runs at once, where Kafka waits 1 s. A regex resolves in the heartbeat that brings it, "
        "without an epoch of its own. Kafka resolves it later.",
        "A new member gets its partitions sooner. In Kafka, the timing decides which changes share an epoch.",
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
        "consumer protocol: previous epoch",
        "A heartbeat with the member's previous epoch gets the current epoch and assignment, even if it has no owned list "
        "or lists partitions of a deleted or unsubscribed topic. Kafka then responds with FENCED_MEMBER_EPOCH.",
        "A fenced member cannot commit, so the next owners of its partitions would repeat its records.",
        consumers.previous_epoch_is_answered,
    ),
    Known(
        "consumer protocol: progress after a lost response",
        "A heartbeat with the previous epoch may change the subscription, but does not move the member towards its target.",
        "If that response were lost too, the member would be two epochs behind and be fenced. Its uncommitted "
        "records would be repeated.",
        consumers.previous_epoch_moves_no_member,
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
        "Kafka's group becomes Stable although those partitions have no owner.",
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
        "consumer protocol: refused JoinGroup",
        "A JoinGroup with an unknown member id leaves an empty group as it is. Kafka drops the group from memory, or makes it a classic one.",
        "Kafka then hides the group's offsets, so its next consumer skips or repeats records.",
        migrations.refused_join_keeps_empty_group,
        diverges=True,
    ),
    Known(
        "consumer protocol: downgrade",
        "A group that becomes classic always rebalances. Kafka skips the rebalance if a classic static member replaces the "
        "last member with the consumer protocol, or else gives that member an older generation. A group also becomes classic if that "
        "last member joins again under its id with the classic protocol. In Kafka it stays a consumer group.",
        "In Kafka, partitions can stay without an owner: those that members were waiting for, and those that are added later. "
        "Only a rebalance assigns the former, and tells a member that it leads and must watch for the latter.",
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
        "consumer protocol: large regexes",
        "A regex that is very long or has large nested repeats, such as `(a{100}){100}`, fails with "
        "INVALID_REGULAR_EXPRESSION. Kafka accepts it.",
        "Compiling and matching it cannot pause, and would stall the node.",
        consumers.regex_is_refused,
        is_about_rights=True,  # Kafka's member goes on, and may later be refused a topic
    ),
    Known(
        "consumer protocol: refused writes",
        "While `__consumer_offsets` refuses a change of a group, ConsumerGroupDescribe gets a retriable error for that group, "
        "and so do heartbeats that report or change something. Kafka undoes the change, and fails only the requests that write.",
        "The next coordinator may lack the change, so a response that rests on it could give a partition two owners.",
    ),
    Known(
        "SyncGroup",
        "While the coordinator loads, SyncGroup gets REBALANCE_IN_PROGRESS. Kafka sends COORDINATOR_LOAD_IN_PROGRESS.",
        "aiokafka raises Kafka's error to the application. With this one, every client joins again.",
    ),
    Known(
        "limits of groups",
        "A partition of `__consumer_offsets` has at most 100,000 groups, and requests for more get COORDINATOR_NOT_AVAILABLE. "
        "A group keeps the last 10,000 member ids that no client has joined with. A response describes groups up to 100 MiB, "
        "and up to 8 MiB for those that the request names again. Further groups get MESSAGE_TOO_LARGE.",
        "They limit the memory of a node.",
    ),
)
