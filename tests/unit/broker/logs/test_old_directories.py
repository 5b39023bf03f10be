"""A log directory from below feature level 14 gets its state file when the node serves, and loses no record on the way."""

from contextlib import suppress
from itertools import count

import pytest

from raftkafka.model.errors import DiskFullError, StorageError
from raftkafka.model.features import LOG_STATE
from raftkafka.storage.directory.state_format import STATE_FILES
from raftkafka.storage.directory.text_state import TEXT_FILES
from tests.unit.broker.logs.restarted import journaled


def lose_power(node):
    node.logs.drop()
    node.logs = None
    node.mend()
    node.disk.crash()


async def upgraded(*, is_clean):
    """The log of x has three records. After a power loss, only the journal has the last two."""
    node, _ = await journaled(LOG_STATE - 1)
    if is_clean:
        await node.stop()
    else:
        lose_power(node)
    node.level = LOG_STATE
    node.start()
    return node


def files(node):
    """Whether the directory has text files, and whether it has state files."""
    names = set(node.disk.list_dir("/a"))
    return not names.isdisjoint(TEXT_FILES), not names.isdisjoint(STATE_FILES)


async def sound_end(node):
    partition = await node.open("x")
    assert (partition.offline, partition.log.saved.doubt) == (None, "")
    return partition.log.log_end_offset


async def test_a_node_that_has_not_served_leaves_the_text_files_to_the_earlier_release():
    node = await upgraded(is_clean=True)
    await node.logs.checkpoint_watermarks()
    await node.stop()
    assert files(node) == (True, False)


async def test_after_the_registration_a_checkpoint_converts_a_directory_without_open_logs():
    node = await upgraded(is_clean=True)
    node.register(8)
    await node.logs.checkpoint_watermarks()
    assert files(node) == (False, True)


@pytest.mark.parametrize("is_clean", [False, True])
async def test_the_first_log_to_open_converts_its_directory(is_clean):
    node = await upgraded(is_clean=is_clean)
    assert (await sound_end(node), files(node)) == (3, (False, True))
    lose_power(node)
    node.start()
    assert await sound_end(node) == 3


async def test_on_a_full_disk_the_log_opens_and_a_later_checkpoint_converts_it():
    node = await upgraded(is_clean=True)
    node.fail(DiskFullError("no space left"), "write_atomic", STATE_FILES[0])
    assert (await sound_end(node), files(node)) == (3, (True, False))
    node.mend()
    await node.logs.checkpoint_watermarks()
    assert files(node) == (False, True)
    lose_power(node)
    node.start()
    assert await sound_end(node) == 3


@pytest.mark.parametrize("is_clean", [False, True])
async def test_a_power_loss_at_any_step_of_the_conversion_loses_no_record(is_clean):
    for steps_max in count():
        node = await upgraded(is_clean=is_clean)
        steps = count()

        def on_step(step, path, steps=steps, steps_max=steps_max):
            if next(steps) >= steps_max:
                raise StorageError("the power is gone")

        node.disk.on_step = on_step
        with suppress(StorageError):
            await node.open("x")
        lose_power(node)
        node.start()
        assert (await sound_end(node), files(node)[1]) == (3, True), steps_max
        lose_power(node)
        if next(steps) <= steps_max:
            break
