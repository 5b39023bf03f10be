"""Enqueues Django's tasks as the jobs of `raftkafka.tasks`. Layer 5."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.utils import timezone

from raftkafka.django.framework import BaseTaskBackend, Task, TaskResult, TaskResultStatus, task_enqueued
from raftkafka.tasks.application import application_of
from raftkafka.tasks.calls import Call, topic_of
from raftkafka.tasks.sending import Sending, new_call


class Backend(BaseTaskBackend):
    """The `BACKEND` "raftkafka.django.Backend". The queue NAME is the topic `tasks.NAME`.

    It takes no `OPTIONS`: the application and its workers find the cluster in the same way, as `rk` does.
    """

    supports_async_task = True
    supports_defer = True

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        if self.options:
            raise ImproperlyConfigured(
                f"TASKS[{alias!r}] takes no OPTIONS: set the variables RK_BOOTSTRAP_SERVER and RK_COMMAND_CONFIG"
            )
        if not self.queues:
            raise ImproperlyConfigured(f"TASKS[{alias!r}] must list its QUEUES, because workers read only those queues")
        try:
            for queue in self.queues:
                topic_of(queue)
        except (TypeError, ValueError) as error:
            raise ImproperlyConfigured(f"TASKS[{alias!r}]: {error}") from None

    def enqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        """Returns when the cluster has stored the job. Raises as `raftkafka.tasks.Task.enqueue` does."""
        self.validate_task(task)
        call = new_call(task.module_path, args, dict(kwargs), application_of(project_module(task)))
        due = task.run_after
        if due is not None and timezone.is_naive(due):  # Django allows this without USE_TZ, and means TIME_ZONE
            due = timezone.make_aware(due, timezone.get_default_timezone())
        Sending([call], task.queue_name, at=due).wait()
        result = new_result(task, call)
        task_enqueued.send_robust(type(self), task_result=result)
        return result


def project_module(task: Task) -> str:
    """The module that names the application. The tasks of an installed app belong to the project that uses it."""
    return str(settings.SETTINGS_MODULE or os.environ.get("DJANGO_SETTINGS_MODULE") or task.func.__module__)


def new_result(task: Task, call: Call) -> TaskResult:
    """The result of a job that has not started."""
    enqueued_at = None if call.enqueued_ms is None else datetime.fromtimestamp(call.enqueued_ms / 1000, UTC)
    if enqueued_at is not None and not settings.USE_TZ:
        enqueued_at = timezone.make_naive(enqueued_at, timezone.get_default_timezone())
    return TaskResult(
        task=task,
        id=call.id,
        status=TaskResultStatus.READY,
        enqueued_at=enqueued_at,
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
