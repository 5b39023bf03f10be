"""A mixed-version cluster: the feature level rises once all nodes support it, and a node that does not stops."""

from __future__ import annotations

import pytest

from raftkafka.client import Admin, ApiError
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import METADATA_VERSION, SUPPORTED, FeatureRange
from tests.simulation.world import World

OLD = SUPPORTED
NEW = FeatureRange(lowest=OLD.lowest, highest=OLD.highest + 1)


async def ready(world: World) -> None:
    assert await world.until(world.ready, timeout_s=20), "the cluster did not form"


async def upgrade(world: World, node_id: int, features: FeatureRange) -> None:
    world.kill(node_id)
    world.nodes[node_id].features = features
    world.boot(node_id)
    await ready(world)


async def raise_level(world: World, level: int) -> int:
    async def ask() -> int:
        admin = Admin(world.bootstrap, random=world.random, default_api_timeout_ms=5_000)
        await admin.start()
        try:
            return await admin.update_features({METADATA_VERSION: level})
        finally:
            await admin.stop()

    return int(await world.as_client(ask()))


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_a_rolling_upgrade_ends_with_the_level_and_an_old_node_stops_with_one_line(seed: int) -> None:
    world = World(seed=seed, observers=seed % 2)
    *rest, last = world.nodes
    levels: list[int] = []

    async def scenario() -> None:
        for node_id in world.nodes:
            world.boot(node_id)
        await ready(world)
        for node_id in rest:
            await upgrade(world, node_id, NEW)
        with pytest.raises(ApiError) as refused:
            await raise_level(world, NEW.highest)
        # The current controller may be the old node itself.
        assert refused.value.code is ErrorCode.FEATURE_UPDATE_FAILED
        assert f"to {OLD.highest}, not {NEW.highest}" in refused.value.message
        await upgrade(world, last, NEW)
        levels.append(await raise_level(world, NEW.highest))
        nodes = world.nodes.values()
        assert await world.until(
            lambda: all(each.node is not None and each.node.image.feature_level == NEW.highest for each in nodes),
            timeout_s=10,
        )
        # Downgrade: the old version must not guess the meaning of entries after the level change.
        world.kill(last)
        world.nodes[last].features = OLD
        world.boot(last)
        assert await world.until(lambda: not world.nodes[last].is_up, timeout_s=20), "the old node goes on"

    history = world.run(scenario())
    assert levels == [NEW.highest]
    (end,) = history.unexpected
    assert end.startswith(f"node{last} stopped of its own")
    assert f"feature level {NEW.highest}" in end
    assert str(OLD) in end
