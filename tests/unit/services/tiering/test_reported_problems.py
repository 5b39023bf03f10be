"""Tiering reports a failing store at once, and raises no alarm for slow uploads or a new controller. Time is virtual."""

import asyncio
from functools import partial
from random import Random
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.problems import STALL_S, Symptom, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.api.tiers import AlterTiersResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.tiers import NO_HEAD, Head
from raftkafka.ports.object_store import StoreError
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.object_store.parallel_puts import Puts
from raftkafka.services.object_store.service import StoreService
from raftkafka.services.tiering.head_commits import HeadCommits
from raftkafka.services.tiering.report import Report
from raftkafka.settings.values import LogSettings, ObjectStoreSettings

NEW_CONTROLLER = ApiError(ErrorCode.NOT_CONTROLLER, "there is another controller")


def reported():
    """The work and the text of each problem in DescribeTiers."""
    report = Report(SimpleNamespace(all_partitions=list), node_id=1, clock=None)
    return [(each.work, each.text) for each in report.describe(None).problems]


def start_uploads(*, put_s, bytes_per_s):
    """Four jobs share two slots, and each writes three objects of 1,000 bytes."""
    store = SimpleNamespace(put=lambda name, content: asyncio.sleep(put_s))
    settings = LogSettings(remote_copy_bytes_per_s=bytes_per_s)
    objects = Objects(store, cache_bytes=1, prefix=str, settings=lambda: settings)
    slots = asyncio.Semaphore(2)

    async def upload():
        async with Puts(objects, slots) as puts:
            for _ in range(3):
                await puts.begin("name", bytes(1_000))

    return [background.start(TaskKind.TIER_UPLOAD, upload) for _ in range(4)]


@pytest.mark.parametrize(("put_s", "bytes_per_s"), [(25, 1 << 30), (0.1, 10)], ids=["slow line", "rate limit"])
async def test_uploads_that_move_are_no_stall(put_s, bytes_per_s):
    uploads = start_uploads(put_s=put_s, bytes_per_s=bytes_per_s)
    seconds = 0
    while not all(each.done() for each in uploads):
        assert node_problems().current() == []
        await asyncio.sleep(2)
        seconds += 2
    assert seconds > 3 * STALL_S


async def test_uploads_that_hang_are_a_stall():
    uploads = start_uploads(put_s=1_000, bytes_per_s=1 << 30)
    await asyncio.sleep(STALL_S + 1)
    assert [each.key.symptom for each in node_problems().current()] == [Symptom.STALL]
    for each in uploads:
        each.cancel()
    await asyncio.wait(uploads)


@pytest.fixture
async def controller():
    """A running store service on the controller. Its claim is renewed every two seconds, by a mock."""
    services = Mock(clock=SimpleNamespace(now_ms=lambda: 0))
    services.settings.object_store = ObjectStoreSettings(backup_enable=True, task_interval_ms=2_000)
    store = Mock(probe=AsyncMock())
    service = StoreService(services, store, log=LogSettings, random=Random(0))
    service.owner = Mock(renew=AsyncMock(), why_not=lambda: None, mismatches=0)
    service.garbage_collector = Mock(run=AsyncMock())
    service.start()
    yield SimpleNamespace(
        renew=service.owner.renew, collect=service.garbage_collector.run, state=services.controller, probe=store.probe
    )
    await service.stop()


async def test_a_change_of_the_controller_neither_is_nor_ends_a_failure_of_the_store(controller):
    controller.renew.side_effect = NEW_CONTROLLER
    await asyncio.sleep(31)
    assert (reported(), node_problems().failures[TaskKind.TIER_CLAIM]) == ([], 0)

    for error in (StoreError("the store is down"), NEW_CONTROLLER):
        controller.renew.side_effect = error
        await asyncio.sleep(2)
        assert reported() == [("claim", "the store is down")]

    controller.renew.side_effect = None
    await asyncio.sleep(2)
    assert reported() == []


async def test_a_former_controller_soon_drops_the_problem_of_its_garbage_collection(controller):
    controller.collect.side_effect = StoreError("the store is down")
    while not reported():
        await asyncio.sleep(5)
    assert reported() == [("sweep", "the store is down")]
    controller.state.active = False
    await asyncio.sleep(3)
    assert reported() == []


@pytest.fixture
def quick_collections(monkeypatch):
    monkeypatch.setattr("raftkafka.services.object_store.service.COLLECTION_PAUSE_MAX_S", 1.0)


@pytest.fixture
def slow_probe(monkeypatch):
    """No probe ends before the event is set."""
    has_answered = asyncio.Event()
    probe = StoreService._probe

    async def late_probe(service):
        await has_answered.wait()
        await probe(service)

    monkeypatch.setattr(StoreService, "_probe", late_probe)
    return has_answered


async def test_nothing_is_collected_before_a_probe_has_succeeded(quick_collections, slow_probe, controller):
    await asyncio.sleep(5)
    controller.probe.side_effect = StoreError("it cannot fence")
    slow_probe.set()
    await asyncio.sleep(5)
    controller.collect.assert_not_called()
    controller.probe.side_effect = None
    await asyncio.sleep(5)
    controller.collect.assert_called()


async def test_refused_commits_show_once_they_last_and_end_with_the_last_commit():
    refusal = AlterTiersResponse(error_code=ErrorCode.KAFKA_STORAGE_ERROR, error_message="not the owner")
    commits = HeadCommits(node_id=1, channel=Mock(ask=AsyncMock(return_value=refusal)), request_timeout_s=1)
    partition = Mock(topic_partition=(bytes(16), 0), head=NO_HEAD)
    commit = partial(commits.commit, partition, 0, Head(start=1), until=lambda head: head.start == 1)
    committing = asyncio.ensure_future(commit())
    await asyncio.sleep(5)
    assert reported() == []
    await asyncio.sleep(15)
    assert reported() == [("upload", "not the owner")]
    with pytest.raises(ApiError, match="not the owner"):
        await committing
    assert reported() == []


async def test_an_upload_that_waits_for_a_refused_commit_is_no_stall():
    refusal = AlterTiersResponse(error_code=ErrorCode.KAFKA_STORAGE_ERROR, error_message="not the owner")
    commits = HeadCommits(node_id=1, channel=Mock(ask=AsyncMock(return_value=refusal)), request_timeout_s=1)
    partition = Mock(topic_partition=(bytes(16), 0), head=NO_HEAD)
    upload = background.Single(TaskKind.TIER_UPLOAD, partial(commits.commit, partition, 0, NO_HEAD, lambda _: False))
    upload.start()
    await asyncio.sleep(STALL_S + 5)
    assert [each.key.symptom for each in node_problems().current()] == [Symptom.ERROR]
    await upload.stop()
