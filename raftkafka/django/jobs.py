"""Registers the tasks of a Django project, and runs each job as Django runs a request."""

from __future__ import annotations

import os
import socket
import sys
from collections.abc import Awaitable, Callable
from functools import partial
from importlib import import_module
from inspect import isawaitable
from itertools import product
from traceback import format_exception

import django
from asgiref.sync import sync_to_async
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import close_old_connections, reset_queries
from django.utils import timezone
from django.utils.module_loading import autodiscover_modules

from raftkafka.client.jobs.calls import Call
from raftkafka.client.retry_later import RetryLater, verdict_in
from raftkafka.django.backend import Backend, project_module
from raftkafka.django.framework import (
    Task,
    TaskContext,
    TaskError,
    TaskResultStatus,
    task_backends,
    task_finished,
    task_started,
)
from raftkafka.django.results import new_result, set_fields, store_value
from raftkafka.tasks.registry import REGISTRY, Entry
from raftkafka.tasks.running import current_job


def register_project() -> None:
    """Load the apps, their `tasks` modules and the URLconf, and register every task that this has imported.

    The project may have Django's tasks, those of `raftkafka.tasks`, or both.
    """
    django.setup()
    autodiscover_modules("tasks")
    if urls := getattr(settings, "ROOT_URLCONF", None):
        import_module(urls)
    queues = {queue for each in task_backends.all() if isinstance(each, Backend) for queue in each.queues}
    tasks = _imported_tasks()
    for task, queue in product(tasks, queues):  # `using` may choose any queue
        entry = Entry(task.module_path, task.func, queue=queue, module=project_module(task), run=partial(_run, task))
        entry.stores_results = True
        REGISTRY.add(entry)
    if not REGISTRY:
        raise ImproperlyConfigured(
            'no entry of TASKS has the BACKEND "raftkafka.django.Backend"'
            if tasks
            else "the project has no task: define one in the module `tasks` of an installed app"
        )
    for entry in REGISTRY:
        entry.run = partial(_as_request, entry.run)


def _imported_tasks() -> list[Task]:
    """They include the tasks of other backends, because `using` can send those here too."""
    modules = list(sys.modules.values())
    values = [value for module in modules for value in list(getattr(module, "__dict__", {}).values())]
    return [each for each in values if issubclass(type(each), Task)]  # `isinstance` would evaluate lazy objects


def _as_request(run: Callable[[Call, str], object], call: Call, topic: str) -> object:
    """A connection that the database has closed would otherwise fail every later job of this thread."""
    _refresh_connections()
    try:
        result = run(call, topic)
    finally:
        close_old_connections()
    return _as_async_request(result) if isawaitable(result) else result


async def _as_async_request(work: Awaitable[object]) -> object:
    """The queries of all async tasks run in one thread, which has connections of its own."""
    await sync_to_async(_refresh_connections)()
    return await work


def _refresh_connections() -> None:
    reset_queries()
    close_old_connections()


def _run(task: Task, call: Call, topic: str) -> None:
    """The error of a receiver is only logged, because it would repeat a job that has succeeded."""
    job, now = current_job(), timezone.now()
    result = new_result(task, call)
    # Django counts the attempts by their workers, and the earlier ones are not known.
    workers = [""] * (job.attempt - 1) + [f"{socket.gethostname()}:{os.getpid()}"]
    set_fields(result, status=TaskResultStatus.RUNNING, started_at=now, last_attempted_at=now, worker_ids=workers)
    task_started.send_robust(Backend, task_result=result)
    context = [TaskContext(task_result=result)] if task.takes_context else []
    try:
        returned = task.call(*context, *call.args, **call.kwargs)
    except Exception as error:
        if isinstance(verdict_in(error), RetryLater):
            raise  # the job has not finished
        path = f"{type(error).__module__}.{type(error).__qualname__}"
        result.errors.append(TaskError(exception_class_path=path, traceback="".join(format_exception(error))))
        set_fields(result, status=TaskResultStatus.FAILED, finished_at=timezone.now())
        task_finished.send_robust(Backend, task_result=result)
        raise
    store_value(topic, call, returned)
    set_fields(result, status=TaskResultStatus.SUCCESSFUL, finished_at=timezone.now(), _return_value=returned)
    task_finished.send_robust(Backend, task_result=result)
