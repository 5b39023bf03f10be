"""Registers the tasks of a Django project, and runs each job as Django runs a request. Layer 5."""

from __future__ import annotations

import os
import socket
import sys
from functools import partial
from importlib import import_module
from traceback import format_exception

import django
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
    TaskResult,
    TaskResultStatus,
    task_backends,
    task_finished,
    task_started,
)
from raftkafka.django.results import new_result, set_fields, store_value
from raftkafka.tasks.registry import REGISTRY, Entry
from raftkafka.tasks.running import current_job


def register_project() -> None:
    """Load the apps, their `tasks` modules and the URLconf, and register every task that this has imported."""
    django.setup()
    backends = [each for each in task_backends.all() if isinstance(each, Backend)]
    if not backends:
        raise ImproperlyConfigured('no entry of TASKS has the BACKEND "raftkafka.django.Backend"')
    autodiscover_modules("tasks")
    if urls := getattr(settings, "ROOT_URLCONF", None):
        import_module(urls)
    tasks = _imported_tasks()
    if not tasks:
        raise ImproperlyConfigured("the project has no task: define one in the module `tasks` of an installed app")
    for task in tasks:
        for queue in {queue for backend in backends for queue in backend.queues}:  # `using` may choose any of them
            entry = Entry(
                task.module_path, task.func, queue=queue, module=project_module(task), run=partial(_run, task)
            )
            entry.stores_results = True
            REGISTRY.add(entry)


def _imported_tasks() -> list[Task]:
    """They include the tasks of other backends, because `using` can send those here too."""
    modules = list(sys.modules.values())
    values = [value for module in modules for value in list(getattr(module, "__dict__", {}).values())]
    return [each for each in values if issubclass(type(each), Task)]  # `isinstance` would evaluate lazy objects


def _run(task: Task, call: Call, topic: str) -> None:
    job, now = current_job(), timezone.now()
    result = new_result(task, call)
    # Django counts the attempts by their workers, and the earlier ones are not known.
    workers = [""] * (job.attempt - 1) + [f"{socket.gethostname()}:{os.getpid()}"]
    set_fields(result, status=TaskResultStatus.RUNNING, started_at=now, last_attempted_at=now, worker_ids=workers)
    reset_queries()
    close_old_connections()
    try:
        _call(task, call, topic, result)
    finally:
        close_old_connections()


def _call(task: Task, call: Call, topic: str, result: TaskResult) -> None:
    """The error of a receiver is only logged, because it would repeat a job that has succeeded."""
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
