"""`rk up` finishes a load that was interrupted at any step, and gives up one that is refused."""

from __future__ import annotations

import asyncio
import shutil
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from raftkafka.cli.commands import up as command
from raftkafka.client import Admin, ApiError, ErrorCode
from raftkafka.model.errors import StartupError
from raftkafka.operations.capture import loading
from raftkafka.operations.capture.contents import CaptureError
from raftkafka.operations.capture.file import read_capture
from raftkafka.operations.local import layout
from raftkafka.operations.local import loading as up_loading
from raftkafka.operations.local.unfinished_load import UnfinishedLoad
from raftkafka.testing import Cluster
from tests.integration.links.sample_capture import assert_serves_the_sample
from tests.support.links.captures import SAMPLE, Brokers
from tests.support.waiting import eventually

STEPS = {
    "staging": (loading.StagedLog, "finish"),
    "creating": (Admin, "create_topics"),
    "waiting": (loading, "_has_files_left"),
    "committing": (loading, "_commit"),
    "cleaning": (up_loading, "remove_staged"),
}


class Killed(BaseException):
    pass


def raising(error):
    def fail(*_):
        raise error

    return fail


async def load(cluster, directory):
    places = [
        SimpleNamespace(node_id=node, address=cluster.bootstrap, directory=directory / f"node-{node}")
        for node in cluster.node_ids
    ]
    await up_loading.load_once(read_capture(SAMPLE), directory, places, {})


@pytest.mark.parametrize("step", STEPS)
async def test_an_interrupted_load_is_finished(tmp_path, monkeypatch, step):
    async with Cluster(directory=tmp_path) as cluster:
        await interrupt(cluster, tmp_path, monkeypatch, step)
        await cluster.kill(1)
        await cluster.restart(1)
        assert UnfinishedLoad(tmp_path).capture(None) == read_capture(SAMPLE)
        await load(cluster, tmp_path)
        await asyncio.to_thread(assert_serves_the_sample, Brokers(cluster.bootstrap))
    assert not UnfinishedLoad(tmp_path).exists()
    assert not list(tmp_path.glob("node-*/.staged*"))


async def test_a_refused_load_leaves_nothing_to_finish(tmp_path, monkeypatch):
    async with Cluster(directory=tmp_path) as cluster:
        with monkeypatch.context() as patch:
            patch.setattr(Admin, "create_topics", raising(ApiError(ErrorCode.POLICY_VIOLATION)))
            with pytest.raises(CaptureError):
                await load(cluster, tmp_path)
        assert not UnfinishedLoad(tmp_path).exists()
        assert not list(tmp_path.glob("node-*/.staged*"))

        UnfinishedLoad(tmp_path).begin(read_capture(SAMPLE))
        await cluster.create_topic("orders")
        with pytest.raises(CaptureError, match="'orders' already exists"):
            await load(cluster, tmp_path)
        assert not UnfinishedLoad(tmp_path).exists()


async def interrupt(cluster, directory, monkeypatch, step):
    with monkeypatch.context() as patch:
        patch.setattr(*STEPS[step], raising(Killed()))
        with pytest.raises(Killed):
            await load(cluster, directory)


async def assert_is_given_up(cluster, directory, why):
    with pytest.raises(CaptureError, match=f"{why}.* The load is given up.* may lack records"):
        await load(cluster, directory)
    assert not UnfinishedLoad(directory).exists()
    assert not list(directory.glob("node-*/.staged*"))


async def create_orders(cluster, directory, partitions, configs):
    async with Admin(cluster.bootstrap) as admin, asyncio.timeout(60):
        await admin.create_topic("orders", num_partitions=partitions, configs=configs)
        await eventually(
            lambda: len(list(directory.glob("node-1/orders-*/partition.metadata"))) >= partitions,
            "the logs exist",
            poll_s=0.005,
        )


@pytest.mark.parametrize("is_resumed", [False, True])
async def test_a_topic_that_a_client_creates_during_staging_ends_the_load(tmp_path, monkeypatch, is_resumed):
    async def stage(capture, log_dirs):
        orders = capture.topics["orders"]
        await create_orders(cluster, tmp_path, orders.partitions, loading.loaded_configs(orders))
        await loading.stage(capture, log_dirs)
        if is_resumed:
            raise Killed

    monkeypatch.setattr(up_loading, "stage", stage)
    async with Cluster(directory=tmp_path) as cluster:
        if is_resumed:
            with pytest.raises(Killed):
                await load(cluster, tmp_path)
        await assert_is_given_up(cluster, tmp_path, "'orders' already exists")
        assert not list(tmp_path.glob("node-1/payments-*"))


@pytest.mark.parametrize(("more_partitions", "retention_ms"), [(-1, "-1"), (1, "-1"), (0, "1000")])
async def test_a_client_s_topic_that_took_staged_files_ends_the_load(
    tmp_path, monkeypatch, more_partitions, retention_ms
):
    partitions = read_capture(SAMPLE).topics["orders"].partitions + more_partitions
    async with Cluster(directory=tmp_path) as cluster:
        await interrupt(cluster, tmp_path, monkeypatch, "creating")
        await create_orders(cluster, tmp_path, partitions, {"retention.ms": retention_ms})
        await assert_is_given_up(cluster, tmp_path, "'orders' already exists")


async def test_a_topic_whose_replica_is_late_is_not_foreign(tmp_path):
    staged = tmp_path / ".staged" / "orders-0"
    staged.mkdir(parents=True)
    topic = SimpleNamespace(
        name="orders", topic_id=bytes(range(16)), partitions=[SimpleNamespace(partition=0, replica_nodes=(1,))]
    )
    waiting = asyncio.create_task(loading._wait_for_logs(topic, {1: tmp_path}))
    await asyncio.sleep(0)
    assert not waiting.done()
    staged.rename(tmp_path / "orders-0")
    await waiting


async def test_a_refused_commit_ends_a_resumed_load(tmp_path, monkeypatch):
    async with Cluster(directory=tmp_path) as cluster:
        await interrupt(cluster, tmp_path, monkeypatch, "committing")
        monkeypatch.setattr(Admin, "alter_consumer_group_offsets", raising(ApiError(ErrorCode.NON_EMPTY_GROUP)))
        await assert_is_given_up(cluster, tmp_path, "NON_EMPTY_GROUP")


async def test_the_topics_that_a_refused_load_has_created_get_their_records(tmp_path, monkeypatch):
    create_topics = Admin.create_topics

    async def refuse_one(admin, topics):
        await create_topics(admin, [each for each in topics if each.name != "payments"])
        raise ApiError(ErrorCode.POLICY_VIOLATION)

    monkeypatch.setattr(Admin, "create_topics", refuse_one)
    async with Cluster(directory=tmp_path) as cluster:
        await assert_is_given_up(cluster, tmp_path, "POLICY_VIOLATION")
        assert len(await asyncio.to_thread(Brokers(cluster.bootstrap).read, "orders")) == 4


async def test_a_failure_that_may_pass_keeps_the_load_and_names_the_way_out(tmp_path, monkeypatch):
    async with Cluster(directory=tmp_path) as cluster:
        for step, error in (
            (STEPS["creating"], ApiError(ErrorCode.REQUEST_TIMED_OUT)),
            (STEPS["waiting"], TimeoutError()),
            ((Admin, "known_topics"), OSError()),
        ):
            with monkeypatch.context() as patch:
                patch.setattr(*step, raising(error))
                with pytest.raises(CaptureError, match=r"To give the load up.* remove .*capture\.loading$"):
                    await load(cluster, tmp_path)
            assert loading.is_staged({1: tmp_path / "node-1"})
        await load(cluster, tmp_path)
        await asyncio.to_thread(assert_serves_the_sample, Brokers(cluster.bootstrap))


def test_staged_files_are_removed_when_the_note_is_removed(tmp_path, monkeypatch):
    def up(*words):
        with pytest.raises(Killed):
            CliRunner().invoke(command.up, ["--data-dir", str(tmp_path), *words], catch_exceptions=False)

    said, staged = [], tmp_path / "node-1" / ".staged" / "orders-0"
    monkeypatch.setattr(command, "stop_on_term", raising(Killed()))
    monkeypatch.setattr(command, "say", said.append)
    monkeypatch.setattr(layout, "port_in_use", lambda places: None)
    up()
    staged.mkdir(parents=True)
    UnfinishedLoad(tmp_path).begin(read_capture(SAMPLE))
    up()
    assert staged.exists()
    with pytest.raises(StartupError, match="To give the load up"):
        up("--nodes", "2")
    (tmp_path / "capture.loading").unlink()
    up()
    assert not list(tmp_path.glob("node-*/.staged*"))
    assert "may lack records" in said[-1]


def test_a_load_goes_on_only_with_the_same_capture(tmp_path):
    unfinished, copy, moved = UnfinishedLoad(tmp_path), shutil.copy(SAMPLE, tmp_path / "a copy"), read_capture(SAMPLE)
    assert unfinished.capture(moved) is None
    unfinished.begin(read_capture(copy))
    copy.unlink()
    with pytest.raises(StartupError, match=r"was interrupted, and cannot go on.* To give the load up"):
        unfinished.capture(None)
    assert unfinished.capture(moved) is moved
    unfinished.begin(SimpleNamespace(checksum=moved.checksum ^ 1, path=SAMPLE))
    with pytest.raises(StartupError, match="the file has changed"):
        unfinished.capture(moved)
