"""The APIs that are served to Kafka clients, by their keys.

Not announced: Streams groups, telemetry, and the state of share groups (83 to 87), which only brokers exchange.
Delegation tokens are announced and refused.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from raftkafka.wire.kafka import (
    cluster,
    committed_offsets,
    configs,
    consumer_groups,
    delegation_tokens,
    fetch,
    groups,
    log_dir_moves,
    offsets,
    produce,
    security,
    share_fetch,
    share_groups,
    topics,
    transaction_reports,
    transactions,
)
from raftkafka.wire.kafka.api import Api

PRODUCE: Final = 0
FETCH: Final = 1
LIST_OFFSETS: Final = 2
OFFSET_COMMIT: Final = 8
API_VERSIONS: Final = 18
API_VERSIONS_HIGH: Final = 4
SHARE_FETCH: Final = 78
SHARE_ACKNOWLEDGE: Final = 79

APIS: Final[Mapping[int, Api]] = {
    2: offsets.LIST_OFFSETS,
    3: cluster.METADATA,
    8: committed_offsets.OFFSET_COMMIT,
    9: committed_offsets.OFFSET_FETCH,
    10: groups.FIND_COORDINATOR,
    11: groups.JOIN_GROUP,
    12: groups.HEARTBEAT,
    13: groups.LEAVE_GROUP,
    14: groups.SYNC_GROUP,
    15: groups.DESCRIBE_GROUPS,
    16: groups.LIST_GROUPS,
    17: cluster.SASL_HANDSHAKE,
    19: topics.CREATE_TOPICS,
    20: topics.DELETE_TOPICS,
    21: offsets.DELETE_RECORDS,
    22: cluster.INIT_PRODUCER_ID,
    23: offsets.OFFSET_FOR_LEADER_EPOCH,
    24: transactions.ADD_PARTITIONS_TO_TXN,
    25: transactions.ADD_OFFSETS_TO_TXN,
    26: transactions.END_TXN,
    27: transaction_reports.WRITE_TXN_MARKERS,
    28: transactions.TXN_OFFSET_COMMIT,
    29: security.DESCRIBE_ACLS,
    30: security.CREATE_ACLS,
    31: security.DELETE_ACLS,
    32: configs.DESCRIBE_CONFIGS,
    33: configs.ALTER_CONFIGS,
    34: log_dir_moves.ALTER_REPLICA_LOG_DIRS,
    35: configs.DESCRIBE_LOG_DIRS,
    36: cluster.SASL_AUTHENTICATE,
    37: topics.CREATE_PARTITIONS,
    38: delegation_tokens.CREATE_DELEGATION_TOKEN,
    39: delegation_tokens.CHANGE_EXPIRY,
    40: delegation_tokens.CHANGE_EXPIRY,
    41: delegation_tokens.DESCRIBE_DELEGATION_TOKEN,
    42: groups.DELETE_GROUPS,
    43: topics.ELECT_LEADERS,
    44: configs.INCREMENTAL_ALTER_CONFIGS,
    45: topics.ALTER_PARTITION_REASSIGNMENTS,
    46: topics.LIST_PARTITION_REASSIGNMENTS,
    47: committed_offsets.OFFSET_DELETE,
    48: configs.DESCRIBE_CLIENT_QUOTAS,
    49: configs.ALTER_CLIENT_QUOTAS,
    50: security.DESCRIBE_USER_SCRAM_CREDENTIALS,
    51: security.ALTER_USER_SCRAM_CREDENTIALS,
    55: cluster.DESCRIBE_QUORUM,
    57: cluster.UPDATE_FEATURES,
    60: cluster.DESCRIBE_CLUSTER,
    61: transaction_reports.DESCRIBE_PRODUCERS,
    64: cluster.UNREGISTER_BROKER,
    65: transaction_reports.DESCRIBE_TRANSACTIONS,
    66: transaction_reports.LIST_TRANSACTIONS,
    68: consumer_groups.CONSUMER_GROUP_HEARTBEAT,
    69: consumer_groups.CONSUMER_GROUP_DESCRIBE,
    74: configs.LIST_CONFIG_RESOURCES,
    75: topics.DESCRIBE_TOPIC_PARTITIONS,
    76: share_groups.SHARE_GROUP_HEARTBEAT,
    77: share_groups.SHARE_GROUP_DESCRIBE,
    90: share_groups.DESCRIBE_SHARE_GROUP_OFFSETS,
    91: share_groups.ALTER_SHARE_GROUP_OFFSETS,
    92: share_groups.DELETE_SHARE_GROUP_OFFSETS,
}

_BY_HAND: Final = {
    PRODUCE: (produce.LOW, produce.HIGH),
    FETCH: (fetch.LOW, fetch.HIGH),
    API_VERSIONS: (0, API_VERSIONS_HIGH),
    SHARE_FETCH: (share_fetch.LOW, share_fetch.HIGH),
    SHARE_ACKNOWLEDGE: (share_fetch.LOW, share_fetch.HIGH),
}
VERSIONS: Final[Mapping[int, tuple[int, int]]] = dict(
    sorted([*_BY_HAND.items(), *[(key, (api.low, api.high)) for key, api in APIS.items()]])
)
"""The lowest and highest version of each API."""
