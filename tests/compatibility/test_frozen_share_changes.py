"""A node starts on a share group's state that an earlier commit has stored as changes, with its counts of losses."""

import pytest

from raftkafka.client import Admin, TopicPartition
from raftkafka.coordinators.rules.groups.share.records import Kind, decode_key, decode_value
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.model.errors import ErrorCode
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import decode_records
from tests.compatibility import fill_share_groups as fill
from tests.compatibility.fill_consumer_groups import connected
from tests.support.archives import ARCHIVES, Archive
from tests.support.share_members import ACCEPT, REJECT, RELEASE, Worker

SHARE_CHANGES = 10
"""The first feature level at which the state of a share-partition is stored as changes."""
WITH_CHANGES = [
    Archive(each.path.with_name("share_groups.tar.xz"))
    for each in ARCHIVES
    if each.state == "killed" and each.manifest["feature_level"] >= SHARE_CHANGES
]


def stored(cluster):
    """The last value of each key of the group, by kind."""
    segments = [path.read_bytes() for path in sorted(cluster.partition_dir(1, "__consumer_offsets").glob("*.log"))]
    batches = [each[at : at + header.batch_size] for each in segments for at, header in iter_headers(each)]
    last = {decode_key(record.key): record.value for batch in batches for record in decode_records(batch)}
    found = {kind: [] for kind in Kind}
    for key, value in last.items():
        if key is not None and key.group_id == fill.LARGE_GROUP and value is not None:
            found[key.kind].append(decode_value(key.kind, value))
    return found


@pytest.mark.parametrize("archive", WITH_CHANGES, ids=str)
async def test_current_changes_apply_and_outdated_ones_do_not(archive, new_cluster):
    cluster = new_cluster(1, fill.PROPERTIES)
    archive.unpack(cluster.directory)
    before = stored(cluster)
    assert {each.base >= before[Kind.STATE][0].number for each in before[Kind.CHANGE]} == {True, False}
    cluster.start()
    await cluster.ready()
    # A delivery in progress is not stored.
    counts = {at: int(at in fill.LAST_STEPS) for at in range(0, fill.LARGE_RECORDS, 2)}
    counts = {at: count for at, count in counts.items() if fill.LAST_STEPS.get(at, RELEASE) == RELEASE}
    connection = await connected(cluster.bootstrap)
    try:
        async with Admin(cluster.bootstrap) as admin:
            found = (await admin.describe_share_partitions(fill.LARGE_GROUP))[TopicPartition(fill.LARGE_TOPIC, 0)]
        ranges = [(each.first_offset, each.last_offset, each.delivery_count) for each in found.unfinished]
        assert (found.next_offset, ranges) == (fill.LARGE_RECORDS, [(at, at, count) for at, count in counts.items()])
        worker = Worker(connection, fill.LARGE_GROUP, "next")
        await worker.join(fill.LARGE_TOPIC)
        while len(worker.values) < len(counts):
            batches = [(first, last, ACCEPT) for first, last, _ in await worker.wait()]
            assert await worker.ack(*batches) is ErrorCode.NONE
        assert worker.values == {at: b"job %d" % at for at in counts}
    finally:
        await connection.close()
    await cluster.stop()
    after = stored(cluster)
    summary = snapshot.summary(after[Kind.STATE][0].snapshot)
    assert (after[Kind.CHANGE], summary.unfinished) == ([], 0)
    assert summary.losses.given_up == list(fill.LAST_STEPS.values()).count(REJECT)
