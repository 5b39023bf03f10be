"""Stories of legal topic names at their limits, which become the names of folders."""

from __future__ import annotations

from functools import partial

from raftkafka.metadata.decide.topics import PARTITIONS_PER_REQUEST_MAX
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.backup import RestoreState
from tests.simulation.extremes.backup_stories import check_restored, until_saved
from tests.simulation.extremes.messages import REQUESTS, built
from tests.simulation.extremes.metadata_stories import registration
from tests.simulation.extremes.story import batch, offsets, story
from tests.simulation.extremes.tier_stories import TIERED, until_remote
from tests.simulation.extremes.values import LONGEST_NAME, TOPIC_NAMES

KEPT = (("retention.ms", "-1"),)


def _place(site, name, partition=0):
    return {"topic_id": site.image.topic_ids[name], "partition": partition}


async def _create(site, configs):
    """A topic of each name, with one record and the offset of a group."""
    rows = [{"name": name, "assignments": ((0, (1, 2)),), "configs": configs} for name in TOPIC_NAMES]
    assert await site.ask("CreateTopics", topics=rows), "a legal name is refused"
    await site.until_logs_are_open()
    for name in TOPIC_NAMES:
        await _write(site, name)
        await site.ask("OffsetCommit", group_id=name, topics=offsets(name))


async def _write(site, name, partition=0):
    request = batch(_place(site, name, partition)) | {"acks": -1, "timeout_ms": int(site.nodes.patience_s * 1000)}
    assert await site.ask("Produce", **request), f"{name} takes no record"


async def _check_records(site, names, partition=0):
    await site.until_logs_are_open()
    for name in names:
        place = _place(site, name, partition)
        assert await site.until(partial(_has_one_record, site, place)), f"{name} does not have its one record"


async def _has_one_record(site, place):
    found = await site.ask("ListOffsets", partitions=place | {"timestamp": LATEST})
    return found and found.partitions[0].offset == 1


async def _delete(site):
    assert await site.ask("DeleteTopics", topics=[{"name": name} for name in TOPIC_NAMES]), "a topic cannot be deleted"


@story("CreateTopics DeleteTopics AlterPartitionReassignments", rounds=1)
async def names(site):
    """Each topic is created again at once, loses a replica, and must not be taken for something else at a start."""
    await _create(site, KEPT)
    await _delete(site)
    await _create(site, KEPT)
    moves = [{"name": name, "partitions": {"partition": 0, "replicas": (1,)}} for name in TOPIC_NAMES]
    await site.ask("AlterPartitionReassignments", topics=moves)
    await site.check_restart()
    await _check_records(site, TOPIC_NAMES)


@story("CreatePartitions", rounds=1)
async def high_partitions(site):
    """The highest partition numbers have five digits, which fill the longest name that a folder can have.

    The lower partitions belong to a broker that does not run, so they cost no files.
    """
    joined = await site.ask("BrokerRegistration", **registration(site))
    await site.ask("BrokerHeartbeat", node=9, broker_id=9, broker_epoch=joined.broker_epoch, applied_index=1 << 40)
    high = PARTITIONS_PER_REQUEST_MAX
    topic = {"name": LONGEST_NAME, "assignments": tuple((each, (9,)) for each in range(high)), "configs": KEPT}
    assert await site.ask("CreateTopics", topics=topic), "the lower partitions are refused"
    growth = {"topics": {"name": LONGEST_NAME, "count": high + 1, "assignments": ((1,),)}}
    # `messages` cannot put these assignments into Kafka's layout.
    await site.send(built(REQUESTS["CreatePartitions"], growth), version=-1, target=1, node=-1)
    await site.until_logs_are_open()
    await _write(site, LONGEST_NAME, high)
    await site.check_restart()
    await _check_records(site, [LONGEST_NAME], high)
    await site.ask("DeleteTopics", topics={"name": LONGEST_NAME})
    await site.ask("UnregisterBroker", broker_id=9)


@story("RestoreBackup", rounds=1, has_backup=True)
async def stored_names(site):
    """Each topic is tiered, backed up, deleted and restored."""
    await _create(site, TIERED)
    for name in TOPIC_NAMES:
        await until_remote(site, _place(site, name))
    await until_saved(site)
    at_ms = site.image.backup.saved.complete_ms
    await _delete(site)
    for name in TOPIC_NAMES:
        assert await site.ask("RestoreBackup", restore_id=site.values.name(), topic=name, at_ms=at_ms), (
            f"no restore of {name}"
        )
        assert await site.until(lambda: site.image.backup.restore.state is RestoreState.DONE), "a restore does not end"
        await check_restored(site, _place(site, name))
