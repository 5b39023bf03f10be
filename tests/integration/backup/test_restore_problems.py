"""A restore that cannot go on is in the controller's table of problems, for as long as it runs."""

from __future__ import annotations

import pytest

from raftkafka.broker.jobs import problems
from raftkafka.broker.jobs.problems import Symptom, node_problems
from raftkafka.client import Admin, Producer
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.backup.controller import restore as restoring
from raftkafka.services.backup.controller.restore_fill import Fills
from raftkafka.services.backup.leader.restored_log import LogFill
from raftkafka.testing import Cluster
from tests.support.backups import until_saved, with_backup
from tests.support.waiting import eventually


def refuse(*_):
    raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, "the disk is full")


@pytest.mark.parametrize(("append", "symptom"), [(refuse, Symptom.ERROR), (lambda *_: None, Symptom.STALL)])
async def test_a_restore_that_fails_or_stands_still_is_a_problem(tmp_path, monkeypatch, append, symptom):
    tables, step = [], Fills.step

    def watched_step(fills, restore_id):
        tables.append(node_problems())
        return step(fills, restore_id)

    async def is_problem():
        for table in tables[:1]:
            table.review()
            return table.get(restoring.PROBLEM._replace(symptom=symptom)) is not None
        return False

    async def is_over():
        return not await is_problem()

    monkeypatch.setattr(Fills, "step", watched_step)
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as cluster, Admin(cluster.bootstrap) as admin:
        async with Producer(cluster.bootstrap) as producer:
            await producer.send_and_wait("t", b"value")
        await until_saved(admin)
        with monkeypatch.context() as broken:
            broken.setattr(LogFill, "append", append)
            broken.setattr(problems, "STALL_S", 1.5)
            restore_id = await admin.restore_backup(topic="t", new_name="copy")
            await eventually(is_problem, "the restore is a problem")
        await admin.wait_for_restore(restore_id)
        await eventually(is_over, "the problem ends")


async def test_a_failure_of_the_last_step_keeps_its_age_across_the_retries(tmp_path, monkeypatch):
    """Otherwise it would never outlast its grace, and neither the health nor the log would show it."""
    tables, failing_since = [], []
    describe = restoring.Restorer.describe

    def watched_describe(restorer):
        tables.append(restorer._problems)
        return describe(restorer)

    def refuse_to_open(*_):
        for table in tables[:1]:
            problem = table.get(restoring.PROBLEM)
            failing_since.append(None if problem is None else problem.since)
        raise ApiError(ErrorCode.POLICY_VIOLATION, "the metadata is too large")

    async def has_failed_often():
        await admin.describe_backup()
        return len(failing_since) >= 3

    monkeypatch.setattr(restoring.Restorer, "describe", watched_describe)
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as cluster, Admin(cluster.bootstrap) as admin:
        await until_saved(admin)
        with monkeypatch.context() as broken:
            broken.setattr(restoring.restores, "open_topics", refuse_to_open)
            restore_id = await admin.restore_backup(topic="t", new_name="copy")
            await eventually(has_failed_often, "the last step has failed three times")
        assert failing_since[1] is not None
        assert failing_since[2] == failing_since[1]
        await admin.wait_for_restore(restore_id)
