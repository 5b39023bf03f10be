"""The names of Kafka's APIs by their keys, as Kafka 4.4's tools print them. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from raftkafka.model.api import FIRST_OWN_KEY, requests
from raftkafka.model.api.facts import SentBy

_WITHOUT_REQUEST_CLASS: Final = {
    34: "AlterReplicaLogDirs",
    38: "CreateDelegationToken",
    39: "RenewDelegationToken",
    40: "ExpireDelegationToken",
    71: "GetTelemetrySubscriptions",
    72: "PushTelemetry",
    75: "DescribeTopicPartitions",
    83: "InitializeShareGroupState",
    84: "ReadShareGroupState",
    85: "WriteShareGroupState",
    86: "DeleteShareGroupState",
    87: "ReadShareGroupStateSummary",
    88: "StreamsGroupHeartbeat",
    89: "StreamsGroupDescribe",
    93: "StreamsGroupTopologyDescriptionUpdate",
    94: "UnregisterController",
}
"""These are not served, or their codecs translate them into the requests of other APIs."""

API_NAMES: Final[Mapping[int, str]] = _WITHOUT_REQUEST_CLASS | {
    key: each.__name__
    for key, each in requests().items()
    if key < FIRST_OWN_KEY and each.facts.sent_by is SentBy.ANYONE
}
"""Kafka's tools do not list the APIs that only nodes send."""
