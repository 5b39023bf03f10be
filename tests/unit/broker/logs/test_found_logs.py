"""What a starting broker says of its logs: which it has, which it has lost, and how far they can be trusted."""

import pytest

from raftkafka.model.errors import DiskFullError, StartupError
from raftkafka.model.features import LOG_STATE
from raftkafka.model.ids import NO_NODE
from raftkafka.storage.directory.inventory import INVENTORY_FILE
from raftkafka.storage.directory.state_format import STATE_FILES
from tests.unit.broker.logs.restarted import Restarted, image, key, stopped, topic


async def in_two_directories(since_in_a, since_in_b):
    """The log of x was created in each directory while the other was away. It has one record in /a, and two in /b."""
    node = Restarted()
    for path, since, records in (("/a", since_in_a, 1), ("/b", since_in_b, 2)):
        node.start(path)
        node.register(since)
        await node.open("x", records=records)
        await node.stop()
    return node


async def test_of_two_copies_the_one_that_was_created_later_is_used_and_the_other_kept(caplog):
    for since, used, old, end in (((3, 5), "/b", "/a", 2), ((5, 3), "/a", "/b", 1)):
        node = await in_two_directories(*since)
        found = node.start("/a", "/b")
        assert (found.path_of(key("x"), "x"), node.folders(old)) == (f"{used}/x-0", ["x-0.0-stray"])
        assert [each.partitions for each in found.held()] == [(0,)]
        assert (await node.open("x")).log.log_end_offset == end
        assert f"{old}/x-0.0-stray" in caplog.text


async def test_the_start_is_refused_if_the_age_of_two_copies_is_the_same_or_unknown():
    same_age, by_hand = await in_two_directories(3, 3), await in_two_directories(3, 5)
    by_hand.disk.make_dir("/c")
    by_hand.disk.rename("/b/x-0", "/c/x-0")
    for node, paths in ((same_age, ("/a", "/b")), (by_hand, ("/a", "/c"))):
        with pytest.raises(StartupError, match="two log directories"):
            node.start(*paths)
        assert [node.folders(path) for path in paths] == [["x-0"]] * 2


@pytest.mark.parametrize("level", [1, LOG_STATE])
async def test_a_log_that_was_moved_to_a_new_directory_takes_its_state_along_even_across_a_crash(level):
    node = await stopped("x", level=level)
    node.disk.make_dir("/b")
    node.disk.rename("/a/x-0", "/b/x-0")
    node.disk.sync_all()
    found = node.start("/a", "/b")
    if level == LOG_STATE:
        node.disk.crash()
        node.logs = None
        found = node.start("/a", "/b")
    assert (found.path_of(key("x"), "x"), found.admit_losses(image(topic("x")))) == ("/b/x-0", False)
    assert (await node.logs.open(key("x"), topic("x"))).high_watermark == 1


async def test_a_moved_log_joins_the_state_file_that_its_new_directory_has():
    node = Restarted("/a", "/b")
    await node.open("x", records=1)
    await node.stop()
    node.disk.rename("/a/x-0", "/b/x-0")
    node.fail(DiskFullError("no space for another state file"), "write_atomic", f"/b/{STATE_FILES[0]}")
    assert node.start("/a", "/b").path_of(key("x"), "x") == "/b/x-0"
    assert (await node.logs.open(key("x"), topic("x"))).high_watermark == 1


async def test_a_clean_stop_does_not_end_the_doubt_of_a_log():
    node = await stopped("x")
    node.start()
    node.logs._dirs[0].directory.admit_loss("its journal is damaged", [("x", 0)])
    await node.open("x")
    await node.stop()
    node.disk.remove_tree("/a/x-0")
    assert node.start().final_state(key("x"), "x") is None


async def test_the_log_of_another_topic_with_the_same_name_does_not_replace_a_lost_one():
    node = await stopped("x")
    node.start("/b")
    await node.open("x", mark=b"!")
    await node.stop()
    node.disk.remove_tree("/a/x-0")
    assert node.start("/a", "/b").admit_losses(image(topic("x")))


async def test_a_log_that_is_listed_in_both_directories_keeps_the_state_of_the_one_that_has_it():
    node = await in_two_directories(3, 5)
    node.disk.remove_tree("/a/x-0")
    assert not node.start("/a", "/b").admit_losses(image(topic("x")))
    assert (await node.logs.open(key("x"), topic("x"))).high_watermark == 2


async def test_the_end_of_a_missing_log_is_known_only_after_a_clean_stop():
    for is_clean in (True, False):
        node = await stopped("x", "y")
        if not is_clean:
            node.start()
        node.disk.remove_tree("/a/x-0")
        found = node.start()
        final = found.final_state(key("x"), "x")
        assert (final and final.durable_end) == (1 if is_clean else None)
        for other, name in ((key("x", b"!"), "x"), (key("y"), "y"), (key("z"), "z")):
            assert found.final_state(other, name) is None
        assert found.path_of(key("x"), "x") == ""


async def test_a_directory_gets_one_new_id_if_it_lacks_a_log_that_the_broker_may_need():
    for known, is_loss in (
        (image(topic("x", replicas=(2, 1))), True),
        (image(), True),
        (image(topic("x", mark=b"!", replicas=(2,))), True),
        (image(topic("x", replicas=(2,))), False),
    ):
        node = await stopped("x")
        node.disk.remove_tree("/a/x-0")
        found = node.start("/a", "/b")
        before = found.directory_ids
        assert found.admit_losses(known) is is_loss
        after = found.directory_ids
        assert [one != other for one, other in zip(before, after, strict=True)] == [is_loss, False]
        assert (found.admit_losses(known), found.directory_ids) == (is_loss, after)


async def test_a_missing_log_is_expected_until_the_current_image_has_no_use_for_it():
    for current, is_expected in (
        ([topic("x")], True),
        ([topic("x", replicas=(2,))], False),
        ([topic("x", mark=b"!")], False),
        ([], False),
    ):
        node = await stopped("x")
        node.disk.remove_tree("/a/x-0")
        node.start()
        node.register(8, *current)
        await node.stop()
        assert node.start().admit_losses(image(topic("x"))) is is_expected, current


async def test_the_operator_is_told_which_missing_logs_are_fetched_and_which_wait(caplog):
    node = Restarted()
    await node.open("here")
    emptied = {"replicas": (2, 1), "emptied": (1,)}
    topics = [topic(name, **emptied) for name in ("here", "a", "b")]
    topics += [topic("c", leader=NO_NODE, **emptied), topic("own", leader=1, **emptied), topic("new", replicas=(2, 1))]
    caplog.clear()
    node.register(8)
    node.register(8, *topics)
    fetched, waiting = caplog.messages
    assert fetched == "2 logs are missing, fetched again from the leaders: a-0, b-0"
    assert waiting.startswith("1 log is missing, and no other replica is known to be complete: c-0.")


async def test_a_missing_log_that_only_the_checkpoints_name_is_matched_by_the_name_of_its_topic():
    for known, is_loss in ((image(topic("x")), True), (image(topic("x", replicas=(2,))), False), (image(), False)):
        node = await stopped("x", level=1)
        node.disk.remove(f"/a/{INVENTORY_FILE}")
        node.disk.remove_tree("/a/x-0")
        assert node.start().admit_losses(known) is is_loss


async def test_a_moved_log_that_only_the_checkpoints_name_is_not_lost():
    node = await stopped("x", level=1)
    node.disk.remove(f"/a/{INVENTORY_FILE}")
    node.disk.make_dir("/b")
    node.disk.rename("/a/x-0", "/b/x-0")
    assert not node.start("/a", "/b").admit_losses(image(topic("x")))
    assert (await node.open("x")).log.log_end_offset == 1
