"""A failed disk takes many replicas offline with one error, whose path must not reach the clients of the others."""

import pytest

from raftkafka.model.errors import CorruptionError, DiskFullError, ErrorCode, FileError, StorageError, SyncFailedError
from tests.support.partitions.leading_node import running

PATH = "/data/secret-0/00000000000000000000.log"


def refusal_of(node):
    node.produce(node.plain_rows())
    [row] = node.answers[-1].partitions
    assert row.error_code is ErrorCode.KAFKA_STORAGE_ERROR
    return row.error_message


@pytest.mark.parametrize("kind", [StorageError, SyncFailedError, DiskFullError])
@pytest.mark.parametrize("is_replica_offline", [False, True])
async def test_the_failure_of_a_directory_has_no_path(kind, is_replica_offline):
    async with running(1) as node:
        [partition], error = node.partitions, kind(f"cannot write to {PATH}")
        partition.log.take_offline(error)
        if is_replica_offline:
            partition.take_offline(error)
        assert refusal_of(node) == "this replica is offline; the log of its broker has the cause"


@pytest.mark.parametrize("kind", [CorruptionError, FileError])
async def test_the_failure_of_the_own_file_keeps_its_path(kind):
    async with running(1) as node:
        node.partitions[0].take_offline(kind(f"cannot use {PATH}"))
        assert PATH in refusal_of(node)
