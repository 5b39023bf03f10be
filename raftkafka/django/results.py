"""Stores the values that Django's tasks return, and describes a job as a `TaskResult`.

Django has no option for results, so every value but None is stored. A task that returns nothing costs no write, and its
state is read from the queue like that of any other job.
"""

from __future__ import annotations

import json
import logging
import sys
import time
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final

from django.conf import settings
from django.utils import timezone

from raftkafka.client.admin.job_topics import is_refusal
from raftkafka.client.jobs.calls import Call
from raftkafka.client.jobs.report import Report
from raftkafka.client.jobs.results import LIFETIME_MS, encoded_error, encoded_result
from raftkafka.client.jobs.states import JobState
from raftkafka.django.framework import (
    Task,
    TaskError,
    TaskResult,
    TaskResultDoesNotExist,
    TaskResultStatus,
    normalize_json,
)
from raftkafka.model.errors import ApiError
from raftkafka.model.queues import QUEUE_PREFIX
from raftkafka.tasks.storing import store

_log = logging.getLogger("raftkafka.tasks")

_FAILED: Final = "raftkafka.tasks.JobFailedError"
_STATUSES: Final = {
    JobState.RUNNING: TaskResultStatus.RUNNING,
    JobState.DONE: TaskResultStatus.SUCCESSFUL,
    JobState.DEAD: TaskResultStatus.FAILED,
    JobState.CANCELLED: TaskResultStatus.FAILED,
}


def store_value(topic: str, call: Call, value: object) -> None:
    """No task has asked for this, so a value that cannot be stored does not repeat the job."""
    if value is None:
        return
    try:
        store(topic, call.id, _encoded(call.id, value), waits=True)
    except ApiError as error:
        if not is_refusal(error):
            raise
        _log.warning("the result of %s is not stored: %s", call, error)


def _encoded(job_id: str, value: object) -> bytes:
    """Django's own backends also take what they can convert to JSON, such as the SafeString of a rendered template."""
    try:
        return encoded_result(job_id, value)
    except TypeError as error:
        with suppress(TypeError, ValueError, RecursionError):
            return encoded_result(job_id, json.loads(json.dumps(normalize_json(value))))
        return encoded_error(f"TypeError: {error}")


def new_result(task: Task, call: Call) -> TaskResult:
    """The result of a job that has not started."""
    return TaskResult(
        task=task,
        id=call.id,
        status=TaskResultStatus.READY,
        enqueued_at=_moment(call.enqueued_ms),
        started_at=None,
        last_attempted_at=None,
        finished_at=None,
        args=call.args,
        kwargs=call.kwargs,
        backend=task.backend,
        errors=[],
        worker_ids=[],
    )


def set_fields(result: TaskResult, **fields: object) -> None:
    """A result is frozen for applications, and its backend updates it."""
    for name, value in fields.items():
        object.__setattr__(result, name, value)


def reported_result(result_id: str, report: Report | None, alias: str) -> TaskResult:
    """Raises TaskResultDoesNotExist."""
    if report is None or (task := _imported_task(report.call.task)) is None:
        raise TaskResultDoesNotExist(result_id)
    stored, is_done = report.result, report.state is JobState.DONE
    if is_done and stored is None and report.changed_ms < time.time() * 1000 - LIFETIME_MS:
        raise TaskResultDoesNotExist(result_id)  # None might stand for a value that has expired
    result = new_result(task.using(backend=alias, queue_name=report.topic.removeprefix(QUEUE_PREFIX)), report.call)
    set_fields(result, status=_STATUSES.get(report.state, TaskResultStatus.READY), worker_ids=[""] * report.attempts)
    if stored is not None:
        set_fields(result, finished_at=_moment(stored.timestamp_ms), _return_value=stored.value)
    if stored is not None and stored.error is not None:
        set_fields(result, status=TaskResultStatus.FAILED)
        result.errors.append(TaskError(exception_class_path="builtins.TypeError", traceback=stored.error))
    elif result.status == TaskResultStatus.FAILED:
        set_fields(result, finished_at=_moment(report.changed_ms) if report.error else None)
        text = report.error or "the job was cancelled"
        result.errors.append(TaskError(exception_class_path=_class_path(report.error_type), traceback=text))
    return result


def _imported_task(path: str) -> Task | None:
    """No name from a record is ever imported."""
    module, _, name = path.rpartition(".")
    found = getattr(sys.modules.get(module), "__dict__", {}).get(name)
    return found if issubclass(type(found), Task) else None


def _class_path(error_type: str | None) -> str:
    if error_type is None:
        return _FAILED
    if error_type == "RejectRecord":
        return "raftkafka.tasks.RejectRecord"
    return error_type if "." in error_type else f"builtins.{error_type}"


def _moment(time_ms: int | None) -> datetime | None:
    if time_ms is None:
        return None
    moment = datetime.fromtimestamp(time_ms / 1000, UTC)
    return moment if settings.USE_TZ else timezone.make_naive(moment, timezone.get_default_timezone())
