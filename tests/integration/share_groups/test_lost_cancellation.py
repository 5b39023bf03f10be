"""A delayed job counts as cancelled also if its canceller never hears that the schedule has dropped it."""

from __future__ import annotations

import pytest

from raftkafka.client import Admin, Producer
from raftkafka.client.jobs import finding
from raftkafka.client.jobs.calls import Call
from raftkafka.client.jobs.cancelling import cancel
from raftkafka.tasks import JobState
from raftkafka.testing import Cluster
from tests.integration.share_groups.task_programs import TOPIC
from tests.support.waiting import eventually


class DyingAdmin(Admin):
    async def cancel_scheduled(self, place, offset):
        await super().cancel_scheduled(place, offset)
        raise ConnectionResetError


async def test_a_job_that_has_left_its_schedule_after_a_request_is_not_done(monkeypatch):
    monkeypatch.setattr(finding, "UNREAD_MS", 0)  # the job was enqueued long ago
    async with Cluster(topics=[TOPIC]) as cluster, DyingAdmin(cluster.bootstrap) as admin:
        async with Producer(cluster.bootstrap) as producer:
            await producer.send_and_wait(TOPIC, Call("7", "shop.remind", (), {}).encoded(), delay=3_600)

        async def is_delayed():
            return (await finding.require(admin, "7", [TOPIC])).job.state is JobState.DELAYED

        await eventually(is_delayed, "the schedule lists the job")
        with pytest.raises(ConnectionResetError):
            await cancel(await finding.require(admin, "7", [TOPIC]))
        trail = await finding.require(admin, "7", [TOPIC])
        assert trail.job.state is JobState.CANCELLED
        assert (await cancel(trail)).cancellation
