"""The differences in features, connections, rights, configs and administration."""

from typing import Final

from tests.conformance.histories.expected import consumers, coordinators
from tests.conformance.histories.known.entry import Known

KNOWN: Final = (
    Known(
        "delegation tokens",
        "The APIs are listed in ApiVersions and refuse every request, as in a Kafka cluster without a token secret.",
        "Tokens are not implemented.",
    ),
    Known(
        "Streams groups (`group.protocol=streams`), telemetry, Kerberos",
        "These are not supported.",
        "They are not implemented.",
    ),
    Known(
        "SASL PLAIN",
        "Without TLS, a node offers this mechanism only on loopback or with `allow.insecure.listeners=true`.",
        "PLAIN would show the password to the network.",
    ),
    Known(
        "compression levels",
        "These are not supported. See [topic configs](configuration.md#topic-configs).",
        "They are not implemented.",
    ),
    Known(
        "connection limits",
        "The [limits](../operations/sizing.md#too-many-connections) have no form for one listener, and do not apply to the cluster "
        "secret. A client above `max.connections` is closed, where Kafka lets it wait. One above the quota of its address "
        "waits up to 10 s, where Kafka closes it. An unknown broker config is refused, where Kafka stores it.",
        "Nodes and the operator must get in during a flood, so every connection is accepted. Limits for one listener, and "
        "plug-ins that read other keys, are not implemented.",
    ),
    Known(
        "very long strings",
        "A request of a flexible version with a string of 32 KiB to 1 MiB gets a response. Kafka closes the connection.",
        "After a closed connection, clients send the same request again until they time out.",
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
        "`metadata.version` uses raftkafka's [own levels](../operations/compatibility.md#feature-levels). The cluster reports "
        "`transaction.version=2`, `group.version=1` and `share.version=2`. Clients can still use the older transaction protocol.",
        "The levels describe raftkafka's formats, which are not Kafka's.",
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
        "The list lacks the groups or transactions of that partition. A migration or a cleanup that trusts it would lose offsets.",
    ),
    Known(
        "ACLs that cannot match",
        "CreateAcls fails with INVALID_REQUEST for a host that is neither `*` nor a client's address or network, a principal "
        "whose type is not `User`, and a name or prefix that no topic can have. Kafka stores such ACLs.",
        "A DENY that never matches looks like a protection and is none. So does an ALLOW for `orders-*`, where topics without "
        "ACLs are open to all.",
    ),
    Known(
        "spellings in ACLs",
        "An IPv6 host matches in every spelling, and a certificate's user also in the spelling of release 0.2.0. In Kafka, "
        "only Java's spelling matches.",
        "Each spelling means the same host or certificate, and ACLs of earlier releases must keep matching.",
    ),
    Known(
        "OffsetCommit version 1, DescribeConfigs version 0",
        "These versions are supported, although Kafka 4 has removed them.",
        "sarama 1.3x and the Java clients 0.11 and 1.0 need them.",
    ),
    Known(
        "broker loggers",
        "The [loggers](commands.md#rk-config-set) have raftkafka's names, such as `root` and `raftkafka.groups`.",
        "Kafka's loggers are named after its classes.",
    ),
    Known(
        "DescribeConfigs of a broker",
        "Keys of missing features are left out, and `compression.gzip.level` is 1.",
        "The response describes the settings that the node implements.",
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
        "Nodes of lower levels do not accept an empty policy, and an empty default is not implemented.",
    ),
    Known(
        "request size",
        "A request may name at most 20,000 items, such as topics, partitions and groups. Records do not count. "
        "ConsumerGroupHeartbeat may name 200,000. ShareFetch and ShareAcknowledge may name 100,000, including acknowledged "
        "ranges, and one range has at most 131,072 acknowledge types. An OffsetFetch response holds 8 million characters, and "
        "further groups get MESSAGE_TOO_LARGE.",
        "One event loop serves a node, so a larger request or response would delay all others.",
    ),
    Known(
        "automatic topic creation",
        "Metadata waits for the new topic, and reports LEADER_NOT_AVAILABLE if the controller does not respond. Kafka "
        "answers UNKNOWN_TOPIC_OR_PARTITION at once.",
        "KafkaJS does not ask again after Kafka's answer.",
    ),
    Known(
        "changes without a controller",
        "A request for the controller fails with NOT_CONTROLLER after 15 s without one. Kafka answers REQUEST_TIMED_OUT. "
        "A request with a timeout of 0 or less gets its outcome.",
        "The Java client and KafkaJS then send the request again, but give up after Kafka's answer.",
    ),
    Known(
        "CreateTopics of an internal topic",
        "The request fails with INVALID_TOPIC_EXCEPTION. Kafka creates the topic, or reports that it exists.",
        "With a client's settings, retention could delete committed offsets and transactions.",
    ),
    Known(
        "changes of an internal topic",
        "Deleting `__consumer_offsets` or `__transaction_state`, adding partitions, and [configs that lose their "
        "records](permissions.md#internal-topics) fail with POLICY_VIOLATION. Kafka allows them. Reassignments, elections, "
        "throttles and other configs work as in Kafka.",
        "Groups would lose their offsets, and open transactions could not commit.",
    ),
    Known(
        "the progress of redrives",
        "DeleteGroups and DeleteShareGroupOffsets refuse `GROUP.redrive` with POLICY_VIOLATION, once it has passed dead "
        "letters and while the share group `GROUP` exists.",
        "The next redrive would run finished jobs again.",
    ),
    Known(
        "WriteTxnMarkers with ACLs",
        "A user also needs DESCRIBE on the producer's transactional id, if a coordinator knows one.",
        "To another user, a live transaction looks like a hanging one, and an abort would lose a part of it.",
        coordinators.marker_for_hidden_id,
        diverges=True,
        is_about_rights=True,
    ),
    Known(
        "the last administrator",
        "A change of users, ACLs or quotas that [locks out the last administrator](../operations/acls.md#the-last-administrator) "
        "fails with POLICY_VIOLATION. Kafka makes it.",
        "No client could undo the change.",
    ),
    Known(
        "look-alike users",
        "A new password, ACL or quota for a [name that looks like another](../operations/security.md#names-of-users), such as one that "
        "ends with a space, is refused. Kafka stores it.",
        "The operator would take a password for replaced, or a user for denied.",
    ),
    Known(
        "UnregisterBroker",
        "A broker that holds replicas, or that is a running Raft voter, is refused with INVALID_REQUEST. "
        "[`rk cluster remove`](commands.md#rk-cluster-remove) removes such a broker.",
        "Kafka leaves the replicas assigned to a broker that no longer exists. Here every node is also part of Raft.",
    ),
    Known(
        "error messages",
        "Some responses explain an error where Kafka sends only the code.",
        "Clients show the text to their users.",
    ),
)
