"""A coordinator stores restored offsets only in topics that are still being restored, so it overwrites none."""

from dataclasses import replace
from types import SimpleNamespace

from raftkafka.model.api.backup_steps import GroupPositions, Position, RestoreGroups
from raftkafka.model.errors import ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.services.backup.leader.group_offsets import store_positions
from tests.unit.metadata.restoring import new_cluster


async def test_a_group_gets_its_offsets_only_if_all_are_in_partitions_that_are_being_restored(os_world):
    os_world.start_brokers(1)
    os_world.run()
    os_world.create("closed", 1)
    await os_world.leading(OFFSETS_TOPIC)
    await os_world.until(lambda: all(each.is_loaded for each in os_world.groups))
    cluster = new_cluster("closed")
    closed = Position(topic_id=cluster.image.topic_ids["closed"], partition=0, offset=7, retention_ms=40)
    opened = replace(closed, topic_id=cluster.create("open", (1,)))
    positions = {
        "sound": (closed,),
        "late": (closed, opened),
        "beyond": (replace(closed, partition=2),),
        "deleted": (replace(closed, topic_id=b"d" * 16),),
    }
    groups = [GroupPositions(group_id=name, is_share_group=False, positions=each) for name, each in positions.items()]
    services = SimpleNamespace(store=cluster, groups=os_world.groups, clock=os_world.clock)
    response = await store_positions(services, RestoreGroups(broker_id=1, groups=tuple(groups)))
    assert response.error_codes == (ErrorCode.NONE, *[ErrorCode.UNKNOWN_TOPIC_ID] * 3)
    os_world.groups.parts.catalog.image = cluster.image
    stored = [os_world.groups.shard_of(each).parts.group(each).offsets.get("closed", 0) for each in ("sound", "late")]
    assert [each and each.offset for each in stored] == [7, None]
    assert stored[0].expire_timestamp_ms == stored[0].commit_timestamp_ms + 40
