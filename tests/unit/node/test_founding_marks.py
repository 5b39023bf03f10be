"""A node without data founds no cluster while a mark shows that it has had one."""

import asyncio
from dataclasses import replace
from pathlib import Path

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.model.errors import StartupError
from raftkafka.model.tiers import NO_CLAIM, Claim
from raftkafka.node import founding, store_mark
from raftkafka.node.cluster_marks import Mark, file_of_mark, object_of_mark
from raftkafka.node.store_mark import StoreMark
from raftkafka.settings.values import Listener, Settings, Voter
from tests.support.stores.memory_store import MemoryStore

CLAIM = Claim(prefix="p", token="current", previous="previous")


@pytest.fixture
def settings(tmp_path):
    (path := tmp_path / "server.properties").touch()
    return founding.with_mark_file(Settings(log_dirs=(tmp_path / "data",)), str(path))


@pytest.fixture(autouse=True)
def quick_retries(monkeypatch):
    monkeypatch.setattr(store_mark, "RETRIES", replace(store_mark.RETRIES, first_s=0.0))


def objection(settings):
    return founding.objection_of(settings, founding.marks_in_folder(settings))


def at(host):
    return Settings(listeners=(Listener(name="PLAINTEXT", host=host, port=9092),))


async def is_written(settings, store, claim=CLAIM, *, has_moved=False):
    writing = asyncio.create_task(StoreMark(settings, store).write("shop", lambda: claim, lambda: has_moved))
    for _ in range(20):
        await asyncio.sleep(0)
    writing.cancel()
    await asyncio.wait([writing])
    return object_of_mark(settings) in store.objects


def test_each_order_works_once(settings):
    assert not objection(settings)
    founding.end_founding(settings, OsDisk(), "shop")
    assert "cluster.found.again=1" in objection(settings)
    ordered = replace(settings, found_again=1)
    assert not objection(ordered)
    founding.end_founding(ordered, OsDisk(), "shop")
    assert "cluster.found.again=2" in objection(ordered) == objection(settings)
    assert not objection(replace(settings, found_again=2))


@pytest.mark.parametrize("content", [b"", b"\xff\0", b"cluster.found.again=-"])
def test_a_damaged_mark_still_objects(settings, content):
    settings.mark_file.write_bytes(content)
    assert objection(settings)


def test_a_folder_that_takes_no_mark_stops_no_node(settings, tmp_path):
    settings = replace(settings, mark_file=tmp_path / "missing" / "mark")
    founding.end_founding(settings, OsDisk(), "shop")
    assert not objection(settings)


def test_the_marks_of_two_nodes_have_different_names():
    file = Path("/etc/server.properties")
    files = [file_of_mark(file, 1, {}), file_of_mark(file, 2, {}), file_of_mark(file, 1, {"log.dirs": "/other"})]
    assert len({*files, file_of_mark(file.with_name("other.properties"), 1, {})}) == 4
    assert file_of_mark(file, 1, {"num.partitions": "3"}) == files[0]
    nodes = [at("a"), at("b"), replace(at("a"), node_id=2), replace(at("a"), log_dirs=(Path("/other"),))]
    assert len(set(map(object_of_mark, nodes))) == 4


def test_a_recreated_container_finds_its_mark():
    assert object_of_mark(at("0123456789ab")) == object_of_mark(at("ba9876543210"))


def test_a_descriptor_has_no_folder(tmp_path):
    with (tmp_path / "server.properties").open("w") as file:
        assert founding.with_mark_file(Settings(), f"/dev/fd/{file.fileno()}").mark_file is None


def test_the_marks_decide_unless_the_node_is_deployed_or_has_data(settings):
    assert founding.may_have_lost_data(settings, OsDisk())
    deployed = founding.with_founding(settings, {founding.VARIABLE: "may-found"})
    assert (founding.may_have_lost_data(deployed, OsDisk()), deployed.mark_file) == (False, None)
    settings.log_dirs[0].mkdir()
    for cluster_id in ("", "shop"):
        (settings.log_dirs[0] / "meta.properties").write_text(f"broker.id=1\ncluster.id={cluster_id}\n")
        assert founding.may_have_lost_data(settings, OsDisk()) == (not cluster_id)


def test_only_a_node_that_has_nothing_to_join_is_refused(settings):
    text = founding.objection_of(settings, [Mark(location="there")])
    founding.refuse_if_alone(settings, OsDisk(), "")
    founding.refuse_if_alone(replace(settings, voters=(Voter(node_id=2, host="b", port=1),)), OsDisk(), text)
    with pytest.raises(StartupError, match="there shows"):
        founding.refuse_if_alone(settings, OsDisk(), text)


def test_a_node_that_lists_only_itself_as_a_voter_has_nothing_to_join(settings):
    text = founding.objection_of(settings, [Mark(location="there")])
    own, other = Voter(node_id=settings.node_id, host="a", port=1), Voter(node_id=2, host="b", port=1)
    founding.refuse_if_alone(replace(settings, voters=(own, other)), OsDisk(), text)
    with pytest.raises(StartupError, match=r"there shows.*other voters, list them"):
        founding.refuse_if_alone(replace(settings, voters=(own,)), OsDisk(), text)


async def test_the_mark_in_the_store_objects_until_an_order():
    store = MemoryStore()
    assert not await StoreMark(Settings(), store).objection()
    assert await is_written(Settings(), store, NO_CLAIM)
    assert "memory://nodes/1-" in await StoreMark(Settings(), store).objection()
    assert not await StoreMark(Settings(found_again=1), store).objection()


@pytest.mark.parametrize("has_mark", [False, True])
async def test_a_node_with_no_other_mark_waits_for_its_store(has_mark):
    store, objections = MemoryStore(), []
    if has_mark:
        await is_written(Settings(), store, NO_CLAIM)
    store.fails = lambda *_: len(objections) < 2
    mark = StoreMark(Settings(), store)
    assert "until its object store tells" in await mark.objection()
    await mark.end_doubt(objections.append, lambda: False)
    assert [bool(each) for each in objections] == [True, True, has_mark]


async def test_other_nodes_do_not_wait_for_their_store(settings):
    store = MemoryStore()
    store.fails = lambda *_: True
    for each in (settings, Settings(is_disposable=True), Settings(found_again=1)):
        assert not await StoreMark(each, store).objection()


@pytest.mark.parametrize(
    ("token", "has_moved", "wanted"),
    [(b"current", False, True), (b"current", True, False), (b"of another", False, False), (None, False, False)],
)
async def test_only_a_node_of_the_owner_writes_its_mark(token, has_moved, wanted):
    store = MemoryStore()
    if token:
        store.objects["p/owner"] = token
    assert await is_written(Settings(), store, has_moved=has_moved) == wanted


async def test_an_unused_store_gets_no_second_mark(settings):
    founding.end_founding(settings, OsDisk(), "shop")
    assert not await is_written(settings, MemoryStore(), NO_CLAIM)


async def test_a_container_without_a_volume_leaves_no_mark(settings):
    settings = replace(settings, is_disposable=True)
    founding.end_founding(settings, OsDisk(), "shop")
    assert not objection(settings)
    assert not await is_written(settings, MemoryStore(), NO_CLAIM)
