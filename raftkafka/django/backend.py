"""Enqueues Django's tasks as the jobs of `raftkafka.tasks`."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.utils import timezone

from raftkafka.client.handlers import signature_of
from raftkafka.client.jobs.calls import topic_of
from raftkafka.django.framework import BaseTaskBackend, Task, TaskResult, task_enqueued
from raftkafka.django.results import new_result, reported_result
from raftkafka.tasks.application import application_of
from raftkafka.tasks.reports import blocking, report_on
from raftkafka.tasks.sending import Sending, new_call


class Backend(BaseTaskBackend):
    """The `BACKEND` "raftkafka.django.Backend". The queue NAME is the topic `tasks.NAME`.

    It takes no `OPTIONS`: the application and its workers find the cluster in the same way, as `rk` does.

    Its `QUEUES` must not be empty, and the settings module names the application. Arguments, retries and dead letters
    follow the rules of raftkafka's own tasks, so a task may run twice. There are no priorities. In unit tests, use
    Django's `ImmediateBackend` or `DummyBackend`.

    `run_after`, async tasks, `takes_context` and the signals work. `task_finished` is sent after each attempt, unless
    that raises `RetryLater`. A receiver's error is only logged.

    `get_result` and `refresh` work for 7 days, in a process that has imported the task. Every return value but None is
    stored, and one that Django cannot convert to JSON makes the result FAILED. A failed result has the last line of its
    traceback. Start times and worker ids are not kept. `raftkafka.tasks.Job(result.id, queue).cancel()` cancels a job.
    """

    supports_async_task = True
    supports_defer = True
    supports_get_result = True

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
        _check_fit(task, args, kwargs)
        call = new_call(task.module_path, args, dict(kwargs), application_of(project_module(task)))
        due = task.run_after
        if due is not None and timezone.is_naive(due):  # Django allows this without USE_TZ, and means TIME_ZONE
            due = timezone.make_aware(due, timezone.get_default_timezone())
        Sending([call], topic_of(task.queue_name), at=due).wait()
        result = new_result(task, call)
        task_enqueued.send_robust(type(self), task_result=result)
        return result

    def get_result(self, result_id: str) -> TaskResult:
        """Raises TaskResultDoesNotExist, or RaftKafkaError."""
        report = blocking(partial(report_on, str(result_id), self._topics(), with_result=True))
        return reported_result(result_id, report, self.alias)

    async def aget_result(self, result_id: str) -> TaskResult:
        report = await report_on(str(result_id), self._topics(), with_result=True)
        return reported_result(result_id, report, self.alias)

    def _topics(self) -> list[str]:
        return sorted(map(topic_of, self.queues))


def _check_fit(task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> None:
    """Raises TypeError. A worker would keep such a job for a day, because a newer worker might take its arguments."""
    context = [None] if task.takes_context else []
    try:
        signature_of(task.func).bind(*context, *args, **kwargs)
    except TypeError as error:
        raise TypeError(f"the arguments do not fit task {task.module_path}: {error}") from None


def project_module(task: Task) -> str:
    """The module that names the application. The tasks of an installed app belong to the project that uses it."""
    return str(settings.SETTINGS_MODULE or os.environ.get("DJANGO_SETTINGS_MODULE") or task.func.__module__)
