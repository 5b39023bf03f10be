"""A cluster that starts from older copies of the disks leaves the objects alone until it is told to take them over."""

from __future__ import annotations

import re
import shutil

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.model.api.offsets import LATEST, LATEST_TIERED
from raftkafka.node.main import load_settings
from raftkafka.operations.offline.restoring import begin
from tests.support.stores.tiers import TIERED, objects_in, offset_of, until_remote, with_store
from tests.support.waiting import eventually

pytestmark = pytest.mark.long

T0 = TopicPartition("t", 0)


async def started(new_cluster, nodes, properties):
    """A cluster that has uploaded twenty records, and of whose disks there is a copy."""
    cluster = new_cluster(nodes, properties)
    cluster.start()
    await cluster.ready()
    async with Admin(cluster.bootstrap) as admin:
        await admin.create_topic("t", replication_factor=nodes, configs=TIERED)
    await write(cluster, range(20), uploaded=20)
    await cluster.stop()
    for node_id in cluster.node_ids:
        shutil.copytree(cluster.place(node_id).directory, cluster.directory / f"other-{node_id}")
    await restart(cluster)
    return cluster


async def restart(cluster, *, swaps_disks=False, restores=False, takeover=""):
    if cluster.is_running(1):
        await cluster.stop()
    for node_id in cluster.node_ids:
        cluster.configure(node_id, {"object.store.takeover": takeover})
        if swaps_disks:
            own, other = cluster.place(node_id).directory, cluster.directory / f"other-{node_id}"
            aside = own.rename(cluster.directory / "aside")
            other.rename(own)
            aside.rename(other)
    if restores:
        cluster.configure(1, {"controller.quorum.voters": f"1@127.0.0.1:{cluster.place(1).ports.raft}"})
        await begin(
            load_settings(str(cluster.place(1).properties)), cluster_id="5a" * 16, directory_id=bytes(range(16))
        )
    cluster.start()
    await cluster.ready()


async def write(cluster, numbers, *, uploaded=None):
    async with Producer(cluster.bootstrap) as producer, Admin(cluster.bootstrap) as admin:
        for number in numbers:
            await producer.send("t", b"%500d" % number)
        if uploaded is not None:
            await until_remote(admin, T0, uploaded)


async def numbers_in(cluster):
    return [int(value) for _, value in (await cluster.read_all("t"))[0]]


async def token_of_owner(cluster):
    async def named():
        return re.search(r"adopt:([0-9a-f]+)", "".join(map(cluster.node_log, cluster.node_ids)))

    return (await eventually(named, "the log names the owner's token"))[1]


@pytest.mark.parametrize("nodes", [1, pytest.param(3, marks=pytest.mark.release)])
async def test_a_restored_cluster_continues_after_the_newest_uploads(new_cluster, tmp_path, nodes):
    cluster = await started(new_cluster, nodes, with_store(store := tmp_path / "store"))
    known = objects_in(store, "*.manifest")
    await write(cluster, range(20, 50), uploaded=50)

    async def is_swept():
        return not any(each.exists() for each in known)

    await eventually(is_swept, "the manifests that the copy knows are deleted")
    await cluster.stop()
    before = objects_in(store)
    await restart(cluster, swaps_disks=True)
    token = await token_of_owner(cluster)
    assert objects_in(store) == before

    await restart(cluster, takeover=f"adopt:{token}")
    async with Admin(cluster.bootstrap) as admin:

        async def has_adopted():
            return await offset_of(admin, T0, LATEST) == 50

        await eventually(has_adopted, "the partition continues after the newest upload")
    await write(cluster, range(50, 60), uploaded=60)
    await restart(cluster)
    assert await numbers_in(cluster) == list(range(60))


async def test_a_copy_of_a_stopped_original_does_not_become_the_owner(new_cluster, tmp_path):
    cluster = new_cluster(1, with_store(store := tmp_path / "store"))
    cluster.start()
    await cluster.ready()
    async with Admin(cluster.bootstrap) as admin:
        await admin.create_topic("t", configs=TIERED)
    await write(cluster, range(20), uploaded=20)
    await cluster.stop()
    (owner,) = store.glob("*/owner")
    before = owner.read_bytes()

    await restart(cluster, restores=True)
    token = await token_of_owner(cluster)
    assert await numbers_in(cluster) == list(range(20))
    assert owner.read_bytes() == before

    await restart(cluster, takeover=f"adopt:{token}")
    await write(cluster, range(20, 30), uploaded=30)
    assert await numbers_in(cluster) == list(range(30))


async def test_adopted_records_replace_those_written_since_the_restore(new_cluster, tmp_path):
    """Both clusters would elect their leaders in the same epochs, so that their different records looked alike."""
    patient = {**with_store(tmp_path / "store"), "object.store.delete.delay.ms": "3600000"}
    cluster = await started(new_cluster, 1, patient)
    await write(cluster, range(20, 50), uploaded=50)
    await restart(cluster, swaps_disks=True, restores=True)
    await write(cluster, range(100, 140))
    await restart(cluster, takeover=f"adopt:{await token_of_owner(cluster)}")
    async with Admin(cluster.bootstrap) as admin:

        async def has_adopted():
            return await offset_of(admin, T0, LATEST_TIERED) >= 49

        await eventually(has_adopted, "the partition has the newest upload")
    assert await numbers_in(cluster) == list(range(50))


async def test_a_restored_cluster_keeps_its_local_records_if_the_original_has_deleted_the_topic(new_cluster, tmp_path):
    cluster = new_cluster(1, with_store(store := tmp_path / "store"))
    cluster.start()
    await cluster.ready()
    async with Admin(cluster.bootstrap) as admin:
        await admin.create_topic("t", configs=TIERED | {"local.retention.ms": "-1"})
    await write(cluster, range(20))

    async def is_uploaded():
        async with Admin(cluster.bootstrap) as admin:
            return objects_in(store, "*.manifest") and await offset_of(admin, T0, LATEST_TIERED) >= 13

    async def is_swept():
        return not objects_in(store)

    await eventually(is_uploaded, "the closed segments are uploaded")
    await cluster.stop()
    shutil.copytree(cluster.place(1).directory, cluster.directory / "other-1")
    await restart(cluster)
    async with Admin(cluster.bootstrap) as admin:
        await admin.delete_topics(["t"])
    await eventually(is_swept, "the topic's objects are deleted")
    await restart(cluster, swaps_disks=True)
    await restart(cluster, takeover=f"adopt:{await token_of_owner(cluster)}")
    await eventually(is_uploaded, "the restored segments are uploaded again")
    assert await numbers_in(cluster) == list(range(20))


async def test_an_original_takes_its_objects_back_from_a_copy(new_cluster, tmp_path):
    patient = {**with_store(tmp_path / "store"), "object.store.delete.delay.ms": "3600000"}
    cluster = await started(new_cluster, 1, patient)
    await write(cluster, range(100, 130), uploaded=50)
    await restart(cluster, swaps_disks=True, takeover="keep:0123")
    await write(cluster, range(20, 40))
    token = await token_of_owner(cluster)
    async with Admin(cluster.bootstrap) as admin:
        assert await offset_of(admin, T0, LATEST_TIERED) == 19
    await restart(cluster, takeover=f"keep:{token}")
    await write(cluster, range(40, 45), uploaded=45)
    assert await numbers_in(cluster) == list(range(45))


async def test_a_refused_takeover_goes_on_once_the_lost_records_are_given_up(new_cluster, tmp_path):
    cluster = new_cluster(1, {**with_store(store := tmp_path / "store"), "object.store.takeover": "keep:none"})
    cluster.start()
    await cluster.ready()
    async with Admin(cluster.bootstrap) as admin:
        await admin.create_topic("t", configs=TIERED)
    await write(cluster, range(20), uploaded=20)
    await cluster.stop()
    shutil.rmtree(prefix := next(store.glob("*/owner")).parent)
    await restart(cluster, takeover="keep:none")

    async def is_refused():
        return "t-0 (on disk from offset 20)" in cluster.node_log(1)

    await eventually(is_refused, "the log names the partition")
    async with Admin(cluster.bootstrap) as admin:
        await admin.delete_records({T0: 20})

    async def names_the_directory():
        return f"{prefix} is missing, and is not created again" in cluster.node_log(1)

    await eventually(names_the_directory, "the log names the missing directory")
    prefix.mkdir()
    await write(cluster, range(20, 30), uploaded=30)
    async with Admin(cluster.bootstrap) as admin:
        assert await offset_of(admin, T0, LATEST_TIERED) == 29
