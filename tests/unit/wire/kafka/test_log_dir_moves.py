"""AlterReplicaLogDirs succeeds only for a replica that is already in the requested directory."""

from __future__ import annotations

import pytest

from raftkafka.model.api.log_dirs import DescribedLogDir, DescribeLogDirsResponse, LogDirPartition
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclOperation
from raftkafka.wire.kafka.log_dir_moves import ALTER_REPLICA_LOG_DIRS

ORDERS = LogDirPartition(topic="orders", partition=0, size_bytes=0, offset_lag=0)
DIRECTORIES = DescribeLogDirsResponse(
    log_dirs=(
        DescribedLogDir(log_dir="/first", partitions=(ORDERS,)),
        DescribedLogDir(log_dir="/second"),
        DescribedLogDir(log_dir="/offline", error_code=ErrorCode.KAFKA_STORAGE_ERROR),
    )
)


class Names:
    def __init__(self, right):
        self._right = right

    def allowed(self, resource_type):
        return 1 << self._right

    def topic_id(self, name):
        return b"1" * 16 if name == "orders" else None


@pytest.mark.parametrize(
    ("right", "path", "topic", "partition", "code"),
    [
        (AclOperation.ALTER, "/first", "orders", 0, ErrorCode.NONE),
        (AclOperation.ALTER, "/second", "orders", 0, ErrorCode.UNSUPPORTED_VERSION),
        (AclOperation.ALTER, "/offline", "orders", 0, ErrorCode.KAFKA_STORAGE_ERROR),
        (AclOperation.ALTER, "/unknown", "orders", 0, ErrorCode.LOG_DIR_NOT_FOUND),
        (AclOperation.ALTER, "/first", "orders", 1, ErrorCode.REPLICA_NOT_AVAILABLE),
        (AclOperation.ALTER, "/first", "unknown", 0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
        (AclOperation.DESCRIBE, "/first", "orders", 0, ErrorCode.CLUSTER_AUTHORIZATION_FAILED),
    ],
)
def test_result_of_a_replica(right, path, topic, partition, code):
    asked = {"dirs": [{"path": path, "topics": [{"name": topic, "partitions": [partition]}]}]}
    assert ALTER_REPLICA_LOG_DIRS.asks(asked, Names(right), 2).topics == (topic,)
    answer = ALTER_REPLICA_LOG_DIRS.answers(asked, DIRECTORIES, Names(right), 2)
    assert answer["topics"] == ({"name": topic, "partitions": ({"partition": partition, "error_code": code},)},)
