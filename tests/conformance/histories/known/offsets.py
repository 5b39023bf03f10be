"""The differences in committed offsets."""

from typing import Final

from tests.conformance.histories.expected import coordinators, starts
from tests.conformance.histories.known.entry import Known

KNOWN: Final = (
    Known(
        "expiry of offsets",
        "The retention of an empty group's offsets counts from when the group became empty, or from a later commit. "
        "Kafka counts only from the first for a classic group, and only from each commit with the consumer protocol.",
        "A group would lose a reset that follows a long stop, or its rare commits during a short stop.",
    ),
    Known(
        "short retention of a commit",
        "The retention time in OffsetCommit versions 2 to 4 counts only if it ends after the broker's. In Kafka, it also "
        "shortens the retention.",
        "kafka-go's admin client asks for one day in every commit, and the group would then lose its offsets.",
    ),
    Known(
        "records of `__consumer_offsets`",
        "A tool that reads this topic sees -1 for every negative offset, and no time of expiry. OffsetFetch reports the offset "
        "as it was committed.",
        "Release 0.6.0 would pass an offset below -1 to native clients, which stop on it. Kafka's record with a time of "
        "expiry has no topic id, so it could outlive its topic.",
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
        "A link or a migration tool would take the group for one without an offset, which then skips or repeats records.",
        coordinators.first_offset_is_unstable,
    ),
    Known(
        "OffsetFetch without a controller",
        "A coordinator that cannot confirm its metadata answers COORDINATOR_LOAD_IN_PROGRESS, which clients retry.",
        "It may have missed that a topic was created again, and the old offsets would skip the new topic's records.",
    ),
    Known(
        "OffsetFetch of an added partition",
        "A group that had offsets in the topic before gets the partition's earliest offset, until it commits there. Kafka "
        "answers -1. While that partition has no leader, a request that names it gets COORDINATOR_LOAD_IN_PROGRESS. "
        "A consumer that is being assigned the partition then waits with its other new partitions too.",
        "With `auto.offset.reset=latest`, the group would skip what was written before its consumers noticed the partition.",
        starts.added_partition_has_a_start,
    ),
)
