"""The right that a change or a piece of information needs, whichever request brings it about."""

from __future__ import annotations

CLUSTER_ONLY = {
    "DescribeQuorum": "DESCRIBE",
    "DescribeCompiledCode": "DESCRIBE",
    "CheckNodeFiles": "DESCRIBE",
    "DescribeProblems": "DESCRIBE",
    "DescribeReplicas": "DESCRIBE",
    "DescribeAcls": "DESCRIBE",
    "UpdateFeatures": "ALTER",
    "AddRaftVoter": "ALTER",
    "RemoveRaftVoter": "ALTER",
    "ElectLeaders": "ALTER",
    "UnregisterBroker": "ALTER",
    "AlterUpkeep": "ALTER",
    "DescribeUpkeep": "DESCRIBE",
    "CheckLink": "ALTER",
    "CreateLink": "ALTER",
    "AlterLink": "ALTER",
    "DeleteLink": "ALTER",
    "PromoteLink": "ALTER",
    "DescribeLinks": "DESCRIBE",
    "DescribeBackup": "DESCRIBE",
    "SaveBackup": "ALTER",
    "ListBackups": "ALTER",
    "VerifyBackup": "ALTER",
    "RestoreBackup": "ALTER",
    "CancelRestore": "ALTER",
    "DeleteSchemas": "ALTER",
    "CheckPasswords": "ALTER",
    "SyncScopes": "DESCRIBE_CONFIGS",
    "GET /upkeep": "DESCRIBE",
    "POST /upkeep": "ALTER",
    "POST /upkeep/plan": "ALTER",
    "DELETE /upkeep": "ALTER",
    "GET /backup": "DESCRIBE",
    "GET /backup/points": "ALTER",
    "GET /quotas": "DESCRIBE_CONFIGS",
    "GET /links": "DESCRIBE",
    "GET /links/{link}": "DESCRIBE",
    "POST /links/{link}/pause": "ALTER",
    "POST /links/{link}/resume": "ALTER",
}
"""Requests whose effect the test does not observe. Without this right on the cluster, they must be refused."""

NODES_ONLY = {
    "BrokerRegistration",
    "BrokerHeartbeat",
    "SetMachine",
    "AlterTiers",
    "CutLogs",
    "SaveLogs",
    "FillLogs",
    "RestoreGroups",
    "ExchangeShareState",
    "CallShareMembers",
    "DeliverScheduled",
    "DescribeMirrors",
    "CopyOffsets",
    "AlterPartition",
    "AllocateProducerIds",
    "AlterZkSession",
    "ChangeZnodes",
    "TouchZkSessions",
    "Envelope",
}

NAMES_ANY_TOPIC = {
    "DescribeLogDirs": "DESCRIBE",
    "DescribeTiers": "DESCRIBE",
    "DescribeBackup": "DESCRIBE",
    "ListPartitionReassignments": "DESCRIBE",
    "ListConfigResources": "DESCRIBE_CONFIGS",
    "SyncScopes": "DESCRIBE_CONFIGS",
    "ElectLeaders": "ALTER",
    "AlterUpkeep": "ALTER",
    "DescribeUpkeep": "DESCRIBE",
    "GET /upkeep": "DESCRIBE",
    "GET /backup": "DESCRIBE",
    "GET /brokers/{broker}": "DESCRIBE",
    "GET /reassignments": "DESCRIBE",
    "DELETE /reassignments": "ALTER",
    "POST /elections/preferred": "ALTER",
}
"""As in Apache Kafka, these requests name all topics to a user with this right on the cluster."""

SERVED_AS = {"DescribeTopicPartitions": "Metadata", "AlterReplicaLogDirs": "DescribeLogDirs"}
"""The audit log names the API that does the work."""

CHANGES_SHARE_OFFSETS = {"AlterShareGroupOffsets", "DeleteShareGroupOffsets"}
"""As in Apache Kafka, these need only READ on a topic, and their responses have its id."""

LISTS_ACLS = {"DescribeAcls", "GET /rights"}


def may_know(rights, action, secret):
    """Whether the response to `action` may contain a secret of the scene."""
    may = rights.may
    if action in LISTS_ACLS and may("DESCRIBE"):
        return secret[0] in ("topic", "group", "transaction", "user", "subject")
    match secret:
        case "topic" | "topic id", topic if action == "DeleteTopics" and rights.may_delete(topic):
            return True  # also where DESCRIBE is denied
        case "topic id", topic if action in CHANGES_SHARE_OFFSETS and may("READ", "TOPIC", topic):
            return True  # also where DESCRIBE is denied
        case "topic" | "topic id", topic:
            return may("DESCRIBE", "TOPIC", topic) or (action in NAMES_ANY_TOPIC and may(NAMES_ANY_TOPIC[action]))
        case "record", topic:
            return may("READ", "TOPIC", topic) or (action == "Fetch" and may("CLUSTER_ACTION"))
        case "config", topic:
            return may("DESCRIBE_CONFIGS", "TOPIC", topic)
        case "group", group:
            return may("DESCRIBE", "GROUP", group) or (action in ("ListGroups", "GET /groups") and may("DESCRIBE"))
        case "member", group:
            return may("DESCRIBE", "GROUP", group) or may("READ", "GROUP", group)
        case "offset", group, topic:
            return may("DESCRIBE", "GROUP", group) and may("DESCRIBE", "TOPIC", topic)
        case "transaction", name:
            return may("DESCRIBE", "TRANSACTIONAL_ID", name)
        case "link" | "link pattern", _:
            return may("DESCRIBE") or (may("ALTER") and action == "CheckLink")
        case "subject" | "schema", _ if action == "SyncSchemas":
            return may("READ", "TOPIC", "_schemas")
        case "subject", subject:
            return may("DESCRIBE", "TOPIC", f"_schemas:{subject}") or may_know(rights, action, ("schema", subject))
        case "schema", subject:
            # A writer learns why its schema is incompatible.
            return any(may(each, "TOPIC", f"_schemas:{subject}") for each in ("READ", "WRITE"))
        case "link password", _:
            return False
        case "user", _ if action in ("CheckLink", "CreateLink", "PromoteLink"):
            return may("ALTER")  # the report names the quotas that differ; Kafka's DeleteAcls names users with it too
        case "user", _:
            return may("DESCRIBE") or (action in ("DescribeClientQuotas", "GET /quotas") and may("DESCRIBE_CONFIGS"))
    raise AssertionError(f"no rule for {secret}")


def may_change(rights, scene, fact, before, after):
    """Whether the user may have changed a fact. None stands for a fact that does not exist."""
    may = rights.may
    writes_markers = may("ALTER") or may("CLUSTER_ACTION")  # into any topic, as in Apache Kafka
    ends_transactions = writes_markers or any(may("WRITE", "TRANSACTIONAL_ID", each) for each in scene.transactions)
    empties_registry = may("ALTER") and may("DELETE", "TOPIC", "_schemas")

    def creates(topic):
        return may("CREATE") or may("CREATE", "TOPIC", topic)

    def replaces(topic):
        """What belongs to a topic comes and goes with it."""
        return rights.may_delete(topic) or (topic not in scene.topic_ids and creates(topic))

    match fact:
        case "topic", topic:
            return (before is None or rights.may_delete(topic)) and (after is None or creates(topic))
        case "partitions", topic:
            return may("ALTER", "TOPIC", topic) or replaces(topic)
        case "replicas", topic:
            return may("ALTER") or replaces(topic)
        case "config", topic:
            return may("ALTER_CONFIGS", "TOPIC", topic) or replaces(topic)
        case "start", topic:
            return replaces(topic)
        case "end", topic:
            is_marked = writes_markers or (ends_transactions and topic in scene.topics)
            return may("WRITE", "TOPIC", topic) or replaces(topic) or is_marked
        case "open records", topic:
            return ends_transactions or replaces(topic)
        case "members", group:
            return may("READ", "GROUP", group)
        case "share start", _, topic if rights.may_delete(topic):
            return True  # it follows the log start offset
        case "share start", group, topic if (before, after) == (None, 0) and topic not in scene.topics:
            # Joining is enough: a group reads a topic that is created after its subscription from the start.
            return may("READ", "GROUP", group) and may("DESCRIBE", "TOPIC", topic)
        case "offset" | "share start", group, topic:
            is_deleted = after is None and (may("DELETE", "GROUP", group) or rights.may_delete(topic))
            return is_deleted or (may("READ", "GROUP", group) and may("READ", "TOPIC", topic))
        case "transaction", name:
            return may("WRITE", "TRANSACTIONAL_ID", name)
        case "version", _, _ if empties_registry and after is None:
            return True
        case "version", subject, _:
            return may("DELETE" if after is None else "WRITE", "TOPIC", f"_schemas:{subject}")
        case "compatibility", subject:
            return may("ALTER_CONFIGS", "TOPIC", f"_schemas:{subject}") or empties_registry
        case "acl" | "user" | "link", _:
            return may("ALTER")
        case "quota" | "broker config", _:
            return may("ALTER_CONFIGS")
    raise AssertionError(f"no rule for {fact}")
