"""Imports the function or the tasks that `rk worker` runs."""

from __future__ import annotations

import os
import sys
import traceback
from importlib import import_module
from operator import attrgetter
from typing import Final

import click

from raftkafka.client.handlers import check_handler
from raftkafka.client.share.verdicts import Handler
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.escaping import shell_command
from raftkafka.tasks.definition import Task
from raftkafka.tasks.registry import REGISTRY
from raftkafka.tasks.running import run_job

_HINT: Final = "MODULE or MODULE:FUNCTION"


def load(name: str) -> Handler:
    """`name` is MODULE:FUNCTION, or MODULE for the tasks that its import registers. Both parts may have dots.

    Raises:
        BadParameter: the name has another form, or is that of a module without tasks.
        ConfigurationError: says in one line why there is no such function.
    """
    module_name, colon, path = name.partition(":")
    is_path = not colon or all(map(str.isidentifier, path.split(".")))
    if not all(module_name.split(".")) or "/" in module_name or not is_path:
        text = f"{name!r} is not a name such as shop.tasks or shop.tasks:send_mail"
        raise click.BadParameter(text, param_hint=_HINT)
    tasks_before = len(REGISTRY)
    sys.path.insert(0, os.getcwd())
    try:
        module = import_module(module_name)
    except (Exception, SystemExit) as error:  # noqa: BLE001 - the module is the user's code
        hint = "; leave out .py" if module_name.endswith(".py") else ""
        raise ConfigurationError(f"cannot import {module_name}: {_described(error)}{hint}") from None
    if not colon:
        if len(REGISTRY) == tasks_before:
            raise click.BadParameter(f"{name} defines no task with raftkafka.tasks.task", param_hint=_HINT)
        REGISTRY.check()
        return run_job
    try:
        handler: Handler = attrgetter(path)(module)
        check_handler(handler)
    except Exception as error:  # noqa: BLE001 - an attribute may be computed
        raise ConfigurationError(f"cannot run {name}: {error}") from None
    if isinstance(handler, Task):
        raise ConfigurationError(f"{name} is a task: run `{shell_command('rk worker', module_name)}`")
    return handler


def _described(error: BaseException) -> str:
    """The error, and the last line of a module's top level that has led to it."""
    frames = [each for each in traceback.extract_tb(error.__traceback__) if each.name == "<module>"]
    place = f" ({frames[-1].filename}, line {frames[-1].lineno})" if frames else ""
    return f"{type(error).__name__}: {error}{place}"
