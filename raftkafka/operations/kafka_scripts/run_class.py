"""`kafka-run-class.sh CLASS ...`: runs the tools that Kafka tutorials invoke by class name."""

from __future__ import annotations

import sys
from importlib import import_module
from typing import Final, NoReturn

from raftkafka.operations.terminal.ending import open_standard_streams

_SCRIPTS: Final = "raftkafka.operations.kafka_scripts"
_MODULES: Final = {
    "BrokerApiVersionsCommand": "broker_api_versions",
    "ClusterTool": "cluster",
    "ConfigCommand": "configs",
    "ConsoleConsumer": "console_consumer",
    "ConsoleProducer": "console_producer",
    "ConsoleShareConsumer": "console_share_consumer",
    "ConsumerGroupCommand": "consumer_groups",
    "ConsumerPerformance": "consumer_perf",
    "DeleteRecordsCommand": "delete_records",
    "DumpLogSegments": "dump_log",
    "FeatureCommand": "features",
    "GetOffsetShell": "get_offsets",
    "GroupsCommand": "groups",
    "Kafka": "server_start",
    "LeaderElectionCommand": "leader_election",
    "LogDirsCommand": "log_dirs",
    "MetadataQuorumCommand": "metadata_quorum",
    "PreferredReplicaLeaderElectionCommand": "preferred_replica_election",
    "ProducerPerformance": "producer_perf",
    "ReassignPartitionsCommand": "reassign_partitions",
    "ShareGroupCommand": "share_groups",
    "StorageTool": "storage",
    "TopicCommand": "topics",
    "TransactionsCommand": "transactions",
}
"""Keyed by unqualified class name, because the packages have changed between releases."""
_FLAGS: Final = ("-loggc",)
_WITH_VALUE: Final = ("-name",)


def run() -> NoReturn:
    open_standard_streams()
    words = sys.argv[1:]
    while words and (words[0] in _FLAGS or words[0] in _WITH_VALUE):
        words = words[2 if words[0] in _WITH_VALUE else 1 :]
    if not words:
        sys.stdout.write("USAGE: kafka-run-class.sh [-name servicename] [-loggc] classname [opts]\n")
        sys.exit(1)
    package, _, name = words[0].rpartition(".")
    module = _MODULES.get(name) if "kafka" in package.split(".") else None
    if module is None:
        sys.stderr.write(f"Error: there is no class {words[0]} here; known are {', '.join(_MODULES)}\n")
        sys.exit(1)
    sys.argv[1:] = words[1:]
    import_module(f"{_SCRIPTS}.{module}").run()
    raise AssertionError(f"{module} has returned")
