"""AlterReplicaLogDirs succeeds only for a replica that is already in the requested directory."""

from __future__ import annotations

import pytest

from raftkafka.model.api.log_dirs import DescribedLogDir, DescribeLogDirs, DescribeLogDirsResponse, LogDirPartition
from raftkafka.model.errors import ErrorCode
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
    def topic_id(self, name):
        return b"1" * 16 if name == "orders" else None


@pytest.mark.parametrize(
    ("path", "topic", "partition", "code"),
    [
        ("/first", "orders", 0, ErrorCode.NONE),
        ("/second", "orders", 0, ErrorCode.UNSUPPORTED_VERSION),
        ("/offline", "orders", 0, ErrorCode.KAFKA_STORAGE_ERROR),
        ("/unknown", "orders", 0, ErrorCode.LOG_DIR_NOT_FOUND),
        ("/first", "orders", 1, ErrorCode.REPLICA_NOT_AVAILABLE),
        ("/first", "unknown", 0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
    ],
)
def test_result_of_a_replica(path, topic, partition, code):
    asked = {"dirs": [{"path": path, "topics": [{"name": topic, "partitions": [partition]}]}]}
    assert ALTER_REPLICA_LOG_DIRS.asks(asked, Names(), 2) == DescribeLogDirs(topics=(topic,), for_move=True)
    answer = ALTER_REPLICA_LOG_DIRS.answers(asked, DIRECTORIES, Names(), 2)
    assert answer["topics"] == ({"name": topic, "partitions": ({"partition": partition, "error_code": code},)},)
