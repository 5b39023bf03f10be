"""A leader's step that its rate limit makes long is no stall of the controller's job. Time is virtual."""

import asyncio
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.problems import STALL_S, Symptom, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.api.backup_steps import FillLogsResponse, SaveLogsResponse
from raftkafka.services.backup.controller.restore_fill import Fills
from raftkafka.services.backup.controller.upload import Uploads
from raftkafka.settings.values import LogSettings

THROTTLED = LogSettings(remote_copy_bytes_per_s=1 << 20, remote_fetch_bytes_per_s=1 << 20)


def save(context):
    return Uploads(context, Mock(), generation=1, purpose="saves")._ask(2, [])


def fill(context):
    point = SimpleNamespace(committing=())
    fills = Fills(context, Mock(), prefix="", point=point, saved_partitions={}, next_offsets={}, accepts_gaps=False)
    return fills._ask("id", 2, [], Mock())


@pytest.mark.parametrize(("step", "response"), [(save, SaveLogsResponse()), (fill, FillLogsResponse(logs=()))])
@pytest.mark.parametrize(("settings", "symptoms"), [(THROTTLED, []), (LogSettings(), [Symptom.STALL])])
async def test_a_long_step_is_a_stall_only_without_a_rate_limit(step, response, settings, symptoms):
    context = Mock()
    context.live.log = settings
    context.peers.request = lambda *_, **__: asyncio.sleep(2 * STALL_S, response)
    context.store.wait_for = lambda _, timeout_s: asyncio.sleep(timeout_s)

    job = background.start(TaskKind.BACKUP_ROUNDS, lambda: asyncio.gather(step(context)))
    await asyncio.sleep(2 * STALL_S - 1)
    assert [each.key.symptom for each in node_problems().current()] == symptoms

    await job
    assert node_problems().current() == []
