"""`rk up` finishes a load that was interrupted at any step."""

from __future__ import annotations

import asyncio
import shutil
from types import SimpleNamespace

import pytest

from raftkafka.capture import loading
from raftkafka.capture.contents import CaptureError
from raftkafka.capture.file import read_capture
from raftkafka.cli.up import loading as up_loading
from raftkafka.cli.up.unfinished_load import UnfinishedLoad
from raftkafka.client import Admin, ApiError, ErrorCode
from raftkafka.model.errors import StartupError
from raftkafka.testing import Cluster
from tests.integration.test_capture import assert_serves_the_sample
from tests.support.captures import SAMPLE, Brokers

pytestmark = pytest.mark.integration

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
        with monkeypatch.context() as patch:
            patch.setattr(*STEPS[step], raising(Killed()))
            with pytest.raises(Killed):
                await load(cluster, tmp_path)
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


def test_a_load_goes_on_only_with_the_same_capture(tmp_path):
    unfinished, copy, moved = UnfinishedLoad(tmp_path), shutil.copy(SAMPLE, tmp_path / "a copy"), read_capture(SAMPLE)
    assert unfinished.capture(moved) is None
    unfinished.begin(read_capture(copy))
    copy.unlink()
    with pytest.raises(StartupError, match="was interrupted, and cannot go on"):
        unfinished.capture(None)
    assert unfinished.capture(moved) is moved
    unfinished.begin(SimpleNamespace(checksum=moved.checksum ^ 1, path=SAMPLE))
    with pytest.raises(StartupError, match="the file has changed"):
        unfinished.capture(moved)
