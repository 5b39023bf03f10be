"""The differences in tiered storage."""

from typing import Final

from tests.conformance.histories.known.entry import Known

KNOWN: Final = (
    Known(
        "tiered storage: plug-ins",
        "One URL names the object store. Kafka's storage and metadata plug-ins, and the objects that they wrote, cannot be used.",
        "The objects have their own format, and the metadata lists them.",
    ),
    Known(
        "tiered storage: largest timestamp",
        "ListOffsets for the largest timestamp (-3) considers both tiers. Kafka considers only local records.",
        "Kafka's answer depends on when it removes local segments.",
    ),
    Known(
        "tiered storage: last uploaded offset",
        "ListOffsets -5 returns -1 once all uploaded records are deleted. Kafka still returns the last one.",
        "A consumer that seeks there would be out of range, and its reset could skip records.",
    ),
    Known(
        "tiered storage: missing objects",
        "A read that needs a missing or damaged object fails with KAFKA_STORAGE_ERROR. Kafka answers UNKNOWN_SERVER_ERROR.",
        "Clients retry this error, and go on when the object is back. KafkaJS stops at Kafka's.",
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
        "Neither is implemented. A lookup ends when the client closes its connection.",
    ),
)
