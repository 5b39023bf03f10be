"""The names of Django's tasks, from Django 6 or else from the package django-tasks."""

from __future__ import annotations

import re
from importlib.metadata import version

import django
from django.core.exceptions import ImproperlyConfigured

if django.VERSION >= (6,):
    from django.tasks import task_backends
    from django.tasks.backends.base import BaseTaskBackend
    from django.tasks.base import Task, TaskContext, TaskError, TaskResult, TaskResultStatus
    from django.tasks.exceptions import TaskResultDoesNotExist
    from django.tasks.signals import task_enqueued, task_finished, task_started
    from django.utils.json import normalize_json
else:
    # Earlier releases have other names, which a job would miss only after it has run.
    _found = version("django-tasks")
    if [int(each) for each in re.findall(r"\d+", _found)[:2]] < [0, 12]:
        raise ImproperlyConfigured(f"raftkafka needs django-tasks 0.12 or newer, or Django 6, and has found {_found}")
    from django_tasks import task_backends
    from django_tasks.backends.base import BaseTaskBackend
    from django_tasks.base import Task, TaskContext, TaskError, TaskResult, TaskResultStatus
    from django_tasks.exceptions import TaskResultDoesNotExist
    from django_tasks.signals import task_enqueued, task_finished, task_started
    from django_tasks.utils import normalize_json

__all__ = [
    "BaseTaskBackend",
    "Task",
    "TaskContext",
    "TaskError",
    "TaskResult",
    "TaskResultDoesNotExist",
    "TaskResultStatus",
    "normalize_json",
    "task_backends",
    "task_enqueued",
    "task_finished",
    "task_started",
]
