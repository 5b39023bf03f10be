"""A node starts on the queue of an earlier commit, and its retention deletes only the finished records."""

import shutil

import pytest

from raftkafka.client import Admin, ConfigResource, ResourceType, TopicPartition
from raftkafka.model.api.offsets import EARLIEST
from tests.compatibility import fill_queues
from tests.compatibility.fill_queues import CONFIGS, FINISHED, LETTERS, QUEUE, VALUES
from tests.support.archives import FROZEN, Archive
from tests.support.waiting import eventually

ARCHIVES = [Archive(each) for each in sorted(FROZEN.glob("*/queues.tar.xz"))]


@pytest.mark.parametrize("archive", [*ARCHIVES, pytest.param(None, id="present")], ids=str)
async def test_unfinished_records_survive(archive, new_cluster, tmp_path):
    cluster = new_cluster(1, {"log.retention.check.interval.ms": "100"})
    if archive is None:
        await fill_queues.main(tmp_path / "filled")
        shutil.copytree(tmp_path / "filled" / "node-1", cluster.directory / "node-1", dirs_exist_ok=True)
    else:
        archive.unpack(cluster.directory)
    cluster.start()
    await cluster.ready()
    async with Admin(cluster.bootstrap) as admin:
        for topic, configs in CONFIGS.items():
            (described,) = (await admin.describe_configs([ConfigResource(ResourceType.TOPIC, topic)])).values()
            assert {each.name: each.value for each in described}.items() >= configs.items()

        async def has_deleted() -> bool:
            place = TopicPartition(QUEUE, 0)
            return (await admin.list_offsets({place: EARLIEST}))[place].offset > 0

        await eventually(has_deleted, "retention deletes the finished records")
    assert await cluster.read_all(QUEUE) == {0: list(enumerate(VALUES))[FINISHED:]}
    assert await cluster.read_all(LETTERS) == {0: list(enumerate(VALUES))}
